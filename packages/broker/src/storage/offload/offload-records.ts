import { deleteKey, type MetadataStore, metadataErrors, paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { WrittenObject } from './objects/entry-object.ts';

const states = ['uploading', 'copied', 'releasing', 'moved', 'abandoned'] as const;
const readsAtOnceMax = 32;

/**
 * One attempt to offload a ledger. It exists before its object and is removed after it. Persisted as JSON.
 *
 *   uploading -> copied (verified) -> releasing (the bookie copy may be gone) -> moved
 *   uploading, copied -> abandoned (the object may be gone)
 *
 * Each step is a compare-and-set, so two brokers can never delete one copy each.
 */
export interface OffloadRecord {
  /** `LEDGER-UUID`, which also names the object. */
  readonly id: string;
  readonly state: (typeof states)[number];
  /** When it was begun, copied or abandoned. */
  readonly atMs: number;
  /** Absent while uploading and once abandoned. */
  readonly object?: WrittenObject;
}

export type CompleteRecord = OffloadRecord & { readonly object: WrittenObject };

export const ledgerOf = (id: string): LedgerId => Number.parseInt(id, 10) as LedgerId;
export const objectKeyOf = (id: string): string => `ledgers/${id}`;

/** The offload records of one log, as last read or written by this broker. */
export class OffloadRecords {
  readonly #store: MetadataStore;
  readonly #log: string;
  readonly #known = new Map<string, { record: OffloadRecord; version: number | 'absent' }>();
  readonly #complete = new Map<LedgerId, CompleteRecord>();
  /** Those whose last write conflicted or has an unknown outcome. */
  readonly #stale = new Set<string>();

  constructor(store: MetadataStore, log: string) {
    this.#store = store;
    this.#log = log;
  }

  all(): OffloadRecord[] {
    return Array.from(this.#known.values(), ({ record }) => record);
  }

  get(id: string): OffloadRecord | undefined {
    return this.#known.get(id)?.record;
  }

  completeOf(ledgerId: LedgerId): CompleteRecord | undefined {
    return this.#complete.get(ledgerId);
  }

  load(ids: readonly string[]): Promise<void> {
    return forEachOf(ids, readsAtOnceMax, async (id) => {
      const path = paths.offloadRecord(this.#log, id);
      const found = await this.#store.get(path);
      if (found !== undefined) this.#set({ ...decode(path, found.value), id }, found.version);
      // Another broker removed the record, but an upload from here may have finished since: it needs discarding again.
      else if (this.#known.has(id)) this.#set({ id, state: 'uploading', atMs: 0 }, 'absent');
      this.#stale.delete(id);
    });
  }

  /** Rereads the records whose last write failed. */
  async refresh(): Promise<void> {
    if (this.#stale.size > 0) await this.load([...this.#stale]);
  }

  /** Compare-and-set. After a failure, call {@link refresh} before deciding again. */
  async write(record: OffloadRecord): Promise<void> {
    const { id, ...stored } = record;
    this.#stale.add(id);
    const value = Buffer.from(JSON.stringify(stored));
    const { version } = await this.#store.put(paths.offloadRecord(this.#log, id), value, this.#known.get(id)?.version ?? 'absent');
    this.#stale.delete(id);
    this.#set(record, version);
  }

  async remove(id: string): Promise<void> {
    await deleteKey(this.#store, paths.offloadRecord(this.#log, id));
    this.#forget(id);
  }

  #set(record: OffloadRecord, version: number | 'absent'): void {
    this.#forget(record.id);
    this.#known.set(record.id, { record, version });
    if (record.object !== undefined) this.#complete.set(ledgerOf(record.id), record as CompleteRecord);
  }

  #forget(id: string): void {
    this.#known.delete(id);
    if (this.#complete.get(ledgerOf(id))?.id === id) this.#complete.delete(ledgerOf(id));
  }
}

function decode(path: string, value: Buffer): OffloadRecord {
  try {
    const record = JSON.parse(value.toString('utf8')) as OffloadRecord;
    const needsObject = record.state !== 'uploading' && record.state !== 'abandoned';
    if (states.includes(record.state) && needsObject === (record.object !== undefined)) return record;
  } catch (cause) {
    throw metadataErrors.CORRUPT(path, 'it is not a JSON object', { cause });
  }
  throw metadataErrors.CORRUPT(path, 'it is not an offload record of this version');
}
