import { Command } from 'commander';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { type OutputOptions, printResult } from '../../terminal/output.ts';
import { withJson } from '../../terminal/shell-options.ts';

interface Options extends ConnectionOptions, OutputOptions {
  final?: true;
}

const holdPath = '/admin/v2/brokers/deletionHold';

interface Status {
  readonly state: 'none' | 'held' | 'returning';
  readonly untilMs?: number;
}

export function resumeDeletionCommand(): Command {
  return withJson(withConnection(new Command('resume-deletion')))
    .description('Resume expiry, eviction and trimming after a reconciliation.')
    .option('--final', 'all consumers have returned: also stop waiting for the subscriptions that the older metadata lacked')
    .addHelpText('after', '\nCheck the policies first: they are those of the older metadata, and take effect at once.')
    .action(async (options: Options) => {
      const { admin } = clientOf(options);
      const before = (await admin.call('GET', holdPath)) as Status;
      const status = (await admin.call('DELETE', `${holdPath}?final=${options.final === true}`)) as Status;
      printResult(options, status, (after) => statusText(before, after));
    });
}

function statusText(before: Status, { untilMs }: Status): string {
  if (before.state === 'none') return 'deletion is not on hold';
  if (untilMs === undefined) return 'deletion has resumed in full\nNew subscriptions start where they ask to, and the default retention applies.';
  const until = `Until ${new Date(untilMs).toISOString()} or --final`;
  return `deletion has resumed\n${until}, new subscriptions start at the earliest message, and the default retention deletes nothing.`;
}
