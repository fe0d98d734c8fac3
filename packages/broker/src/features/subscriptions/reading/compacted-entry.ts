import { type EntryId, type LedgerId, ledgerId, type Position } from '@daybook/proto';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';

/** An entry of a compacted view, with its position in the topic. */
export interface CompactedEntry {
  readonly entry: StoredEntry;
  /** The messages of a batch that are no longer the last of their keys. */
  readonly droppedIndexes: readonly number[];
  /** Tombstones, kept only for subscriptions that may have seen their keys. A single message has the index 0. */
  readonly tombstoneIndexes: readonly number[];
}

const indexBytes = 4;
const positionBytes = 16;
const tailBytes = positionBytes + indexBytes;
/** Added to the index of a tombstone. Persisted, from feature level 4 on. */
const tombstoneFlag = 2 ** 31;

/** The message, then the indexes (4 bytes each), ledger and entry id (8 bytes each), and the number of indexes (4 bytes); all big-endian. */
export function encodeCompactedEntry({ entry: { position, payload }, droppedIndexes, tombstoneIndexes }: CompactedEntry): Buffer {
  const indexes = droppedIndexes.concat(tombstoneIndexes.map((index) => index + tombstoneFlag));
  const tail = Buffer.alloc(indexes.length * indexBytes + tailBytes);
  const view = new DataView(tail.buffer, tail.byteOffset);
  for (let place = 0; place < indexes.length; place++) view.setUint32(place * indexBytes, indexes[place] as number);
  tail.writeBigUInt64BE(BigInt(position.ledgerId), tail.length - tailBytes);
  tail.writeBigUInt64BE(BigInt(position.entryId), tail.length - tailBytes + 8);
  tail.writeUInt32BE(indexes.length, tail.length - indexBytes);
  return Buffer.concat([payload, tail]);
}

export function decodeCompactedEntry(stored: Buffer): CompactedEntry {
  const tailAt = stored.length - tailBytes;
  const indexesAt = tailAt - stored.readUInt32BE(stored.length - indexBytes) * indexBytes;
  // Growing an array to the size of the largest batch takes several times as long as filling it.
  const droppedIndexes = new Array<number>((tailAt - indexesAt) / indexBytes);
  let droppedCount = 0;
  const tombstoneIndexes: number[] = [];
  const view = new DataView(stored.buffer, stored.byteOffset, stored.length);
  for (let at = indexesAt; at < tailAt; at += indexBytes) {
    const index = view.getUint32(at);
    if (index < tombstoneFlag) droppedIndexes[droppedCount++] = index;
    else tombstoneIndexes.push(index - tombstoneFlag);
  }
  droppedIndexes.length = droppedCount;
  const position: Position = { ledgerId: idAt(stored, tailAt), entryId: idAt(stored, tailAt + 8) as number as EntryId };
  return { entry: { position, payload: stored.subarray(0, indexesAt) }, droppedIndexes, tombstoneIndexes };
}

function idAt(stored: Buffer, at: number): LedgerId {
  return ledgerId(stored.readBigUInt64BE(at));
}
