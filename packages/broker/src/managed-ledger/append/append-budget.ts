/** Who waits for room. */
export interface RoomWaiter {
  /** There is room again. */
  roomMade(): void;
}

/** Bytes of unanswered appends over all logs of a broker. */
export class AppendBudget {
  readonly #bytesMax: number;
  #bytes = 0;
  #settledBytes = 0;
  /** In the order of `settledBytes`. */
  readonly #watchers = new Set<{ readonly settledBytes: number; readonly task: () => void }>();
  #waiting = new Set<RoomWaiter>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Cumulative bytes appended, including those in flight. */
  get totalBytes(): number {
    return this.#settledBytes + this.#bytes;
  }

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  remove(bytes: number): void {
    this.#bytes -= bytes;
    this.#settledBytes += bytes;
    for (const watcher of this.#watchers) {
      if (watcher.settledBytes > this.#settledBytes) break;
      this.#watchers.delete(watcher);
      watcher.task();
    }
    if (this.#waiting.size === 0 || this.#bytes > this.#bytesMax * 0.75) return;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.roomMade();
  }

  /** Calls `task` once as many bytes as are now in flight have been confirmed or have failed. */
  onSettled(task: () => void): { stop(): void } {
    const watcher = { settledBytes: this.totalBytes, task };
    this.#watchers.add(watcher);
    return { stop: () => void this.#watchers.delete(watcher) };
  }

  /** Tells `waiter` once there is room again. */
  onRoom(waiter: RoomWaiter): void {
    this.#waiting.add(waiter);
  }

  forget(waiter: RoomWaiter): void {
    this.#waiting.delete(waiter);
  }
}
