import { Command } from 'commander';
import { type SettingOptions, withSettings } from '../members/settings.ts';
import { wholeNumber } from '../terminal/option-values.ts';

interface StandaloneOptions extends SettingOptions {
  host?: string;
  port?: number;
  data?: string;
  allowAnonymous?: boolean;
  logFormat?: string;
  logLevel?: string;
}

export function command(): Command {
  return withSettings(new Command('standalone'))
    .description('Run everything in one process: metadata, one bookie, and a broker with WebSocket and REST on one port.')
    .option('-p, --port <port>', 'port for WebSocket and REST; 0 picks a free port (default: 8080)', wholeNumber(0, 65_535))
    .option('-d, --data <folder>', 'data directory (default: ./data)')
    .option('--host <address>', 'address to listen on (default: 127.0.0.1, local connections only)')
    .option('--allow-anonymous', 'allow listening on a non-loopback address without authentication')
    .addHelpText(
      'after',
      '\nExamples:\n  daybook standalone\n  daybook standalone --port 0 --data /tmp/try\n  daybook standalone --set maxMessageSize=1048576',
    )
    .action(async (options: StandaloneOptions) => {
      const { runStandalone } = await import('../servers/standalone-process.ts');
      await runStandalone(options);
    });
}
