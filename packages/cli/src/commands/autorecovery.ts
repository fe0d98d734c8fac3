import { Command } from 'commander';
import { withSettings } from '../members/settings.ts';
import type { AutoRecoveryCommandOptions } from '../servers/autorecovery-process.ts';
import { wholeNumber } from '../terminal/option-values.ts';

export function command(): Command {
  return withSettings(new Command('autorecovery'))
    .description('Run autorecovery, which detects under-replicated ledgers and restores their replicas.')
    .option('-m, --metadata <url>', 'metadata store URL, zk://HOST:PORT[,HOST:PORT...]/PATH')
    .option('--http-port <port>', 'port for metrics, health and status; 0 picks a free port (default: 8001)', wholeNumber(0, 65_535))
    .option('--host <address>', 'address to listen on (default: 127.0.0.1)')
    .option('--allow-anonymous', "allow listening on a non-loopback address without the cluster's credentials")
    .option('--name <text>', 'unique process name (default: host name and process ID)')
    .addHelpText(
      'after',
      `
Run any number of instances: one is elected auditor, and all re-replicate. Bookies with autoRecoveryDaemonEnabled do the same.
Progress and failed repairs: http://HOST:PORT/status

Examples:
  daybook autorecovery --metadata zk://127.0.0.1:2181/daybook
  daybook autorecovery --metadata zk://127.0.0.1:2181/daybook --set replicationRateByBytes=20000000 --set lostBookieRecoveryDelay=60`,
    )
    .action(async (options: AutoRecoveryCommandOptions) => {
      const { runAutoRecovery } = await import('../servers/autorecovery-process.ts');
      await runAutoRecovery(options);
    });
}
