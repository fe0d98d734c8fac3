import { Arrivals, type Rules } from './arrivals.ts';
import type { Numbered, Origin } from './origin.ts';

/** What one subscription or reader has got from each origin. */
export class Received {
  count = 0;
  readonly #name: string;
  readonly #rules: Rules;
  readonly #arrivals = new Map<string, Arrivals>();

  constructor(name: string, rules: Rules) {
    this.#name = name;
    this.#rules = rules;
  }

  add(text: string): void {
    const [origin, number] = JSON.parse(text) as Numbered;
    this.count++;
    this.#from(origin).add(number);
  }

  missing(origins: readonly Origin[]): string[] {
    return origins.flatMap(({ name, sentCount }) => this.#from(name).missing(sentCount) ?? []);
  }

  problems(origins: readonly Origin[]): string[] {
    return [...this.missing(origins), ...[...this.#arrivals.values()].flatMap(({ problems }) => problems.slice(0, 10))];
  }

  #from(origin: string): Arrivals {
    const arrivals = this.#arrivals.get(origin) ?? new Arrivals(`${this.#name}, from ${origin}`, this.#rules);
    this.#arrivals.set(origin, arrivals);
    return arrivals;
  }
}
