import type { Expected, MetadataStore, PutOptions, PutResult, SessionState, Versioned, Watch, WriteOptions } from '@daybook/metadata';

/** A process's way to the metadata, which ends with the process: whatever it asks for afterwards does not happen and is never answered. */
export class MortalStore implements MetadataStore {
  readonly #store: MetadataStore;
  readonly #onDeath: () => void;
  writesCount = 0;
  /** It dies instead of the write with this number. */
  diesAtWrite: number | undefined;
  isDead = false;
  /** Delays the results of reads, and watch notifications, so that both are stale when they arrive. */
  lag: (() => Promise<void>) | undefined;
  /** Runs when a request has taken effect, and holds back its response. */
  afterRequest: (() => Promise<void> | undefined) | undefined;

  constructor(store: MetadataStore, onDeath: () => void) {
    this.#store = store;
    this.#onDeath = onDeath;
  }

  get session(): SessionState {
    return this.#store.session;
  }

  get sessionTimeoutMs(): number {
    return this.#store.sessionTimeoutMs;
  }

  die(): void {
    if (this.isDead) return;
    this.isDead = true;
    this.#onDeath();
  }

  get(path: string): Promise<Versioned | undefined> {
    return this.#perform(() => this.#late(this.#store.get(path)));
  }

  children(path: string): Promise<string[]> {
    return this.#perform(() => this.#late(this.#store.children(path)));
  }

  put(path: string, value: Uint8Array, expected: Expected, options?: PutOptions): Promise<PutResult> {
    this.#step();
    return this.#perform(() => this.#store.put(path, value, expected, options));
  }

  delete(path: string, expected: number | 'any', options?: WriteOptions): Promise<void> {
    this.#step();
    return this.#perform(() => this.#store.delete(path, expected, options));
  }

  watch(path: string, listener: () => void): Watch {
    let isStopped = false;
    const notify = (): void => {
      if (!this.isDead && !isStopped) listener();
    };
    const watch = this.#store.watch(path, () => (this.lag === undefined ? notify() : void this.lag().then(notify)));
    const stop = (): void => {
      isStopped = true;
      watch.stop();
    };
    return { stop };
  }

  #late<T>(read: Promise<T>): Promise<T> {
    // biome-ignore lint/nursery/noMisusedPromises: `finally` waits for the promise that its callback returns.
    return this.lag === undefined ? read : read.finally(this.lag);
  }

  onSession(listener: (state: SessionState) => void): Watch {
    return this.#store.onSession((state) => {
      if (!this.isDead) listener(state);
    });
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #step(): void {
    this.writesCount++;
    if (this.writesCount === this.diesAtWrite) this.die();
  }

  async #perform<T>(operation: () => Promise<T>): Promise<T> {
    const never = new Promise<never>(() => undefined);
    if (this.isDead) return never;
    // biome-ignore lint/nursery/noMisusedPromises: `finally` waits for the promise that its callback returns.
    const result = await (this.afterRequest === undefined ? operation() : operation().finally(this.afterRequest));
    return this.isDead ? never : result;
  }
}
