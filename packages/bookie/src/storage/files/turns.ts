/** Lets tasks that must not overlap run one after another, in the order they came. */
export class Turns {
  #last: Promise<void> = Promise.resolve();
  #waitersCount = 0;

  /** Whether a task is queued and has not started. */
  get hasWaiters(): boolean {
    return this.#waitersCount > 0;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    const before = this.#last;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    this.#last = ended;
    this.#waitersCount++;
    await before;
    this.#waitersCount--;
    try {
      return await task();
    } finally {
      end();
    }
  }
}
