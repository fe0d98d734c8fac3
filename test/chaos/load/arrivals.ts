/** Numbered messages take the keys in turn. */
export const keysCount = 7;

export interface Rules {
  /** No number may come before an earlier one of its key. */
  readonly isOrdered: boolean;
  readonly isOnce: boolean;
}

/** What has come of a topic whose numbers take the keys in turn. Only numbers that came too early are remembered, so that memory shows what the client keeps. */
export class Arrivals {
  readonly problems: string[] = [];
  /** Of each key: all before it have come. */
  readonly #next = Array.from({ length: keysCount }, (_, key) => key);
  readonly #early = new Set<number>();
  readonly #name: string;
  readonly #rules: Rules;

  constructor(name: string, rules: Rules) {
    this.#name = name;
    this.#rules = rules;
  }

  add(number: number): void {
    const key = number % keysCount;
    let next = this.#next[key] as number;
    if (number < next || this.#early.has(number)) {
      if (this.#rules.isOnce) this.problems.push(`${this.#name}: ${number} is there twice`);
      return;
    }
    // The first one says it all.
    if (this.#rules.isOrdered && number > next && this.#early.size === 0) this.problems.push(`${this.#name}: ${number} came, and not yet ${next}`);
    this.#early.add(number);
    while (this.#early.delete(next)) next += keysCount;
    this.#next[key] = next;
  }

  /** Undefined when all came that were sent. */
  missing(sentCount: number): string | undefined {
    const next = Math.min(...this.#next);
    return next < sentCount ? `${this.#name}: ${next} of ${sentCount} did not come` : undefined;
  }
}
