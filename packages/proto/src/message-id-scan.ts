import { valueOfCharacter } from './base64.ts';
import type { EntryId, LedgerId, Position } from './ids.ts';

export interface ScannedMessageId extends Position {
  /** -1: none. */
  readonly partition: number;
  readonly batchIndex: number;
  readonly batchSize: number;
}

const decoded = new Uint8Array(32);
// An imported binding is slower to read than a constant.
const sextets = valueOfCharacter;

/**
 * The hot path for ids that `messageIdText` wrote, read straight from the base64 in a frame. Undefined does not mean
 * malformed: `decodeMessageIdText` has to decide.
 */
export function scanMessageId(frame: Uint8Array, from: number, to: number): ScannedMessageId | undefined {
  let end = to;
  if (end > from && frame[end - 1] === 0x3d) end -= frame[end - 2] === 0x3d ? 2 : 1;
  if (((to - from) & 3) !== 0 || ((end - from) * 3) >> 2 > decoded.length) return undefined;
  let count = 0;
  for (let i = from, bits = 0, bitsCount = 0; i < end; i++) {
    const sextet = sextets[frame[i] as number] as number;
    if (sextet < 0) return undefined;
    bits = ((bits & 0xff) << 6) | sextet;
    bitsCount += 6;
    if (bitsCount >= 8) {
      bitsCount -= 8;
      decoded[count++] = (bits >> bitsCount) & 0xff;
    }
  }
  return readFields(count);
}

function readFields(count: number): ScannedMessageId | undefined {
  let ledgerId = -1;
  let entryId = -1;
  let partition = -1;
  let batchIndex = -1;
  let batchSize = -1;
  for (let at = 0; at < count; at++) {
    const tag = decoded[at] as number;
    // Ids have at most 49 bits here, and the 32-bit fields 28.
    const last = Math.min(count - 1, at + (tag <= 0x10 ? 7 : 4));
    let value = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 128) {
      if (at >= last) return undefined;
      byte = decoded[++at] as number;
      value += (byte & 0x7f) * scale;
    }
    if (tag === 0x08) ledgerId = value;
    else if (tag === 0x10) entryId = value;
    else if (tag === 0x18) partition = value;
    else if (tag === 0x20) batchIndex = value;
    else if (tag === 0x30) batchSize = value;
    else return undefined;
  }
  if (ledgerId < 0 || entryId < 0 || batchSize < 0) return undefined;
  return { ledgerId: ledgerId as LedgerId, entryId: entryId as EntryId, partition, batchIndex, batchSize };
}
