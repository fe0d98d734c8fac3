import { Command, Option } from 'commander';
import { withConnection } from '../../connection/connection.ts';
import { wholeNumber } from '../../terminal/option-values.ts';

const examples = [
  'daybook migrate --from http://pulsar:8080 --dry-run',
  'daybook migrate --from http://pulsar:8080 --namespace shop/orders',
  'daybook migrate --from http://pulsar:8080 --namespace shop/orders --cut-over',
];

const collect = (value: string, earlier: readonly string[] = []): string[] => [...earlier, value];

export function command(): Command {
  return withConnection(new Command('migrate'))
    .description('Copy a Pulsar cluster into Daybook, verify the copy, follow its traffic and move its clients.')
    .requiredOption('--from <url>', "URL of Pulsar's admin API")
    .addOption(new Option('--from-token <token>', "a Pulsar superuser's token, or file:PATH").env('DAYBOOK_FROM_TOKEN'))
    .option('--from-ca <file>', "PEM certificates that sign Pulsar's (default: the system's)")
    .option('--from-service-url <url>', "Pulsar's pulsar:// or pulsar+ssl:// URL (default: from its cluster record)")
    .option(
      '--service-url <url>',
      "Daybook's pulsar:// or pulsar+ssl:// URL for clients; repeat for both (default: from its cluster record)",
      collect,
    )
    .option('--tenant <tenant>', 'only this tenant; can be repeated', collect)
    .option('--namespace <namespace>', 'only TENANT/NAMESPACE; can be repeated', collect)
    .option('--topic <topic>', 'only this topic; can be repeated', collect)
    .option('--dry-run', 'print the plan and change nothing')
    .addOption(new Option('--once', 'copy and verify what Pulsar has now, then exit').conflicts('cutOver'))
    .option('--cut-over', 'when the copy has caught up, open the topics on Daybook and move the clients')
    .option('--manual', 'do not redirect clients: the cut-over waits until you have stopped them')
    .option('--overwrite', "replace policies and grants that differ on Daybook with Pulsar's")
    .option('--abandon-transactions', 'cut over despite open transactions, without the messages from the first of them on')
    .addOption(new Option('--abort', "restore Pulsar's settings and delete the unfinished copies").conflicts(['once', 'cutOver', 'dryRun']))
    .option('--retry-for <seconds>', 'how long to wait for an unavailable broker or topic', wholeNumber(0), 60)
    .option('-q, --quiet', 'do not show progress')
    .addHelpText('after', ['\nExamples:', ...examples].join('\n  '))
    .action(async (options) => (await import('./migrate.ts')).migrate(options));
}
