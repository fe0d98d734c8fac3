interface InBundle {
  /** Undefined while a topic that is being opened does not know it yet. */
  bundle: string | undefined;
}

/** Topics by full name, with a count per bundle and an index by tenant. */
export class BundledTopics<Entry extends InBundle> extends Map<string, Entry> {
  readonly #counts = new Map<string | undefined, number>();
  readonly #byTenant = new Map<string, Map<string, Entry>>();

  override set(full: string, entry: Entry): this {
    this.#count(this.get(full), -1);
    this.#count(entry, 1);
    const tenant = tenantIn(full);
    this.#byTenant.set(tenant, (this.#byTenant.get(tenant) ?? new Map()).set(full, entry));
    return super.set(full, entry);
  }

  override delete(full: string): boolean {
    this.#count(this.get(full), -1);
    const ofTenant = this.#byTenant.get(tenantIn(full));
    if (ofTenant?.delete(full) && ofTenant.size === 0) this.#byTenant.delete(tenantIn(full));
    return super.delete(full);
  }

  ofTenant(tenant: string): Iterable<Entry> {
    return this.#byTenant.get(tenant)?.values() ?? [];
  }

  assign(full: string, entry: Entry, bundle: string): void {
    this.#count(this.get(full), -1);
    entry.bundle = bundle;
    this.#count(this.get(full), 1);
  }

  /** For a topic that has finished closing. Of several that finish in one turn, the last then finds the bundle unused. */
  leaveBundle(full: string): void {
    const entry = this.get(full);
    if (entry !== undefined) this.assign(full, entry, '');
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

function tenantIn(full: string): string {
  return full.split('/', 3)[2] ?? '';
}
