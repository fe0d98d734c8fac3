/** Runs the tasks of each key one after another, in the order of their arrival. */
export class OneAtATime {
  readonly #last = new Map<string, Promise<unknown>>();

  run<T>(key: string, task: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(task);
    const ended = (): void => void (this.#last.get(key) === last && this.#last.delete(key));
    const last: Promise<void> = result.then(ended, ended);
    this.#last.set(key, last);
    return result;
  }
}
