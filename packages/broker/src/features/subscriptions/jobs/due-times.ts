import { LazyMap, partitionPoint } from '@daybook/runtime/internal';

/** Times are rounded up to this, so that nothing is early and one timer call serves everything that is due together. */
const tickMs = 20;

export function roundedUp(timeMs: number): number {
  return Math.ceil(timeMs / tickMs) * tickMs;
}

/** Items in the order of their times. An item's time must not change while it is here. */
export class DueTimes<Item> {
  readonly #byTime: LazyMap<number, Set<Item>> = new LazyMap();
  /** Its keys, ascending. */
  readonly #timesMs: number[] = [];

  get nextMs(): number | undefined {
    return this.#timesMs[0];
  }

  add(item: Item, dueMs: number): void {
    const timeMs = roundedUp(dueMs);
    if (this.#byTime.get(timeMs)?.add(item)) return;
    this.#byTime.set(timeMs, new Set([item]));
    this.#timesMs.splice(this.#placeOf(timeMs), 0, timeMs);
  }

  delete(item: Item, dueMs: number): void {
    const timeMs = roundedUp(dueMs);
    const items = this.#byTime.get(timeMs);
    if (!items?.delete(item) || items.size > 0) return;
    this.#byTime.delete(timeMs);
    this.#timesMs.splice(this.#placeOf(timeMs), 1);
  }

  /** Removes and returns the items whose time has come. */
  take(nowMs: number): Item[] {
    const count = partitionPoint(0, this.#timesMs.length, (index) => (this.#timesMs[index] as number) <= nowMs);
    const timesMs = this.#timesMs.splice(0, count);
    const items = timesMs.flatMap((timeMs) => [...(this.#byTime.get(timeMs) ?? [])]);
    for (const timeMs of timesMs) this.#byTime.delete(timeMs);
    return items;
  }

  #placeOf(timeMs: number): number {
    return partitionPoint(0, this.#timesMs.length, (index) => (this.#timesMs[index] as number) < timeMs);
  }
}
