import type { EntryId, LedgerId, MessageMetadata, Position } from '@daybook/proto';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import { redrivenJobId, refOfJob } from '../../../common/payloads/job-ids.ts';
import { refText } from '../../../common/payloads/letter-format.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import type { CursorProperty } from '../../../storage/stored-state.ts';

/** Persisted in the cursor's record `!LEDGER:ENTRY[:INDEX]`, as `SERIAL,BATCH_SIZE,IS_JOB`. The message is acknowledged as well. */
export interface Cancellation {
  readonly ref: MessageRef;
  /** Rises with each cancellation of a cursor, and is at least its wall time. */
  readonly serial: number;
  /** False for a job's other messages, such as leading chunks and those that it has left behind. */
  readonly isJob: boolean;
}

export const cancellationPrefix = '!';
export const lastCancellationKey: CursorProperty = 'daybook.lastCancellation';

export function cancellationOf({ records }: Cursor, ref: MessageRef): Cancellation | undefined {
  const keys = [{ ...ref, batch: undefined }, ref].map((one) => cancellationPrefix + refText(one));
  const key = keys.find((one) => records.get(one) !== undefined);
  return key === undefined ? undefined : parsed(key, records.get(key) as string);
}

/** Those with a later serial than `after`, in no particular order. */
export function* cancellationsOf({ records }: Cursor, after: number = 0): Generator<Cancellation> {
  for (const [key, value] of records) if (key.startsWith(cancellationPrefix) && Number.parseInt(value, 10) > after) yield parsed(key, value);
}

/** The caller acknowledges the message in the same turn. */
export function noteCancelled(cursor: Cursor, ref: MessageRef, { nowMs, isJob }: { nowMs: number; isJob: boolean }): void {
  if (cancellationOf(cursor, ref) !== undefined) return;
  const serial = Math.max(Math.floor(nowMs), Number(cursor.properties.get(lastCancellationKey) ?? 0) + 1);
  cursor.setProperties(new Map(cursor.properties).set(lastCancellationKey, BigInt(serial)));
  cursor.setRecord(cancellationPrefix + refText(ref), `${serial},${ref.batch?.size ?? 0},${Number(isJob)}`);
}

/** Acknowledges the cancelled messages again, after the cursor has moved back. */
export function skipCancelled(cursor: Cursor): void {
  for (const { ref } of cancellationsOf(cursor)) {
    if (ref.batch === undefined) cursor.acknowledge(ref);
    else cursor.acknowledgePart(ref, [ref.batch.index], ref.batch.size);
  }
}

/** Cancels a redriven message whose job was cancelled while it was on its way. If this returns true, the caller acknowledges it. */
export function cancelIfOvertaken(cursor: Cursor, position: Position, metadata: MessageMetadata, nowMs: number): boolean {
  const job = refOfJob(redrivenJobId(metadata));
  if (job === undefined || cancellationOf(cursor, job) === undefined) return false;
  noteCancelled(cursor, position, { nowMs, isJob: false });
  return true;
}

function parsed(key: string, value: string): Cancellation {
  const [ledgerId, entryId, index] = key.slice(cancellationPrefix.length).split(':').map(Number) as [LedgerId, EntryId, number?];
  const [serial = 0, size = 0, isJob] = value.split(',').map(Number);
  return { ref: { ledgerId, entryId, ...(index !== undefined && { batch: { index, size } }) }, serial, isJob: isJob === 1 };
}
