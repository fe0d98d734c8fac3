/** This share of a reserve is given away in rations. */
const rationedShare = 1 / 4;
/** A ration is this share of what is left, but not less than a few blocks. */
const rationShare = 1 / 32;
const rationBytesMin = 16 * 1024;
/** A ration counts as taken by another program if less than this share of it is free after `settleMs`. */
const untakenShare = 1 / 4;
const settleMs = 1000;
/** The pause between rations is this share of the time for which they have been taken. */
const pauseShare = 1 / 4;
const pauseMsMax = 10 * 60_000;

export function rationedBytesOf(reserveBytes: number): number {
  return Math.floor(reserveBytes * rationedShare);
}

/**
 * Decides how much of a reserve to give away when a write finds no room. Pure. A program that is still filling the disk takes whatever is
 * released, so the last part goes in rations: ever more rarely while they vanish, and in growing sizes once they do not.
 */
export class ReserveRations {
  /** The latest ration, until it is known whether it was taken. */
  #unsettled: { readonly atMs: number; readonly bytes: number } | undefined;
  #takenSinceMs: number | undefined;
  #nextMs = Number.NEGATIVE_INFINITY;
  /** The size of the latest ration, if it was not taken. */
  #untakenBytes = 0;

  /** How many of the `keptBytes` stay. Entries of a flush get no ration, because they free no space. */
  bytesToKeep({ keptBytes, aimBytes, isForEntries }: { keptBytes: number; aimBytes: number; isForEntries: boolean }, nowMs: number): number {
    const rationedBytes = rationedBytesOf(aimBytes);
    if (keptBytes > rationedBytes) {
      this.#takenSinceMs = undefined;
      this.#untakenBytes = 0;
      this.#nextMs = nowMs + settleMs;
      return rationedBytes;
    }
    if (isForEntries || nowMs < this.#nextMs) return keptBytes;
    const bytes = Math.ceil(Math.max(keptBytes * rationShare, Math.min(rationBytesMin, rationedBytes / 4), 2 * this.#untakenBytes));
    this.#takenSinceMs ??= nowMs;
    this.#nextMs = nowMs + Math.min(pauseMsMax, Math.max(settleMs, (nowMs - this.#takenSinceMs) * pauseShare));
    this.#unsettled = { atMs: nowMs, bytes };
    this.#untakenBytes = 0;
    return Math.max(0, keptBytes - bytes);
  }

  /** After each look at the disk. */
  noteFree(freeBytes: number, nowMs: number): void {
    const ration = this.#unsettled;
    if (ration === undefined || nowMs < ration.atMs + settleMs) return;
    this.#unsettled = undefined;
    if (freeBytes < ration.bytes * untakenShare) return;
    this.#untakenBytes = ration.bytes;
    this.#takenSinceMs = undefined;
    this.#nextMs = nowMs;
  }
}
