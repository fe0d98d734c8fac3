import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { InitialPosition, MessageIds, SeekTarget } from '../contract/topic.js';
import type { Cursor, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { EntryDelivery } from '../subscription/consumer.js';
import { lastPublishedBefore } from './publish-times.js';

/** After which position a new subscription begins; what lies outside the log begins at its nearer end. */
export function startOf(log: ManagedLedger, initial: InitialPosition): Position {
  if (initial === 'earliest') return log.beforeFirst;
  if (initial === 'latest') return log.lastConfirmed;
  const { position, isInclusive } = initial;
  if (comparePositions(position, log.lastConfirmed) > 0) return log.lastConfirmed;
  if (comparePositions(position, log.beforeFirst) <= 0) return log.beforeFirst;
  return isInclusive || position.batchIndexes !== undefined ? log.previous(position) : position;
}

/** The cursor after it was set to {@link startOf} this. Where that is within a batch, the messages before it count as acknowledged. */
export function begun(cursor: Cursor, initial: InitialPosition): Cursor {
  if (typeof initial !== 'object') return cursor;
  const { position, isInclusive } = initial;
  const { batchIndexes: [first] = [], batchSize = 0 } = position;
  if (first !== undefined) cursor.acknowledgePart(position, { firstCount: isInclusive ? first : first + 1 }, batchSize);
  return cursor;
}

/** Completes an id that has a batch index but no batch size, as REST sends it. The index is dropped if the entry is no batch. */
export async function withBatchSize(log: ManagedLedger, id: MessageIds): Promise<MessageIds> {
  if (id.batchIndexes === undefined || (id.batchSize ?? 0) > 0) return id;
  const entry = await log.readOne(id);
  const batchSize = entry && new EntryDelivery(entry).message?.metadata.messagesInBatch;
  return batchSize === undefined ? { ledgerId: id.ledgerId, entryId: id.entryId } : { ...id, batchSize };
}

export async function resolvedStart(log: ManagedLedger, start: SeekTarget): Promise<InitialPosition> {
  if (typeof start === 'string') return start;
  if ('publishTimeMs' in start) return { position: await lastPublishedBefore(log, start.publishTimeMs), isInclusive: false };
  return { ...start, position: await withBatchSize(log, start.position) };
}
