import type { Position } from '@daybook/proto';
import type { KeyCursor, KeyPage, StoredMessageKey } from '../../common/contract/scalable-topics.ts';
import type { Work } from '../../common/contract/work.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import { beforeAll, type ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { isAbortedOrTrimmed, lastStable } from '../../storage/visibility.ts';
import { type CompactedEntry, decodeCompactedEntry } from '../subscriptions/reading/compacted-entry.ts';
import type { CompactedView } from '../subscriptions/reading/compacted-view.ts';
import { Numbering } from './last-of-keys.ts';

/** A topic with more has to be divided. */
export const keyBytesMax = 128 * 1024 * 1024;
const pageLimits = { keyBytes: 512 * 1024, entryBytes: 16 * 1024 * 1024 };

/** `at` is its position in the log that it was read from. */
export type ReadEntry = CompactedEntry & { readonly at: Position };

export async function* entriesOfView(view: CompactedView, after: Position = beforeAll): AsyncGenerator<ReadEntry> {
  const log = await view.log();
  for await (const { payload, stamp, position: at } of entriesOf(log, after === beforeAll ? log.beforeFirst : after, log.lastConfirmed)) {
    const kept = decodeCompactedEntry(payload);
    yield { ...kept, at, entry: stamp === undefined ? kept.entry : { ...kept.entry, stamp } };
  }
}

export async function* entriesOfLog(log: ManagedLedger, after: Position, upTo: Position): AsyncGenerator<ReadEntry> {
  for await (const entry of entriesOf(log, after, upTo))
    if (!isAbortedOrTrimmed(log, entry.position)) yield { entry, at: entry.position, droppedIndexes: [], tombstoneIndexes: [] };
}

/** A cursor of another view starts over. */
export async function keyPage(work: Work, log: ManagedLedger, view: CompactedView | undefined, from: KeyCursor | undefined): Promise<KeyPage> {
  const viewEndedMs = view?.record.endedMs ?? 0;
  const own = from?.viewEndedMs === viewEndedMs ? from : undefined;
  const isInView = view !== undefined && own?.isInView !== false;
  const entries = isInView ? entriesOfView(view, own?.after) : entriesOfLog(log, own?.after ?? log.beforeFirst, lastStable(log));
  const numbering = new Numbering();
  const keys: StoredMessageKey[] = [];
  let keyBytes = 0;
  let entryBytes = 0;
  for await (const one of entries) {
    const { message } = await numbering.visit(work, one, ({ key, isTombstone, isLeadingChunk }) => {
      if (key === undefined || isLeadingChunk) return;
      keys.push([key, one.entry.stamp?.storedAtMs ?? 0, isTombstone]);
      keyBytes += 2 * key.length + 32;
    });
    entryBytes += one.entry.payload.length;
    const isFull = keyBytes >= pageLimits.keyBytes || entryBytes >= pageLimits.entryBytes;
    if (isFull && !(message && isLeadingChunk(message.metadata))) return { keys, next: { viewEndedMs, isInView, after: one.at } };
  }
  return isInView ? { keys, next: { viewEndedMs, isInView: false, after: view.upTo } } : { keys };
}

export interface StoredValue {
  readonly position: Position;
  readonly storedAtMs: number;
}

/** The values whose bytes are in some entries, including those that a batch only marks as dropped. */
export class StoredValues {
  readonly first = new Map<string, StoredValue>();
  /** The first batch that only clients can read. It may have any key. */
  unreadable: StoredValue | undefined;
  /** A value that is followed by its key's tombstone. The search ends with it. */
  deleted: StoredValue | undefined;

  static async in(work: Work, entries: AsyncIterable<CompactedEntry>): Promise<StoredValues> {
    const values = new StoredValues();
    const numbering = new Numbering();
    let keyBytes = 0;
    for await (const one of entries) {
      const value = { position: one.entry.position, storedAtMs: one.entry.stamp?.storedAtMs ?? 0 };
      const { message, isReadable } = await numbering.visit(work, { ...one, droppedIndexes: [] }, ({ key, isTombstone }) => {
        if (key === undefined) return;
        if (isTombstone) values.deleted ??= values.first.get(key) ?? values.unreadable;
        else if (!values.first.has(key)) keyBytes += values.#add(key, value);
      });
      if (message !== undefined && !isReadable) values.unreadable ??= value;
      if (keyBytes > keyBytesMax) throw new Error(`its keys take more than ${keyBytesMax} bytes of memory`);
      if (values.deleted !== undefined) break;
    }
    return values;
  }

  #add(key: string, value: StoredValue): number {
    this.first.set(key, value);
    return 2 * key.length + 64;
  }
}

/** The keys that have a value in the view, each with where and when that was stored. */
export async function liveKeys(work: Work, view: CompactedView): Promise<Map<string, StoredValue>> {
  const keys = new Map<string, StoredValue>();
  const numbering = new Numbering();
  for await (const one of entriesOfView(view))
    await numbering.visit(work, one, ({ key, isTombstone }) => {
      if (key !== undefined && !isTombstone) keys.set(key, { position: one.entry.position, storedAtMs: one.entry.stamp?.storedAtMs ?? 0 });
    });
  return keys;
}

export async function hasTombstone(work: Work, entries: AsyncIterable<CompactedEntry>): Promise<boolean> {
  const numbering = new Numbering();
  let isFound = false;
  for await (const one of entries) {
    await numbering.visit(work, one, ({ key, isTombstone }) => {
      isFound ||= key !== undefined && isTombstone;
    });
    if (isFound) break;
  }
  return isFound;
}
