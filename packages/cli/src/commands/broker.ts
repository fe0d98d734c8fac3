import { Command } from 'commander';
import { withSettings } from '../members/settings.ts';
import type { BrokerOptions } from '../servers/broker-process.ts';
import { wholeNumber } from '../terminal/option-values.ts';

export function command(): Command {
  return withSettings(new Command('broker'))
    .description('Run a broker. Brokers are stateless and can be added or removed at any time.')
    .option('-m, --metadata <url>', 'metadata store URL, zk://HOST:PORT[,HOST:PORT...]/PATH')
    .option('-p, --port <port>', 'port for WebSocket and REST; 0 picks a free port (default: 8080)', wholeNumber(0, 65_535))
    .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
    .option('--advertised-address <host:port>', 'address that clients and other brokers connect to (default: host and port)')
    .option('--allow-anonymous', 'allow listening on a non-loopback address without authentication')
    .addHelpText('after', '\nExample:\n  daybook broker --metadata zk://127.0.0.1:2181/daybook --port 8080')
    .action(async (options: BrokerOptions) => {
      const { runBroker } = await import('../servers/broker-process.ts');
      await runBroker(options);
    });
}
