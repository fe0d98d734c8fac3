import { comparePositions, type Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { ConsumerSession, MessageIds, SubscribeOptions, TopicConsumer } from '../../common/contract/topic.ts';
import type { Compaction } from '../../features/compaction/compaction.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { Subscriptions } from './subscriptions.ts';

export interface CompactedTopic {
  readonly log: ManagedLedger;
  readonly compaction: Compaction;
  readonly subscriptions: Subscriptions;
}

/**
 * Subscribes a compacted reader that needs every message after `start`. It is told to start over if some of those were
 * trimmed, or if the whole compacted view is shorter.
 */
export async function subscribeForDeletions(
  topic: CompactedTopic,
  { options, start, session, clock }: { options: SubscribeOptions; start: MessageIds; session: ConsumerSession; clock: Clock },
): Promise<TopicConsumer> {
  const isOutrun = (await isViewShorter(topic, start)) || !hasAllAfter(topic.log, start);
  const reader = await topic.subscriptions.subscribe(isOutrun ? { ...options, initial: 'latest' } : options, session);
  if (isOutrun) clock.endOfTurn(() => reader.end('outrun'));
  return reader;
}

async function isViewShorter({ log, compaction }: CompactedTopic, position: Position): Promise<boolean> {
  const isShorter = await compaction.withView(
    async (view) => comparePositions(position, view.upTo) < 0 && (await view.log()).entriesCount < log.countBetween(position, view.upTo),
  );
  return isShorter === true;
}

/** Whether nothing was trimmed after this message. */
function hasAllAfter({ beforeFirst, lastTrimmed }: ManagedLedger, message: MessageIds): boolean {
  if (comparePositions(message, beforeFirst) >= 0) return true;
  const { batchIndexes: [index = -1] = [], batchSize = 0 } = message;
  return lastTrimmed !== undefined && comparePositions(message, lastTrimmed) === 0 && index === batchSize - 1;
}
