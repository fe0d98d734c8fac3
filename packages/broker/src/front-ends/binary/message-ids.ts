import type { Position, WireMessageId } from '@daybook/proto';
import { batchMessagesMax } from '@daybook/proto';
import type { Delivery, InitialPosition, MessageIds } from '../../common/contract/topic.ts';

const wordBits = 64;

/** The ack set of a delivery: a set bit for each message of the batch that the client is to take. */
export function ackSetOf({ acknowledgedIndexes, message }: Delivery): bigint[] | undefined {
  if (acknowledgedIndexes.length === 0) return undefined;
  const size = message?.metadata.messagesInBatch ?? 0;
  const bytes = Buffer.alloc(Math.ceil(size / wordBits) * 8).fill(0xff, 0, size >> 3);
  if (size % 8 > 0) bytes[size >> 3] = (1 << (size % 8)) - 1;
  for (const index of acknowledgedIndexes) bytes[index >> 3]! &= ~(1 << (index % 8));
  return Array.from({ length: bytes.length / 8 }, (_, word) => bytes.readBigInt64LE(8 * word));
}

/** How many batch indexes an id names. Clients leave out trailing words that are 0, and only some send the batch size. */
export function bitsCountOf({ ackSet, batchSize = 0 }: WireMessageId): number {
  return ackSet === undefined ? 0 : Math.max(Math.min(batchMessagesMax, batchSize), ackSet.length * wordBits);
}

function isSet(ackSet: readonly bigint[], index: number): boolean {
  return (((ackSet[Math.floor(index / wordBits)] ?? 0n) >> BigInt(index % wordBits)) & 1n) === 1n;
}

/** -1 when no bit is set. */
function firstSet(ackSet: readonly bigint[] = []): number {
  const word = ackSet.findIndex((one) => one !== 0n);
  if (word < 0) return -1;
  let index = word * wordBits;
  while (!isSet(ackSet, index)) index++;
  return index;
}

function lastSet(ackSet: readonly bigint[]): number {
  const word = ackSet.findLastIndex((one) => one !== 0n);
  return word * wordBits + BigInt.asUintN(wordBits, ackSet[word] ?? 0n).toString(2).length - 1;
}

/** Undefined for an id that no entry can have. */
export function entryPositionOf({ ledgerId, entryId }: WireMessageId): Position | undefined {
  return ledgerId >= 0 && entryId >= 0 && Math.max(ledgerId, entryId) <= Number.MAX_SAFE_INTEGER ? ({ ledgerId, entryId } as Position) : undefined;
}

/** The messages that an id in an ACK acknowledges; for a cumulative one, the last of them. */
export function acknowledgedBy(id: WireMessageId, isCumulative: boolean): MessageIds | undefined {
  const { ackSet, batchSize } = id;
  // Inside a ledger's first batch, Java acknowledges "the entry before": no message of the batch, and all earlier ledgers.
  if (isCumulative && id.entryId === -1) {
    const first = entryPositionOf({ ...id, entryId: 0 });
    return first && { ...first, batchIndexes: [-1] };
  }
  const position = entryPositionOf(id);
  if (position === undefined || ackSet === undefined || firstSet(ackSet) < 0) return position;
  // All messages after the last set bit are acknowledged, however many the batch has.
  const restFrom = Math.min(batchMessagesMax, lastSet(ackSet) + 1);
  if (isCumulative) return { ...position, batchIndexes: [firstSet(ackSet) - 1], batchSize: Math.max(restFrom, batchSize ?? 0) };
  const batchIndexes: number[] = [];
  const halves = ackSet.flatMap((word) => [Number(BigInt.asIntN(32, word)), Number(BigInt.asIntN(32, word >> 32n))]);
  for (let index = 0; index < restFrom; index++) if (((halves[index >> 5] ?? 0) & (1 << (index & 31))) === 0) batchIndexes.push(index);
  return { ...position, batchIndexes, restFrom, batchSize: Math.max(0, batchSize ?? 0) };
}

/** The same messages with every index named, as transactions reserve them. */
export function withAllIndexes({ restFrom, ...id }: MessageIds, batchSize: number): MessageIds {
  if (restFrom === undefined) return id;
  const rest = Array.from({ length: Math.max(0, batchSize - restFrom) }, (_, offset) => restFrom + offset);
  return { ...id, batchIndexes: [...(id.batchIndexes ?? []), ...rest], batchSize };
}

/** Where a reader or a seek starts: with the entry itself, because the client drops what it does not want. */
export function startAt(id: WireMessageId): InitialPosition {
  if (id.ledgerId < 0) return 'earliest';
  const position = entryPositionOf({ ...id, entryId: Math.max(0, id.entryId) });
  if (position === undefined) return 'latest';
  const first = firstSet(id.ackSet);
  return { position: first > 0 ? { ...position, batchIndexes: [first] } : position, isInclusive: true };
}
