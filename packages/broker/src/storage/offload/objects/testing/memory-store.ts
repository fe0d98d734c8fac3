import { type ByteRange, type Chunks, checkKey, type ListedObject, type ObjectStore, objectErrors, type UnfinishedUpload } from '../object-store.ts';

/** A `put` is `begin`, one `part` per chunk, then `complete`. A `probe` is a `get` of one byte. */
export type ObjectOperation = 'begin' | 'part' | 'complete' | 'get' | 'probe' | 'list' | 'delete' | 'abort';
/** `refused`: fails without effect. `unanswered`: takes effect, then fails. */
export type ObjectFault = 'refused' | 'unanswered' | undefined;

const emptyContents = () => ({ objects: new Map<string, Buffer>(), uploads: new Map<string, string>() });
type Contents = ReturnType<typeof emptyContents>;

/** An object store for tests and the simulator. Tests damage `objects` directly. */
export class MemoryObjectStore implements ObjectStore {
  location = 'memory';
  isFolder: boolean;
  /** Runs before each operation, and may delay it or make it fail. */
  fault: (operation: ObjectOperation, key: string, stop?: AbortSignal) => Promise<ObjectFault> | ObjectFault = () => undefined;
  readonly #shared: { nextId: number; real: Contents; bare?: Contents | undefined };

  /** With `shared`, another client of the same bucket, with faults of its own. */
  constructor(shared?: MemoryObjectStore) {
    this.isFolder = shared?.isFolder ?? false;
    this.#shared = shared === undefined ? { nextId: 0, real: emptyContents() } : shared.#shared;
  }

  get objects(): Map<string, Buffer> {
    return (this.#shared.bare ?? this.#shared.real).objects;
  }

  /** The key of each unfinished upload, by id. */
  get uploads(): Map<string, string> {
    return (this.#shared.bare ?? this.#shared.real).uploads;
  }

  /** While true, all clients see an empty store in place of this one. What they write there is lost afterwards. */
  set isSwapped(isSwapped: boolean) {
    this.#shared.bare = isSwapped ? emptyContents() : undefined;
  }

  async put(key: string, chunks: Chunks, stop?: AbortSignal): Promise<void> {
    checkKey(key);
    const id = String(this.#shared.nextId++);
    const parts: Buffer[] = [];
    await this.#run('begin', key, stop, () => this.uploads.set(id, key));
    try {
      for await (const chunk of chunks) await this.#run('part', key, stop, () => parts.push(Buffer.from(chunk)));
      await this.#run('complete', key, stop, () => {
        if (!this.uploads.delete(id)) throw objectErrors.STORE_FAILED(`write ${key}`, 'the upload was aborted');
        this.objects.set(key, Buffer.concat(parts));
      });
    } catch (error) {
      await this.abortUpload({ key, id }).catch(() => undefined);
      throw error;
    }
  }

  async get(key: string, range?: ByteRange, stop?: AbortSignal): Promise<Buffer> {
    checkKey(key);
    const object = await this.#run(range?.bytes === 1 ? 'probe' : 'get', key, stop, () => this.objects.get(key));
    if (object === undefined) throw objectErrors.NOT_FOUND(key);
    return Buffer.from(range === undefined ? object : object.subarray(range.offset, range.offset + range.bytes));
  }

  async *list(prefix: string, stop?: AbortSignal): AsyncGenerator<ListedObject> {
    for (const [key, { length }] of await this.#run('list', prefix, stop, () => [...this.objects]))
      if (key.startsWith(prefix)) yield { key, bytes: length };
  }

  async delete(key: string, stop?: AbortSignal): Promise<void> {
    checkKey(key);
    await this.#run('delete', key, stop, () => this.objects.delete(key));
  }

  async *unfinishedUploads(prefix: string, stop?: AbortSignal): AsyncGenerator<UnfinishedUpload> {
    for (const [id, key] of await this.#run('list', prefix, stop, () => [...this.uploads])) if (key.startsWith(prefix)) yield { key, id };
  }

  async abortUpload({ key, id }: UnfinishedUpload, stop?: AbortSignal): Promise<void> {
    await this.#run('abort', key, stop, () => this.uploads.delete(id));
  }

  close(): void {}

  async #run<T>(operation: ObjectOperation, key: string, stop: AbortSignal | undefined, effect: () => T): Promise<T> {
    const fault = stop?.aborted ? 'cancelled' : await this.fault(operation, key, stop);
    if (fault === undefined) return effect();
    if (fault === 'unanswered') effect();
    throw objectErrors.STORE_FAILED(`${operation} ${key}`, fault);
  }
}
