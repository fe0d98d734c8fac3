const compactionSlotsMin = 64;

/**
 * A FIFO queue. Use it where an array could exceed about 16,000 items, because V8 then moves all of them on every `shift`.
 * It also suits queues that mostly hold one item, which needs no array.
 */
export class Queue<T> {
  #length: number;
  #first: T | undefined;
  /** The other items, from `#head` on. */
  #rest: (T | undefined)[] | undefined;
  #head = 0;

  constructor(items: readonly T[] = []) {
    this.#length = items.length;
    this.#first = items[0];
    this.#rest = items.length > 1 ? items.slice(1) : undefined;
  }

  get length(): number {
    return this.#length;
  }

  get first(): T | undefined {
    return this.#first;
  }

  get last(): T | undefined {
    return this.#rest === undefined ? this.#first : this.#rest.at(-1);
  }

  /** Counts from the front. Undefined outside the queue. */
  get(index: number): T | undefined {
    if (index < 0 || index >= this.#length) return undefined;
    return index === 0 ? this.#first : this.#rest?.[this.#head + index - 1];
  }

  push(item: T): void {
    if (this.#length++ === 0) this.#first = item;
    // Pushing to an empty array would reserve 17 slots.
    else if (this.#rest === undefined) this.#rest = [item];
    else this.#rest.push(item);
  }

  shift(): T | undefined {
    const item = this.#first;
    const rest = this.#rest;
    if (rest === undefined) {
      this.#clear();
      return item;
    }
    this.#first = rest[this.#head];
    rest[this.#head++] = undefined;
    if (--this.#length === 1 || (this.#head >= compactionSlotsMin && this.#head >= this.#length)) {
      this.#rest = this.#length === 1 ? undefined : rest.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Takes the newest item back. */
  pop(): T | undefined {
    const rest = this.#rest;
    if (rest === undefined) return this.shift();
    if (--this.#length === 1) {
      this.#rest = undefined;
      this.#head = 0;
    }
    return rest.pop();
  }

  toArray(): T[] {
    if (this.#length === 0) return [];
    return (this.#rest === undefined ? [this.#first] : [this.#first].concat(this.#rest.slice(this.#head))) as T[];
  }

  /** Empties the queue. */
  takeAll(): T[] {
    const items = this.toArray();
    this.#clear();
    return items;
  }

  #clear(): void {
    this.#length = 0;
    this.#first = undefined;
    this.#rest = undefined;
    this.#head = 0;
  }
}
