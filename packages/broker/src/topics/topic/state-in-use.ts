import { stateKinds } from '../../storage/state-kinds.ts';
import { type KindWhere, kindsWhere } from '../../storage/stored-state.ts';
import type { TopicParts } from './topic-parts.ts';

export interface StatefulTopic extends TopicParts {
  readonly isHeld: boolean;
  readonly hasGrants: boolean;
  readonly isCompacted: boolean;
}

type AwaitedKind = KindWhere<'inactivity', 'waits' | 'keeps'> | KindWhere<'split', 'waits'>;

/** Whether deleting the log now would lose something that clients rely on, for each kind of state that can prevent a deletion. */
const isInUse: Readonly<Record<AwaitedKind, (topic: StatefulTopic) => boolean>> = {
  deadLetters: ({ deadLetters }) => deadLetters.pendingCount > 0,
  sequenceIds: ({ publishing }) => publishing.deduplication.hasProducers,
  // The cursor goes when the last key expires.
  idempotencyKeys: ({ log }) => log.cursors.has(stateKinds.idempotencyKeys.cursor),
  compaction: ({ isCompacted }) => isCompacted,
  compactedView: ({ compaction }) => Boolean(compaction.last?.bytes),
  transactions: ({ log }) => log.visibility?.heldFrom !== undefined,
  replicators: ({ replication }) => replication?.hasPendingWork === true,
  userProperties: ({ properties }) => properties.size > 0,
  grants: ({ hasGrants }) => hasGrants,
  holds: ({ isHeld }) => isHeld,
};

function anyInUse(kinds: readonly AwaitedKind[]): (topic: StatefulTopic) => boolean {
  return (topic) => kinds.some((kind) => isInUse[kind](topic));
}

/** The topic is not deleted as inactive, even if it is terminated. */
export const delaysDeletion = anyInUse(kindsWhere('inactivity', 'waits'));
/** The topic is not deleted as inactive, unless it is terminated. */
export const keepsTopic = anyInUse(kindsWhere('inactivity', 'keeps'));
/** A sealed segment is not pruned. */
export const delaysPruning = anyInUse(kindsWhere('split', 'waits'));
