import { messagesMax } from './message-list.ts';

/** Payloads with consecutive sequence ids and no other metadata. */
export interface PlainList {
  readonly firstSequenceId: number;
  readonly sizes: readonly number[];
  /** A view into the frame. */
  readonly payloads: Uint8Array;
}

const sizeBytes = 4;
const firstMessage = /^\[\{"size":(0|[1-9]\d{0,6}),"sequenceId":(0|[1-9]\d{0,15})\}/;
const firstMessageBytesMax = 48;
const opening = Buffer.from(',{"size":');
const zero = 0x30;
const closingBrace = 0x7d;
const closingBracket = 0x5d;

/**
 * Scans a binary frame with the list `[{"size":3,"sequenceId":7},{"size":5},...]`, as `@daybook/client` writes it, without an
 * object per message. Undefined for any other frame, valid or not: `readBinaryList` reads those.
 */
export function scanPlainList(frame: Buffer): PlainList | undefined {
  const first = firstMessage.exec(frame.toString('latin1', sizeBytes, sizeBytes + firstMessageBytesMax));
  if (first === null) return undefined;
  const listEnd = sizeBytes + frame.readUInt32BE(0);
  const firstSequenceId = Number(first[2]);
  let total = Number(first[1]);
  const sizes = [total];
  let at = sizeBytes + first[0].length;
  while (at < listEnd - 1 && sizes.length < messagesMax) {
    for (let i = 0; i < opening.length; i++) if (frame[at++] !== opening[i]) return undefined;
    const start = at;
    let size = 0;
    while (isDigit(frame[at]) && at - start < 7) size = size * 10 + (frame[at++] as number) - zero;
    if (at === start || (frame[start] === zero && at > start + 1) || frame[at++] !== closingBrace) return undefined;
    sizes.push(size);
    total += size;
  }
  const isWhole = at === listEnd - 1 && frame[at] === closingBracket && listEnd + total === frame.length;
  if (!isWhole || sizes.length < 2 || !Number.isSafeInteger(firstSequenceId + sizes.length)) return undefined;
  return { firstSequenceId, sizes, payloads: frame.subarray(listEnd) };
}

function isDigit(byte = 0): boolean {
  return byte >= zero && byte <= zero + 9;
}
