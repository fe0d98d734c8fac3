import type { BookieId } from '@daybook/proto';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { updateKey } from '../store/update-key.ts';

/** How far one broker, bookie or store is with an erasure. */
export interface ErasurePart {
  /** Such as `bookie b1` or `offload store`. */
  readonly name: string;
  readonly state: 'running' | 'confirmed' | 'failed';
  /** Its progress, or why it has not confirmed. */
  readonly detail?: string | undefined;
}

/** Persisted as JSON. */
export interface ErasureRequest {
  /** Random, so that no report on another request counts, even after older metadata was restored. */
  readonly id: string;
  readonly startedAtMs: number;
  /** The broker that leads the first stage keeps renewing this. Afterwards, it is the time when the bookies were asked. */
  readonly updatedAtMs: number;
  /** The outcome of the first stage, in which brokers delete ledgers and objects. Bookies begin once it is there. */
  readonly parts?: readonly ErasurePart[] | undefined;
}

/** Persisted as JSON. */
export interface ErasureReport extends Omit<ErasurePart, 'name'> {
  /** Of the request. */
  readonly id: string;
}

/** A cluster has one request, and a new one replaces it. Each bookie writes only its own report. */
export class ErasureRecords {
  readonly #store: MetadataStore;

  constructor(store: MetadataStore) {
    this.#store = store;
  }

  request(): Promise<ErasureRequest | undefined> {
    return this.#read(paths.erasureRequest);
  }

  async begin(request: ErasureRequest): Promise<void> {
    await this.#store.put(paths.erasureRequest, encode(request), 'any');
  }

  /** No effect if another request has replaced it. */
  async update(request: ErasureRequest): Promise<void> {
    await updateKey(this.#store, paths.erasureRequest, (found) => {
      const stored = found && decode<ErasureRequest>(paths.erasureRequest, found.value);
      return stored?.id === request.id && stored.parts === undefined ? encode(request) : undefined;
    });
  }

  watch(listener: () => void): Watch {
    return this.#store.watch(paths.erasureRequest, listener);
  }

  reportOf(bookieId: BookieId): Promise<ErasureReport | undefined> {
    return this.#read(paths.erasureReport(bookieId));
  }

  async report(bookieId: BookieId, report: ErasureReport): Promise<void> {
    await this.#store.put(paths.erasureReport(bookieId), encode(report), 'any');
  }

  async #read<T>(path: string): Promise<T | undefined> {
    const found = await this.#store.get(path);
    return found && decode<T>(path, found.value);
  }
}

function encode(record: object): Buffer {
  return Buffer.from(JSON.stringify(record));
}

function decode<T>(path: string, value: Buffer): T {
  try {
    return JSON.parse(value.toString()) as T;
  } catch (cause) {
    throw metadataErrors.CORRUPT(path, 'it is not JSON', { cause });
  }
}
