import type { LedgerInfo, Position } from '@daybook/proto';

/**
 * What the broker records with an entry of a topic: when it stored the entry, and totals over its ledger up to and including it.
 * No value decreases within a ledger, so each can be found by binary search.
 */
export type EntryStamp = NonNullable<LedgerInfo['lastStamp']>;

/** What an entry adds to the stamps of its ledger. */
export interface EntryFacts {
  /** 0 for a chunk that does not complete its message. */
  readonly messagesCount: number;
  readonly publishTimeMs: number;
  /** Set only for a delayed entry: when it is due. */
  readonly dueMs?: number | undefined;
  /** Of a restored entry: when it was first stored. */
  readonly storedAtMs?: number | undefined;
  /** Where the bytes begin that the payload's checksum covers. Set only if this process has verified that checksum. */
  readonly checkedFrom?: number | undefined;
}

/*
 * A stamp precedes the message as Pulsar's BrokerEntryMetadata. Its varints are padded, so that it can be filled in after the
 * entry has been queued, when its ledger is known. Persisted.
 *
 * | offset | size  | field |
 * | 0      | 2 + 4 | 0x0e02, size of the fields |
 * | 6      | 1 + 7 | 1, Pulsar's broker_timestamp: storedAtMs |
 * | 14     | 1 + 5 | 13: messagesCount |
 * | 20     | 1 + 7 | 14: publishTimeMaxMs |
 * | 28     | 1 + 1 | 15: one of `contents` |
 */
export const blankStamp: Uint8Array = Buffer.from('0e0200000018_0880808080808000_688080808000_7080808080808000_7800'.replaceAll('_', ''), 'hex');
/** What a ledger has so far. With chunks, and with the 0 of releases before 0.8.0, it may have delayed entries or not. */
const contents = { chunks: 1, neither: 2, delays: 3 } as const;
const timeMaxMs = 2 ** 49 - 1;
/** What the first four bytes of a varint hold. */
const lowBitsRange = 2 ** 28;

function isStamped(bytes: Uint8Array): boolean {
  if (bytes.length < blankStamp.length) return false;
  for (let offset = 0; offset <= 6; offset++) if (bytes[offset] !== blankStamp[offset]) return false;
  return bytes[14] === blankStamp[14] && bytes[20] === blankStamp[20] && bytes[28] === blankStamp[28];
}

/** A stamp with only the time, as backups have it. A ledger fills in the rest. */
export function stampOfTime(storedAtMs: number): Uint8Array {
  const stamp = Buffer.from(blankStamp);
  writePadded(stamp, 7, 7, Math.max(1, Math.ceil(storedAtMs)));
  return stamp;
}

/** The running stamp of the ledger that is being written. */
export class LedgerStamp implements EntryStamp {
  storedAtMs = 0;
  messagesCount = 0;
  publishTimeMaxMs = 0;
  hasChunks = false;
  hasDelays = false;

  /** Counts the ledger's next entry, and fills in its stamp if it has room for one. An earlier time in that stamp stays. */
  add(entry: Uint8Array, { messagesCount, publishTimeMs, dueMs }: EntryFacts, nowMs: number): void {
    const hasStamp = isStamped(entry);
    const earlierMs = hasStamp ? readPadded(entry, 7, 7) : 0;
    this.storedAtMs = Math.max(this.storedAtMs, Math.min(Math.ceil(nowMs), earlierMs || timeMaxMs));
    this.messagesCount += messagesCount;
    this.publishTimeMaxMs = Math.max(this.publishTimeMaxMs, Math.min(Math.ceil(publishTimeMs), timeMaxMs));
    this.hasChunks ||= messagesCount === 0;
    this.hasDelays ||= dueMs !== undefined;
    if (!hasStamp) return;
    writePadded(entry, 7, 7, this.storedAtMs);
    writePadded(entry, 15, 5, this.messagesCount);
    writePadded(entry, 21, 7, this.publishTimeMaxMs);
    if (this.hasChunks) entry[29] = contents.chunks;
    else entry[29] = this.hasDelays ? contents.delays : contents.neither;
  }
}

/** Separates the stamp of an entry from its payload. An entry without one is returned as it is. */
export function unstamped(entry: { readonly position: Position; readonly payload: Buffer }): typeof entry & { readonly stamp?: EntryStamp } {
  const { position, payload } = entry;
  const stamp = stampIn(payload);
  return stamp === undefined ? entry : { position, payload: payload.subarray(blankStamp.length), stamp };
}

export function stampIn(bytes: Uint8Array): EntryStamp | undefined {
  if (!isStamped(bytes)) return undefined;
  return {
    storedAtMs: readPadded(bytes, 7, 7),
    messagesCount: readPadded(bytes, 15, 5),
    publishTimeMaxMs: readPadded(bytes, 21, 7),
    hasChunks: bytes[29] === contents.chunks,
    hasDelays: (bytes[29] as number) < contents.neither ? undefined : bytes[29] === contents.delays,
  };
}

/** `size` is 5 to 7. The value is split once, so that the rest is integer arithmetic. */
function writePadded(bytes: Uint8Array, offset: number, size: number, value: number): void {
  const high = Math.floor(value / lowBitsRange);
  const low = value - high * lowBitsRange;
  for (let index = 0; index < 4; index++) bytes[offset + index] = (low >> (7 * index)) | 0x80;
  for (let index = 4; index < size - 1; index++) bytes[offset + index] = (high >> (7 * (index - 4))) | 0x80;
  bytes[offset + size - 1] = (high >> (7 * (size - 5))) & 0x7f;
}

function readPadded(bytes: Uint8Array, offset: number, size: number): number {
  let value = 0;
  for (let index = size - 1; index >= 0; index--) value = value * 128 + ((bytes[offset + index] as number) & 0x7f);
  return value;
}
