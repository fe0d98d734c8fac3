import { batchMessagesMax, decodeMessageIdText, type EntryId, type LedgerId, type Position, positionOf, protoErrors } from '@daybook/proto';
import type { MessageIds } from '../contract/topic.js';
import { base64Fault } from './strict-base64.js';

/** A message as a client names it. */
export interface ClientMessageId extends MessageIds {
  /** Absent for a plain topic. */
  readonly partition?: number;
}

/** A message id of a client (base64 of Pulsar's `MessageIdData`) narrowed to what can be stored here. */
export type ParsedMessageId =
  | { kind: 'position'; position: ClientMessageId }
  /** Before everything (-1, -1). */
  | { kind: 'earliest' }
  /** Beyond everything that can exist here (2^63-1, and any ledger from 2^53). */
  | { kind: 'latest' };

/** The place a message id names, or why it cannot be read. */
export function parseMessageId(text: string): ParsedMessageId | { kind: 'malformed'; fault: string } {
  const fault = base64Fault(text);
  if (fault !== undefined) return { kind: 'malformed', fault };
  try {
    const id = decodeMessageIdText(text);
    const position = positionOf(id);
    const { partition, batchIndex, batchSize } = id;
    if (position !== undefined) return { kind: 'position', position: idOf(position, partition, batchIndex, batchSize) };
    return { kind: id.ledgerId < 0n ? 'earliest' : 'latest' };
  } catch (error) {
    if (protoErrors.MESSAGE_ID_MALFORMED.is(error)) return { kind: 'malformed', fault: error.message };
    throw error;
  }
}

function idOf({ ledgerId, entryId }: Position, partition: number, batchIndex: number, size = 0): ClientMessageId {
  if (batchIndex < 0) return partition < 0 ? { ledgerId, entryId } : { ledgerId, entryId, partition };
  const batchIndexes = [batchIndex];
  const batchSize = Math.min(size, batchMessagesMax);
  return partition < 0 ? { ledgerId, entryId, batchIndexes, batchSize } : { ledgerId, entryId, batchIndexes, batchSize, partition };
}

/** Values of the base64 letters; -1 for everything else. */
const sextets = (() => {
  const table = new Int8Array(256).fill(-1);
  [...'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'].forEach((letter, index) => {
    table[letter.charCodeAt(0)] = index;
  });
  return table;
})();

const canonicalBytesMax = 32;
const decoded = new Uint8Array(canonicalBytesMax);

/**
 * The fast way for ids as this broker prints them, straight from a frame's bytes: fields 1, 2, perhaps 3 and 4, then 6. Undefined means "look
 * closely" ({@link parseMessageId}), not "wrong".
 */
export function scanMessageId(frame: Buffer, from: number, to: number): ClientMessageId | undefined {
  let end = to;
  if (end > from && frame[end - 1] === 0x3d) end -= frame[end - 2] === 0x3d ? 2 : 1;
  const bytesCount = ((end - from) * 3) >> 2;
  if (((to - from) & 3) !== 0 || bytesCount > canonicalBytesMax || bytesCount < 6) return undefined;
  let bits = 0;
  let bitsCount = 0;
  let count = 0;
  for (let i = from; i < end; i++) {
    const sextet = sextets[frame[i] as number] as number;
    if (sextet < 0) return undefined;
    bits = ((bits & 0xff) << 6) | sextet;
    bitsCount += 6;
    if (bitsCount >= 8) {
      bitsCount -= 8;
      decoded[count++] = (bits >> bitsCount) & 0xff;
    }
  }
  return canonicalPosition(count);
}

let cursor = 0;

function canonicalPosition(count: number): ClientMessageId | undefined {
  if (decoded[0] !== 0x08) return undefined;
  cursor = 1;
  const ledgerId = smallVarint(count);
  if (ledgerId < 0 || cursor >= count || decoded[cursor++] !== 0x10) return undefined;
  const entryId = smallVarint(count);
  if (entryId < 0) return undefined;
  let partition = -1;
  if (cursor < count && decoded[cursor] === 0x18) {
    cursor++;
    partition = smallVarint(count);
    if (partition < 0) return undefined;
  }
  let batchIndex = -1;
  if (cursor < count && decoded[cursor] === 0x20) {
    cursor++;
    batchIndex = smallVarint(count);
    if (batchIndex < 0) return undefined;
  }
  if (cursor >= count || decoded[cursor++] !== 0x30) return undefined;
  const batchSize = smallVarint(count);
  if (batchSize < 0 || cursor !== count) return undefined;
  const position = { ledgerId: ledgerId as LedgerId, entryId: entryId as EntryId };
  return idOf(position, partition, batchIndex, batchSize);
}

/** A varint of at most 49 bits; -1 for anything longer or cut off. */
function smallVarint(count: number): number {
  let value = 0;
  let scale = 1;
  for (let i = 0; i < 7; i++) {
    if (cursor >= count) return -1;
    const byte = decoded[cursor++] as number;
    value += (byte & 0x7f) * scale;
    if (byte < 0x80) return value;
    scale *= 128;
  }
  return -1;
}
