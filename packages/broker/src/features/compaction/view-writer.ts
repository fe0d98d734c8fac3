import type { Position } from '@daybook/proto';
import type { ManagedAppendListener, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { type CompactedEntry, encodeCompactedEntry } from '../subscriptions/reading/compacted-entry.ts';

/** Appends entries to the log of a new view. After one failure, every call rejects. */
export class ViewWriter implements ManagedAppendListener {
  count = 0;
  /** The topic's position of the last entry. */
  last: Position | undefined;
  readonly #log: ManagedLedger;
  #storedCount = 0;
  #failure: Error | undefined;
  #onProgress: (() => void) | undefined;

  constructor(log: ManagedLedger) {
    this.#log = log;
    log.listen(this);
  }

  get bytes(): number {
    return this.#log.totalBytes;
  }

  async add(compacted: CompactedEntry, publishTimeMs: number): Promise<void> {
    if (this.#log.isFull) await this.#wait((resolve) => this.#log.onDrain(resolve));
    if (this.#failure !== undefined) throw this.#failure;
    this.#log.append(encodeCompactedEntry(compacted), { messagesCount: 1, publishTimeMs, storedAtMs: compacted.entry.stamp?.storedAtMs });
    this.count++;
    this.last = compacted.entry.position;
  }

  /** Resolves when all entries are stored. */
  async flush(): Promise<void> {
    while (this.#failure === undefined && this.#storedCount < this.count) await this.#wait();
    if (this.#failure !== undefined) throw this.#failure;
  }

  close(): Promise<void> {
    return this.#log.close();
  }

  appended(_ledgerId: unknown, _first: unknown, count: number): void {
    this.#storedCount += count;
    if (this.#storedCount === this.count) this.#onProgress?.();
  }

  failed(_count: number, error: Error): void {
    this.fenced(error);
  }

  fenced(error: Error): void {
    this.#failure ??= error;
    this.#onProgress?.();
  }

  #wait(alsoWhen?: (resolve: () => void) => void): Promise<void> | undefined {
    if (this.#failure !== undefined) return undefined;
    return new Promise((resolve) => {
      this.#onProgress = resolve;
      alsoWhen?.(resolve);
    });
  }
}
