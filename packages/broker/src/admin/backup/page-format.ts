/*
 * Entries in the body of a request or response. Integers are big-endian.
 *
 *   payloads   each: u32 length, bytes
 *   page       payloads, of which the first holds positions (i64 ledger id, i64 entry id): `reached`, then one per entry
 */
import type { Position } from '@daybook/proto';
import { backupErrors, type EntryPage } from '../../common/contract/backups.ts';

const positionBytes = 16;

export function encodePayloads(payloads: readonly Buffer[]): Buffer {
  const body = Buffer.allocUnsafe(payloads.reduce((sum, { length }) => sum + 4 + length, 0));
  let offset = 0;
  for (const payload of payloads) {
    body.set(payload, body.writeUInt32BE(payload.length, offset));
    offset += 4 + payload.length;
  }
  return body;
}

export function decodePayloads(body: Buffer): Buffer[] {
  const payloads: Buffer[] = [];
  for (let offset = 0; offset < body.length;) {
    const start = offset + 4;
    offset = start > body.length ? start : start + body.readUInt32BE(offset);
    if (offset > body.length) throw backupErrors.INVALID('the entries are truncated');
    payloads.push(body.subarray(start, offset));
  }
  return payloads;
}

export function encodePage({ entries, reached }: EntryPage): Buffer {
  const positions = Buffer.alloc((entries.length + 1) * positionBytes);
  for (const [index, { ledgerId, entryId }] of [reached, ...entries.map(({ position }) => position)].entries())
    positions.writeBigInt64BE(BigInt(entryId), positions.writeBigInt64BE(BigInt(ledgerId), index * positionBytes));
  return encodePayloads([positions, ...entries.map(({ payload }) => payload)]);
}

export function decodePage(body: Buffer): EntryPage {
  const [positions, ...payloads] = decodePayloads(body);
  if (positions?.length !== (payloads.length + 1) * positionBytes) throw backupErrors.INVALID('the page is truncated');
  const idAt = (offset: number): number => Number(positions.readBigInt64BE(offset));
  const at = (index: number): Position => ({ ledgerId: idAt(index * positionBytes), entryId: idAt(index * positionBytes + 8) }) as Position;
  return { reached: at(0), entries: payloads.map((payload, index) => ({ position: at(index + 1), payload })) };
}
