import { tenantOfLog } from '../managed-ledger-api.ts';

/** Who waits for room. */
export interface RoomWaiter {
  /** There is room again. */
  roomMade(): void;
}

/** One tenant's appends in flight. */
export interface AppendShare {
  bytes: number;
}

/** When the budget is full, a tenant may still have this part of it in flight, until the total is `overdraftFactor` times the budget. */
const reservedPart = 1 / 16;
const overdraftFactor = 1.5;

/** Bytes of appends in flight, over all logs of a broker. */
export class AppendBudget {
  readonly #bytesMax: number;
  #bytes = 0;
  #settledBytes = 0;
  /** In the order of `settledBytes`. */
  readonly #watchers = new Set<{ readonly settledBytes: number; readonly task: () => void }>();
  #waiting = new Set<RoomWaiter>();
  readonly #shares = new Map<string, AppendShare>();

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

  shareOf(logName: string): AppendShare {
    const tenant = tenantOfLog(logName);
    const share = this.#shares.get(tenant) ?? { bytes: 0 };
    this.#shares.set(tenant, share);
    return share;
  }

  isFullFor(share: AppendShare): boolean {
    if (this.#bytes < this.#bytesMax) return false;
    return share.bytes >= this.#bytesMax * reservedPart || this.#bytes >= this.#bytesMax * overdraftFactor;
  }

  add(share: AppendShare, bytes: number): void {
    share.bytes += bytes;
    this.#bytes += bytes;
  }

  remove(share: AppendShare, bytes: number): void {
    const wasFull = this.isFullFor(share);
    share.bytes -= bytes;
    this.#bytes -= bytes;
    this.#settledBytes += bytes;
    if (this.#watchers.size > 0) this.#tellWatchers();
    const hasRegainedReserve = wasFull && share.bytes < this.#bytesMax * reservedPart;
    if (this.#waiting.size === 0 || (this.#bytes > this.#bytesMax * 0.75 && !hasRegainedReserve)) return;
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const waiter of waiting) waiter.roomMade();
  }

  #tellWatchers(): void {
    for (const watcher of this.#watchers) {
      if (watcher.settledBytes > this.#settledBytes) break;
      this.#watchers.delete(watcher);
      watcher.task();
    }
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
