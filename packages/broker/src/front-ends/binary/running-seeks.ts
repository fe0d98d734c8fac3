/**
 * The seeks in progress on one connection, by the name that the partitions of a consumer share.
 *
 * Java's client discards what one partition delivers while another is still seeking, and does not ask for it again.
 * A partition that resubscribes after its own seek therefore waits for the others.
 */
export class RunningSeeks {
  readonly #running = new Map<string, Promise<unknown>>();

  add(name: string, seek: Promise<void>): Promise<void> {
    const all: Promise<unknown> = Promise.allSettled([this.#running.get(name), seek]).then(
      () => this.#running.get(name) === all && this.#running.delete(name),
    );
    this.#running.set(name, all);
    return seek;
  }

  /** Resolves once no seek of this name is running, whether they succeeded or failed. */
  async settled(name: string): Promise<void> {
    while (this.#running.has(name)) await this.#running.get(name);
  }
}
