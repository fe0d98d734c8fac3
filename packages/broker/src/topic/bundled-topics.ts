interface InBundle {
  /** Undefined while a topic that is being opened does not know it yet. */
  bundle: string | undefined;
}

/** Topics by full name, with a count per bundle. */
export class BundledTopics<Entry extends InBundle> extends Map<string, Entry> {
  readonly #counts = new Map<string | undefined, number>();

  override set(full: string, entry: Entry): this {
    this.#count(this.get(full), -1);
    this.#count(entry, 1);
    return super.set(full, entry);
  }

  override delete(full: string): boolean {
    this.#count(this.get(full), -1);
    return super.delete(full);
  }

  assign(full: string, entry: Entry, bundle: string): void {
    this.#count(this.get(full), -1);
    entry.bundle = bundle;
    this.#count(this.get(full), 1);
  }

  /** Whether another topic is in the bundle, or may turn out to be. */
  isNeeded(bundle: string, except: string): boolean {
    const own = this.get(except);
    const ownCount = own !== undefined && (own.bundle ?? bundle) === bundle ? 1 : 0;
    return (this.#counts.get(bundle) ?? 0) + (this.#counts.get(undefined) ?? 0) > ownCount;
  }

  #count(entry: Entry | undefined, change: number): void {
    if (entry === undefined) return;
    const count = (this.#counts.get(entry.bundle) ?? 0) + change;
    if (count === 0) this.#counts.delete(entry.bundle);
    else this.#counts.set(entry.bundle, count);
  }
}
