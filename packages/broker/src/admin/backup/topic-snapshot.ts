import { parseTopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { CursorState, TopicEnd, TopicStart } from '../../common/contract/backups.ts';
import { asText } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { coordinatorOf, type Transactions } from '../../common/contract/transactions.ts';
import { compactionWantedKey } from '../../features/compaction/compaction.ts';
import { failuresIn } from '../../features/subscriptions/books/stored-attempts.ts';
import { baselineOf } from '../../features/subscriptions/reading/view-position.ts';
import { pendingIndexes } from '../../storage/cursors/batch-acks.ts';
import type { LogCursor } from '../../storage/cursors/cursors.ts';
import { keepsTrimmedKey, type ManagedLedger } from '../../storage/managed-ledger-api.ts';
import {
  cursorPropertiesWhere,
  deadLetterCursor,
  deduplicationCursor,
  incarnationKey,
  isReplicatorCursor,
  logPropertiesWhere,
  stateOfCursor,
} from '../../storage/stored-state.ts';
import { lastStable } from '../../storage/visibility.ts';
import { createdKey, policiesKey } from '../../topics/base/log-properties.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { portablePolicies } from './portable-policies.ts';
import { markOf } from './topic-load.ts';

const commitWaitMaxMs = 5000;

export function createdOf(log: ManagedLedger): string {
  return log.properties.get(createdKey) ?? '';
}

export function startOfTopic({ log, compaction, isLoading }: PersistentTopic): TopicStart {
  const cursors = [...log.cursors.values()].filter((cursor) => stateOfCursor(cursor).backup === 'copies' || isReplicatorCursor(cursor));
  const mark = markOf(log);
  return {
    created: createdOf(log),
    start: log.beforeFirst,
    lastTrimmed: log.lastTrimmed,
    isCompacted: compaction.last !== undefined,
    ...(isLoading && { isLoading }),
    ...(mark?.keepsIds && { restoreId: mark.id }),
    cursors: cursors.map((cursor) => stateOf(cursor as LogCursor)),
  };
}

/** Leaves out dead-letter moves and redrives in progress, which name positions. Their messages stay unacknowledged. */
function stateOf(cursor: LogCursor): CursorState {
  const { name, markDelete, notes } = cursor;
  const { ranges, batches } = cursor.acknowledgements();
  return {
    name,
    markDelete,
    acknowledged: ranges.map(({ lower, upper }) => [lower, upper]),
    batches: batches.map((batch) => [batch.position, pendingIndexes(batch)]),
    properties: asText(savedProperties(cursor)),
    notes: name === deadLetterCursor ? [] : [...notes],
    attempts: failuresIn(cursor),
  };
}

function savedProperties(cursor: LogCursor): ReadonlyMap<string, bigint> {
  if (isReplicatorCursor(cursor)) return new Map([[incarnationKey, 0n]]);
  const saved = cursorPropertiesWhere(cursor.properties, 'backup', 'copies');
  return baselineOf(cursor) === undefined ? saved : saved.set(keepsTrimmedKey, 1n);
}

export async function endOfTopic(topic: PersistentTopic, transactions: Transactions, clock: Clock): Promise<TopicEnd> {
  const { log, compaction, publishing } = topic;
  await awaitCommits(topic, transactions, clock);
  await publishing.deduplication.ready();
  topic.assertOpen();
  const properties = logPropertiesWhere(log.properties, 'backup', 'copies');
  properties.set(policiesKey, JSON.stringify(portablePolicies(topic.policies)));
  if (compaction.isWanted(0)) properties.set(compactionWantedKey, '');
  const suspended = topic.isLoading ? log.cursors.get(deduplicationCursor) : undefined;
  return {
    end: log.lastConfirmed,
    lastStable: lastStable(log),
    uncommitted: [...(topic.transactions.participant?.state.published.values() ?? [])].flatMap(({ positions }) => positions),
    properties: [...properties],
    sequenceIds: asText(suspended?.properties ?? publishing.deduplication.lastSequenceIds()),
    isTerminated: log.terminatedAt !== undefined,
  };
}

/** A transaction commits at its coordinator, so a client or another topic may know the outcome before this topic does. */
async function awaitCommits(topic: PersistentTopic, transactions: Transactions, clock: Clock): Promise<void> {
  const open = topic.transactions.participant?.state.published;
  if (open === undefined) return;
  const deadlineMs = clock.monoMs() + commitWaitMaxMs;
  for (const coordinator of new Set(Array.from(open.keys(), (id) => coordinatorOf(id).full))) {
    const report = await transactions.call(parseTopicName(coordinator), 'describe', { countMax: Number.MAX_SAFE_INTEGER });
    while (report.transactions.some(({ id, outcome }) => outcome === 'committed' && open.has(id))) {
      if (clock.monoMs() > deadlineMs) throw topicErrors.UNAVAILABLE(topic.name.full, 'a committed transaction has not completed on it yet');
      await clock.sleep(10);
    }
  }
}
