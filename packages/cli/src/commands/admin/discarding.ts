import { createInterface } from 'node:readline/promises';
import { topicPath } from '@daybook/client';
import { printable } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { type Admin, onEitherKind } from '../../connection/partitions.ts';
import { printWarning } from '../../terminal/output.ts';

interface Stats {
  readonly subscriptions: Readonly<Record<string, { readonly msgBacklog: number; readonly backlogMessages?: number }>>;
}

async function unconsumedCount(admin: Admin, topic: string, subscription: string | undefined): Promise<number> {
  const read = (below: string): Promise<unknown> => admin.call('GET', `/admin/v2/${topicPath(topic)}/${below}`);
  if (subscription === undefined) return ((await read('unconsumed')) as { count: number }).count;
  const stats = await onEitherKind(
    admin,
    topic,
    () => read('stats'),
    () => read('partitioned-stats'),
  );
  const found = (stats as Stats).subscriptions[subscription];
  return found?.backlogMessages ?? found?.msgBacklog ?? 0;
}

/** Says how many unconsumed messages a command is about to discard. In a terminal it also asks, unless `yes` is set. */
export async function confirmDiscarding(admin: Admin, [topic = '', subscription]: readonly string[], { yes }: { yes?: boolean }): Promise<void> {
  // A topic that cannot be loaded can still be deleted, and the command itself reports a missing one.
  const count = await unconsumedCount(admin, topic, subscription).catch(() => 0);
  if (count === 0) return;
  const what = `${count} unconsumed ${count === 1 ? 'message' : 'messages'} of ${subscription ?? topic}`;
  if (yes || !process.stdin.isTTY || !process.stderr.isTTY) return printWarning(`this discards ${what}`);
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const answer = await terminal.question(printable(`Discard ${what}? [y/N] `)).finally(() => terminal.close());
  if (!/^y(es)?$/i.test(answer.trim())) throw cliErrors.NOT_DONE('nothing was discarded');
}
