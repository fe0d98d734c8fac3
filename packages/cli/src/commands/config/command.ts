import { Command, Option } from 'commander';
import { withSettings } from '../../members/settings.ts';
import { withJson } from '../../terminal/shell-options.ts';
import type { CheckOptions } from './check.ts';

export function command(): Command {
  const config = new Command('config').description('Validate server configuration.');
  withJson(withSettings(config.command('check')))
    .description('Validate the settings, keys and certificates that a server would start with, and print the settings that differ from the defaults.')
    .argument('[file]', 'same as --config')
    .addOption(
      new Option('--role <role>', 'server to check for (default: standalone, or broker or bookie if the file sets a metadata URL)').choices([
        'standalone',
        'broker',
        'bookie',
        'autorecovery',
      ]),
    )
    .action(async (file: string | undefined, options: CheckOptions) => {
      const { checkConfig } = await import('./check.ts');
      checkConfig({ ...options, ...(file !== undefined && { config: file }) });
    });
  return config.addHelpText('after', '\nExamples:\n  daybook config check settings.json\n  daybook config check conf/broker.conf --role broker');
}
