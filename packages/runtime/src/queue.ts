const compactionSlotsMin = 64;

/** A FIFO queue. Use it where an array could exceed about 16,000 items: from there on, V8 moves all of them on every `shift`. */
export class Queue<T> {
  #items: (T | undefined)[];
  #head = 0;

  /** Takes ownership of `items`. */
  constructor(items: T[] = []) {
    this.#items = items;
  }

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): T | undefined {
    return this.#items[this.#head];
  }

  get last(): T | undefined {
    return this.#items.at(-1);
  }

  /** Counts from the front. Undefined outside the queue. */
  get(index: number): T | undefined {
    return index < 0 ? undefined : this.#items[this.#head + index];
  }

  push(item: T): void {
    // Pushing to an empty array would reserve 17 slots.
    if (this.#items.length === 0) this.#items = [item];
    else this.#items.push(item);
  }

  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.first;
    this.#items[this.#head++] = undefined;
    if (this.length === 0 || (this.#head >= compactionSlotsMin && this.#head >= this.length)) {
      this.#items = this.toArray();
      this.#head = 0;
    }
    return item;
  }

  toArray(): T[] {
    return this.#items.slice(this.#head) as T[];
  }

  /** Empties the queue. */
  takeAll(): T[] {
    const items = this.toArray();
    this.#items = [];
    this.#head = 0;
    return items;
  }
}
