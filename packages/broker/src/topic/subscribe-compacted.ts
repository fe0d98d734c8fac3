import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import { CompactedReader } from '../compaction/compacted-reader.js';
import type { Compaction } from '../compaction/compaction.js';
import type { ConsumerSession, EndReason, InitialPosition, MessageIds, SubscribeOptions, TopicConsumer } from '../contract/topic.js';
import type { Cursor, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { Inflow } from '../subscription/traffic.js';
import { Subscriptions, type SubscriptionsHost } from './subscriptions.js';

/**
 * A cursor property of a durable subscription that started at the beginning and has not acknowledged the whole compacted
 * view. Its position cannot say that, because the view outlives the ledgers that it came from. Persisted.
 */
export const owesViewKey = 'daybook.readsCompacted';

export interface CompactedTopic {
  readonly host: SubscriptionsHost;
  readonly name: TopicName;
  readonly log: ManagedLedger;
  readonly compaction: Compaction;
  readonly subscriptions: Subscriptions;
}

/** A reader of a topic as it is compacted. Where it begins behind what was compacted, it is a reader like any other. */
export async function subscribeCompacted(topic: CompactedTopic, given: SubscribeOptions, session: ConsumerSession): Promise<TopicConsumer> {
  const cursorOf = (): Cursor | undefined => (given.isDurable ? topic.log.cursors.get(given.subscription) : undefined);
  const options = { ...given, initial: resumeAt(cursorOf(), topic.log) ?? given.initial };
  const { host, name, compaction, subscriptions } = topic;
  const { initial } = options;
  if (options.needsDeletions && typeof initial === 'object') {
    const isOutrun = (await isShorterAnew(topic, initial.position)) || !hasAllAfter(topic.log, initial.position);
    const reader = await subscriptions.subscribe(isOutrun ? { ...options, initial: 'latest' } : options, session);
    if (isOutrun) host.clock.endOfTurn(() => reader.end('outrun'));
    return reader;
  }
  let end = (_reason: EndReason) => {};
  const compacted = await compaction.open((reason) => end(reason));
  if (
    compacted === undefined ||
    initial === 'latest' ||
    (typeof initial === 'object' && comparePositions(initial.position, compacted.upTo) >= (initial.isInclusive ? 1 : 0))
  ) {
    compacted?.stop();
    return subscriptions.subscribe(options, session);
  }
  const { log, upTo, stop } = compacted;
  const left = new Subscriptions(host, name, log, new Inflow());
  const reader = await CompactedReader.open({
    options,
    session,
    compacted: { subscribe: (asked, inner) => left.subscribe(asked, inner), entriesCount: log.entriesCount, upTo },
    subscribe: (asked, inner) => subscriptions.subscribe(asked, inner),
    consumed: () => setOwesView(cursorOf(), false),
    closed: stop,
  });
  if (initial === 'earliest') setOwesView(cursorOf(), true);
  // Where it goes on, a newer compaction may have left nothing of a deletion.
  const isOutrun = ({ upTo: newest } = compaction.last ?? compacted) =>
    !options.needsDeletions && comparePositions(newest, upTo) > 0 && !reader.hasPassed(newest);
  end = (reason) => reader.ended(reason === 'unloaded' && isOutrun() ? 'outrun' : reason);
  return reader;
}

/** Whether a compaction has left less of the whole topic than came since this position. */
async function isShorterAnew({ log, compaction }: CompactedTopic, position: Position): Promise<boolean> {
  if (compaction.last === undefined || comparePositions(position, compaction.last.upTo) >= 0) return false;
  const compacted = await compaction.open(() => {});
  compacted?.stop();
  return compacted !== undefined && compacted.log.entriesCount < log.countBetween(position, compacted.upTo);
}

/** Whether nothing was trimmed behind this message. */
function hasAllAfter({ beforeFirst, lastTrimmed }: ManagedLedger, message: MessageIds): boolean {
  if (comparePositions(message, beforeFirst) >= 0) return true;
  const { batchIndexes: [index = -1] = [], batchSize = 0 } = message;
  return lastTrimmed !== undefined && comparePositions(message, lastTrimmed) === 0 && index === batchSize - 1;
}

function resumeAt(cursor: Cursor | undefined, log: ManagedLedger): InitialPosition | undefined {
  if (cursor === undefined) return undefined;
  const isAtStart = cursor.properties.get(owesViewKey) === 1n && comparePositions(cursor.markDelete, log.beforeFirst) <= 0;
  return isAtStart ? 'earliest' : { position: cursor.markDelete, isInclusive: false };
}

function setOwesView(cursor: Cursor | undefined, isOwed: boolean): void {
  if (cursor === undefined || (cursor.properties.get(owesViewKey) === 1n) === isOwed) return;
  cursor.setProperties(new Map(cursor.properties).set(owesViewKey, BigInt(isOwed)));
}
