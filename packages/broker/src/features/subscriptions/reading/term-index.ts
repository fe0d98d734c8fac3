import type { Field, Subject, Term } from '../../../common/filters/message-filter.ts';

/** Finds the items whose terms a message has, without visiting the others. */
export class TermIndex<T> {
  readonly #byField = new Map<Field, Map<string, Set<T>>>();

  get isEmpty(): boolean {
    return this.#byField.size === 0;
  }

  add(item: T, terms: readonly Term[]): void {
    for (const [field, value] of terms) {
      const byValue = this.#byField.get(field) ?? new Map<string, Set<T>>();
      this.#byField.set(field, byValue.set(value, (byValue.get(value) ?? new Set<T>()).add(item)));
    }
  }

  delete(item: T, terms: readonly Term[]): void {
    for (const [field, value] of terms) {
      const byValue = this.#byField.get(field);
      const items = byValue?.get(value);
      if (items?.delete(item) && items.size === 0) byValue?.delete(value);
      if (byValue?.size === 0) this.#byField.delete(field);
    }
  }

  /** Adds the sets of items that may want the message. */
  collect(subject: Subject, found: Set<ReadonlySet<T>>): void {
    for (const [field, value] of subject.terms()) {
      const items = this.#byField.get(field)?.get(value);
      if (items !== undefined) found.add(items);
    }
  }
}
