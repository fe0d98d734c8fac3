/** Runs all waiting tasks together, so that they share one token request, one socket and one write. */
export class JointTimer {
  readonly #tasks = new Set<() => void>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueMs = Number.POSITIVE_INFINITY;

  /** The task runs with those that are due within `delayMsMax`. If there are none, it and all others run after `delayMs`. */
  add(task: () => void, delayMsMax: number, delayMs: number = delayMsMax): void {
    const nowMs = performance.now();
    this.#tasks.add(task);
    if (this.#dueMs <= nowMs + delayMsMax) return;
    clearTimeout(this.#timer);
    this.#dueMs = nowMs + delayMs;
    this.#timer = setTimeout(this.run, delayMs);
  }

  delete(task: () => void): void {
    this.#tasks.delete(task);
    if (this.#tasks.size > 0) return;
    clearTimeout(this.#timer);
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  readonly run = (): void => {
    const tasks = [...this.#tasks];
    for (const task of tasks) this.delete(task);
    for (const task of tasks) task();
  };
}
