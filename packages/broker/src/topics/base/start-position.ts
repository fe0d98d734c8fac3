import { comparePositions, type Position } from '@daybook/proto';
import { gapBefore, idBefore, type PartitionStart } from '../../common/contract/history.ts';
import type { InitialPosition, MessageIds, SeekTarget } from '../../common/contract/topic.ts';
import type { Compaction } from '../../features/compaction/compaction.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { decodeCompactedEntry } from '../../features/subscriptions/reading/compacted-entry.ts';
import type { CompactedView } from '../../features/subscriptions/reading/compacted-view.ts';
import { beforeFirstPublished } from '../../features/subscriptions/reading/entry-times.ts';
import { beforeAll, type Cursor, justBefore, type ManagedLedger, precedesTrimmed } from '../../storage/managed-ledger-api.ts';

/** After which position a new subscription begins; what lies outside the log begins at its nearer end. */
export function startOf(log: ManagedLedger, initial: InitialPosition): Position {
  if (initial === 'earliest') return log.beforeFirst;
  if (initial === 'latest') return log.lastConfirmed;
  const { position, isInclusive } = initial;
  if (comparePositions(position, log.lastConfirmed) > 0) return log.lastConfirmed;
  if (comparePositions(position, log.beforeFirst) <= 0) return log.beforeFirst;
  return isInclusive || position.batchIndexes !== undefined ? log.previous(position) : position;
}

/** The same for a subscription that may read the compacted view, which also has entries of trimmed ledgers. */
export function startInView(log: ManagedLedger, initial: InitialPosition): Position {
  if (initial === 'latest') return log.lastConfirmed;
  const { position, isInclusive } = initial === 'earliest' ? { position: beforeAll as MessageIds, isInclusive: false } : initial;
  const mark = isInclusive || position.batchIndexes !== undefined ? justBefore(position) : { ledgerId: position.ledgerId, entryId: position.entryId };
  if (!precedesTrimmed(log, mark)) return startOf(log, initial);
  return mark.ledgerId < 0 || mark.entryId < -1 ? beforeAll : mark;
}

/** The position after which this start reads, if an entry after it has been trimmed. */
export function startInTrimmed(log: Pick<ManagedLedger, 'lastTrimmed'>, initial: InitialPosition): Position | undefined {
  if (typeof initial === 'string') return undefined;
  const { position, isInclusive } = initial;
  const { batchIndexes: [index] = [], batchSize = 0 } = position;
  const after = isInclusive || (index !== undefined && index !== batchSize - 1) ? justBefore(position) : position;
  return precedesTrimmed(log, after) ? after : undefined;
}

/** The cursor after it was set to {@link startOf} this. Where that is within a batch, the messages before it count as acknowledged. */
export function begun(cursor: Cursor, initial: InitialPosition): Cursor {
  if (typeof initial !== 'object') return cursor;
  const { position, isInclusive } = initial;
  const { batchIndexes: [first] = [], batchSize = 0 } = position;
  if (first !== undefined) cursor.acknowledgePart(position, { firstCount: isInclusive ? first : first + 1 }, batchSize);
  return cursor;
}

/** Forgets the acknowledgements after `start`, which is at or beyond the cursor's mark. The mark stays, so no backlog is skipped. */
export function replayFrom(log: ManagedLedger, cursor: Cursor, start: Position): Promise<void> {
  const before = log.openTransientCursor(cursor.name, cursor.markDelete, cursor.properties);
  before.acknowledgeLike(cursor);
  const isDurable = cursor.reset(cursor.markDelete);
  cursor.acknowledgeLike(before, start);
  return isDurable;
}

/** Completes an id that has a batch index but no batch size, as REST sends it. The index is dropped if the entry is no batch. */
export async function withBatchSize(log: ManagedLedger, id: MessageIds): Promise<MessageIds> {
  if (id.batchIndexes === undefined || (id.batchSize ?? 0) > 0) return id;
  const entry = await log.readOne(id);
  const batchSize = entry && new EntryDelivery(entry).message?.metadata.messagesInBatch;
  return batchSize === undefined ? { ledgerId: id.ledgerId, entryId: id.entryId } : { ...id, batchSize };
}

export async function resolvedStart(log: ManagedLedger, start: SeekTarget, compaction?: Pick<Compaction, 'withView'>): Promise<InitialPosition> {
  if (typeof start === 'string') return start;
  if (!('publishTimeMs' in start)) return { ...start, position: await withBatchSize(log, start.position) };
  const position = await beforeFirstPublished(log, start.publishTimeMs);
  const mayBeTrimmed = log.lastTrimmed !== undefined && comparePositions(position, log.beforeFirst) <= 0;
  const inView = mayBeTrimmed ? await compaction?.withView((view) => firstPublishedIn(view, start.publishTimeMs)) : undefined;
  return inView !== undefined && precedesTrimmed(log, justBefore(inView))
    ? { position: inView, isInclusive: true }
    : { position, isInclusive: false };
}

/** `start` is the {@link resolvedStart} of `to`. */
export function partitionStart(log: ManagedLedger, to: SeekTarget, start: InitialPosition): PartitionStart {
  const { position, isInclusive } = typeof start === 'object' ? start : { position: startOf(log, start) as MessageIds, isInclusive: false };
  const after = isInclusive ? idBefore(gapBefore(position), position.batchSize) : position;
  const isInBatch = (after.batchIndexes?.[0] ?? Number.POSITIVE_INFINITY) + 1 < (after.batchSize ?? 0);
  const hasLater = isInclusive || isInBatch || log.countBetween(after, log.lastConfirmed) > 0;
  if (typeof to === 'string' || 'position' in to) return { after, hasLater, hasMissed: startInTrimmed(log, start) !== undefined };
  // Without a record, only an older message that is still stored rules it out.
  const trimmedMs = log.trimmedPublishTimeMs ?? (log.countBetween(log.beforeFirst, after) > 0 ? -1 : Number.POSITIVE_INFINITY);
  return { after, hasLater, hasMissed: log.lastTrimmed !== undefined && trimmedMs >= to.publishTimeMs };
}

async function firstPublishedIn(view: CompactedView, timeMs: number): Promise<Position | undefined> {
  const log = await view.log();
  const stored = await log.readOne(log.next(await beforeFirstPublished(log, timeMs)));
  return stored && decodeCompactedEntry(stored.payload).entry.position;
}
