import type { Clock } from '@daybook/runtime';
import type { CursorState, LogIdentity, TopicEnd, TopicStart, TransactionMark } from '../../common/contract/backups.ts';
import { asText } from '../../common/contract/backups.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import { compactionWantedKey } from '../../features/compaction/compaction.ts';
import { cancellationPrefix } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import { failuresIn } from '../../features/subscriptions/jobs/job-records.ts';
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
import { createdKey, policiesKey, sourcesIn } from '../../topics/base/log-properties.ts';
import { identityOfLog } from '../../topics/registry/topic-identities.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { withoutAcknowledgements } from './backup-cut.ts';
import { awaitCommits, committedSince, transactionMarkOf } from './backup-transactions.ts';
import { portablePolicies } from './portable-policies.ts';
import { markOf } from './topic-load.ts';

export function createdOf(log: ManagedLedger): string {
  return log.properties.get(createdKey) ?? '';
}

export function startOfTopic(topic: PersistentTopic): TopicStart {
  const { log, compaction, isLoading } = topic;
  const cursors = [...log.cursors.values()].filter((cursor) => stateOfCursor(cursor).backup === 'copies' || isReplicatorCursor(cursor));
  const mark = markOf(log);
  return {
    created: createdOf(log),
    start: log.beforeFirst,
    lastTrimmed: log.lastTrimmed,
    isCompacted: compaction.last !== undefined,
    ...(isLoading && { isLoading }),
    ...(mark?.keepsIds && { restoreId: mark.id }),
    transactionMark: transactionMarkOf(topic),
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
    cancellations: [...cursor.records].filter(([key]) => key.startsWith(cancellationPrefix)),
  };
}

function savedProperties(cursor: LogCursor): ReadonlyMap<string, bigint> {
  if (isReplicatorCursor(cursor)) return new Map([[incarnationKey, 0n]]);
  const saved = cursorPropertiesWhere(cursor.properties, 'backup', 'copies');
  return baselineOf(cursor) === undefined ? saved : saved.set(keepsTrimmedKey, 1n);
}

export interface SnapshotParts {
  readonly clock: Clock;
  readonly broker: Pick<BrokerCore, 'transactions' | 'partitionedTopics' | 'instanceId' | 'clusterName'>;
}

export async function endOfTopic({ broker, clock }: SnapshotParts, topic: PersistentTopic, since: TransactionMark | undefined): Promise<TopicEnd> {
  const identity = await identityOfLog(broker, topic);
  await awaitCommits(topic, broker.transactions, clock);
  await topic.publishing.deduplication.ready();
  topic.assertOpen();
  const end = presentEnd(topic, identity);
  const committed = since === undefined ? [] : await committedSince(topic, since);
  const names = new Set(committed.flatMap(({ acks }) => acks.map(({ subscription }) => subscription)));
  const cursors = [...names].flatMap((name) => topic.log.cursors.get(name) ?? []);
  return { ...end, committed, cursors: cursors.map((cursor) => withoutAcknowledgements(stateOf(cursor as LogCursor))) };
}

function presentEnd(topic: PersistentTopic, identity: LogIdentity): TopicEnd {
  const { log, compaction, publishing } = topic;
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
    sources: [{ ...identity, upTo: log.lastConfirmed }, ...sourcesIn(log.properties)],
    hasTrimmedKeys: publishing.repeats.keys?.mayOutliveMessages === true,
  };
}
