import { topicPath } from '@daybook/client';
import { type AnyMessageId, anyMessageIdText, messageIdForms, parseAnyMessageId } from '@daybook/proto/browser';
import { Command } from 'commander';
import { cliErrors } from '../../common/errors.ts';
import { type ConnectionOptions, clientOf, withConnection } from '../../connection/connection.ts';
import { type Admin, physicalTopics } from '../../connection/partitions.ts';
import { messageLine } from '../../terminal/message-output.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { type OutputOptions, printWarning } from '../../terminal/output.ts';

interface Backlog {
  readonly admin: Admin;
  /** The partitions, or the one topic. */
  readonly topics: readonly string[];
  readonly subscription: string;
}

interface Peeked {
  readonly topic: string;
  readonly messageId: string;
  /** Base64. */
  readonly payload: string;
  readonly publishTime: string;
}

const pathOf = (topic: string, subscription: string): string => `/admin/v2/${topicPath(topic)}/subscription/${encodeURIComponent(subscription)}`;

async function backlogOf(topic: string, subscription: string, options: ConnectionOptions): Promise<Backlog> {
  if (subscription === '') throw cliErrors.USAGE('<subscription> must not be empty');
  const { admin } = clientOf(options);
  return { admin, topics: await physicalTopics(admin, topic), subscription };
}

async function* messagesOf({ admin, subscription }: Backlog, topic: string, count: number): AsyncGenerator<Peeked, undefined> {
  for (let start: string | undefined = 'start=1'; start !== undefined;) {
    const page = (await admin.call('GET', `${pathOf(topic, subscription)}/peek?${start}&count=${count}`)) as {
      messages: Peeked[];
      next?: number;
      nextIndex?: number;
    };
    for (const message of page.messages) yield { ...message, topic };
    start = page.next === undefined ? undefined : `start=${page.next}${page.nextIndex === undefined ? '' : `&startIndex=${page.nextIndex}`}`;
  }
}

/** A time beyond the year 9999 sorts last. */
function timeOf({ publishTime }: Peeked): number {
  const ms = Date.parse(publishTime);
  return Number.isNaN(ms) ? Number.MAX_VALUE : ms;
}

/** The first `count` unacknowledged messages, merged by publish time. Each partition keeps its order. */
async function* oldest(backlog: Backlog, count: number): AsyncGenerator<Peeked> {
  const sources = backlog.topics.map((topic) => messagesOf(backlog, topic, Math.ceil(count / backlog.topics.length)));
  const heads: (Peeked | undefined)[] = [];
  for (const source of sources) heads.push((await source.next()).value);
  for (let left = count; left > 0; left--) {
    const times = heads.map((head) => (head === undefined ? Number.POSITIVE_INFINITY : timeOf(head)));
    const index = times.indexOf(Math.min(...times));
    const head = heads[index];
    if (head === undefined) return;
    yield head;
    if (left > 1) heads[index] = (await sources[index]?.next())?.value;
  }
}

export function peekCommand(): Command {
  return withConnection(new Command('peek'))
    .description('print the first unacknowledged messages without consuming them')
    .argument('<topic>')
    .argument('<subscription>')
    .option('-n, --count <count>', 'number of messages', wholeNumber(1, 100_000), 1)
    .option('--json', 'print one JSON object per line, with ID, position, key, properties and times')
    .action(async (topic: string, subscription: string, options: ConnectionOptions & OutputOptions & { count: number }) => {
      for await (const message of oldest(await backlogOf(topic, subscription, options), options.count)) {
        process.stdout.write(messageLine({ ...message, payload: Buffer.from(message.payload, 'base64') }, options.json));
      }
    });
}

export function skipCommand(): Command {
  return withConnection(new Command('skip'))
    .description('acknowledge messages without delivering them')
    .argument('<topic>')
    .argument('<subscription>')
    .argument('<messages>', 'a number of messages, oldest first; or a message id; or LEDGER:ENTRY for a whole entry, which may be unreadable')
    .option('--entries', 'count stored entries of one topic or partition instead of messages; they may be unreadable')
    .action(async (topic: string, subscription: string, what: string, options: ConnectionOptions & { entries?: boolean }) => {
      const id = parseAnyMessageId(what);
      if (id === undefined && (!/^\d{1,15}$/.test(what) || Number(what) === 0))
        throw cliErrors.USAGE(`expected a positive number or ${messageIdForms}, not "${what}"`);
      const backlog = await backlogOf(topic, subscription, options);
      if (id !== undefined) await skipEntry(backlog, id);
      else await (options.entries ? skipEntries : skipMessages)(backlog, Number(what));
    });
}

async function entriesCountOf({ admin, subscription }: Backlog, topic: string): Promise<number> {
  const { subscriptions } = (await admin.get(`${topicPath(topic)}/stats`)) as { subscriptions: Record<string, { msgBacklog: number }> };
  return subscriptions[subscription]?.msgBacklog ?? 0;
}

async function skipEntries(backlog: Backlog, count: number): Promise<void> {
  const [topic, other] = backlog.topics;
  if (topic === undefined || other !== undefined) throw cliErrors.USAGE('--entries needs one partition: name it as TOPIC-partition-N');
  const available = await entriesCountOf(backlog, topic);
  if (available === 0) throw cliErrors.NOT_DONE('nothing was skipped: the backlog is empty');
  await backlog.admin.call('POST', `${pathOf(topic, backlog.subscription)}/skip/${Math.min(count, available)}`);
  if (available < count) printWarning(`skipped only ${available} of ${count} entries`);
}

/** Peeking gets slower with depth, so a long skip proceeds in rounds. */
const roundMessagesMax = 2_000;

async function skipMessages(backlog: Backlog, count: number): Promise<void> {
  let skipped = 0;
  try {
    while (skipped < count) {
      const wanted = count - skipped;
      for (const [topic, share] of await nextShares(backlog, wanted)) {
        await backlog.admin.call('POST', `${pathOf(topic, backlog.subscription)}/skip/${share}?exact=true`);
        skipped += share;
      }
      // A short round reached the end. Messages published from now on are not part of the request.
      if (wanted - (count - skipped) < Math.min(wanted, roundMessagesMax)) break;
    }
  } finally {
    if (skipped > 0 && skipped < count) printWarning(`skipped only ${skipped} of ${count} messages`);
  }
  if (skipped === 0) throw cliErrors.NOT_DONE('nothing was skipped: the backlog is empty');
}

/** How many of the next `count` messages each topic holds. */
async function nextShares(backlog: Backlog, count: number): Promise<Map<string, number>> {
  const [only, other] = backlog.topics;
  if (only !== undefined && other === undefined) {
    // Every entry holds at least one message, so these need not be read.
    const known = Math.min(count, await entriesCountOf(backlog, only));
    if (known >= Math.min(count, roundMessagesMax)) return new Map([[only, known]]);
  }
  const shares = new Map<string, number>();
  for await (const { topic } of oldest(backlog, Math.min(count, roundMessagesMax))) shares.set(topic, (shares.get(topic) ?? 0) + 1);
  return shares;
}

interface InternalStats {
  readonly lastConfirmedEntry: string;
  readonly ledgers: readonly { readonly ledgerId: number; readonly entries: number }[];
}

async function skipEntry({ admin, topics, subscription }: Backlog, id: AnyMessageId): Promise<void> {
  const { ledgerId: ledger, entryId: entry } = id;
  for (const topic of topics) {
    const { ledgers, lastConfirmedEntry } = (await admin.get(`${topicPath(topic)}/internalStats`)) as InternalStats;
    const [lastLedger, lastEntry = -1] = lastConfirmedEntry.split(':').map(Number);
    const entries = ledger === lastLedger ? lastEntry + 1 : (ledgers.find(({ ledgerId }) => ledgerId === ledger)?.entries ?? 0);
    if (entry < entries) {
      await admin.call('POST', `${pathOf(topic, subscription)}/skip/${encodeURIComponent(anyMessageIdText(id))}`);
      return;
    }
  }
  throw cliErrors.NOT_DONE(`nothing was skipped: the topic has no entry ${ledger}:${entry}`);
}
