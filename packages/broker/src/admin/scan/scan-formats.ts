import { messageIdText, messagePayloadBytesMax } from '@daybook/proto';
import { mapInSteps } from '@daybook/runtime/internal';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { HistoryMatch } from '../../common/contract/history.ts';
import type { MessageIds } from '../../common/contract/topic.ts';
import { encodeMessageLine, versionNumber } from '../../common/payloads/message-line-format.ts';
import type { DecodedValue } from '../../common/schemas/value-decoder.ts';
import { bytesOf, type ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';

/** A longer value is cut in the format `view`. */
const shownBytesMax = 256 * 1024;
/** Names, times and ids. */
const overheadBytes = 300;

export interface Formatted {
  readonly message: object;
  readonly bytes: number;
}

function placeOf({ position, batchIndex }: ScannedMessage): string {
  return batchIndex < 0 ? positionText(position) : `${positionText(position)}:${batchIndex}`;
}

function membersOf(scanned: ScannedMessage, payload: Buffer, partition = -1): NonNullable<HistoryMatch['message']> & Record<string, unknown> {
  const { position, batchIndex, batchSize, metadata } = scanned;
  return {
    messageId: messageIdText(position.ledgerId, position.entryId, partition, batchIndex, batchSize),
    payload: payload.toString('base64'),
    size: scanned.payload.length,
    key: metadata.partitionKey,
    properties: Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value])),
    publishTime: isoTime(metadata.publishTimeMs),
    eventTime: metadata.eventTimeMs ? isoTime(metadata.eventTimeMs) : undefined,
    schemaVersion: versionNumber(metadata.schemaVersion),
  };
}

export function idOf({ position: { ledgerId, entryId }, batchIndex, batchSize }: ScannedMessage): MessageIds {
  return batchIndex < 0 ? { ledgerId, entryId } : { ledgerId, entryId, batchIndexes: [batchIndex], batchSize };
}

/** A message of a history. It has its contents only if they take at most `bytesMax`. */
export function matchOf(scanned: ScannedMessage, storedAtMs: number, partition: number | undefined, bytesMax = 0): HistoryMatch {
  const bytes = overheadBytes + bytesOf(scanned);
  const isUnreadable = scanned.fault !== undefined;
  const firstChunk = scanned.stored.length > 1 ? scanned.stored[0]?.position : undefined;
  const { deliverAtMs, publishTimeMs } = scanned.metadata;
  const delayMs = deliverAtMs ? deliverAtMs - publishTimeMs : undefined;
  const message = bytes <= bytesMax && !isUnreadable ? { ...membersOf(scanned, scanned.payload, partition), delayMs } : undefined;
  return { id: idOf(scanned), firstChunk, storedAtMs, isUnreadable, bytes, message };
}

/** The fields of a peeked message, with its decoded value. */
export function viewOf(
  scanned: ScannedMessage,
  decoded: DecodedValue | undefined,
  partition: number | undefined,
  isPendingLetter?: boolean,
): Formatted {
  const { metadata, fault } = scanned;
  const payload = payloadStart(scanned.payload, shownBytesMax);
  const text = decoded !== undefined && 'text' in decoded ? decoded.text : '';
  const message = {
    ...membersOf(scanned, payload, partition),
    position: placeOf(scanned),
    partition,
    isPendingLetter,
    isTruncated: payload.length < scanned.payload.length || text.length > shownBytesMax || undefined,
    decoded: fault !== undefined ? { error: fault } : text.length > shownBytesMax ? { text: text.slice(0, shownBytesMax) } : decoded,
  };
  return { message, bytes: overheadBytes + bytesOf({ metadata, payload }) + Math.min(text.length, shownBytesMax) };
}

/** The lines of an export. A message that is chunked, or too large without its compression, stays as stored. Undefined if it cannot be imported. */
export function* exportOf(scanned: ScannedMessage, partition: number | undefined): Generator<void, Formatted | undefined> {
  const { stored, fault, payload } = scanned;
  const staysStored = fault !== undefined || stored[0]?.metadata.chunkId !== undefined || payload.length > messagePayloadBytesMax;
  const lines = staysStored
    ? yield* mapInSteps(stored, 1, (part) => encodeMessageLine(positionText(part.position), { partition, ...part }))
    : [encodeMessageLine(placeOf(scanned), { partition, ...scanned })];
  return lines.length === 0 ? undefined : { message: { lines }, bytes: lines.reduce((sum, line) => sum + line.length, 0) };
}

/** Returns the first `bytesMax` bytes or slightly fewer, so that text stays valid UTF-8. A character has up to three continuation bytes. */
export function payloadStart(payload: Buffer, bytesMax: number): Buffer {
  let end = Math.min(payload.length, bytesMax);
  while (end > bytesMax - 3 && ((payload[end] ?? 0) & 0xc0) === 0x80) end--;
  return payload.subarray(0, end);
}
