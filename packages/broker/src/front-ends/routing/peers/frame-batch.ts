const itemsMax = 1000;
const bytesMax = 256 * 1024;

/** Collects items for one frame, until the frame is full or the current callback returns. */
export class FrameBatch<T> {
  readonly #send: (items: readonly T[]) => void;
  #items: T[] = [];
  #bytes = 0;

  constructor(send: (items: readonly T[]) => void) {
    this.#send = send;
  }

  add(item: T, bytes = 0): void {
    if (this.#items.push(item) === 1) void Promise.resolve().then(this.flush);
    this.#bytes += bytes;
    if (this.#items.length >= itemsMax || this.#bytes >= bytesMax) this.flush();
  }

  readonly flush = (): void => {
    const items = this.#items;
    if (items.length === 0) return;
    this.#items = [];
    this.#bytes = 0;
    this.#send(items);
  };
}
