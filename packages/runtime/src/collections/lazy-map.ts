const empty: ReadonlyMap<never, never> = new Map<never, never>();

/** A map that is allocated at its first entry. An empty `Map` takes 184 bytes, and an idle topic would have a dozen. */
export class LazyMap<K, V> {
  #map: Map<K, V> | undefined;

  get size(): number {
    return this.#map?.size ?? 0;
  }

  get(key: K): V | undefined {
    return this.#map?.get(key);
  }

  has(key: K): boolean {
    return this.#map?.has(key) === true;
  }

  set(key: K, value: V): void {
    this.#map ??= new Map();
    this.#map.set(key, value);
  }

  delete(key: K): void {
    this.#map?.delete(key);
  }

  clear(): void {
    this.#map?.clear();
  }

  keys(): Iterable<K> {
    return this.#map?.keys() ?? [];
  }

  values(): Iterable<V> {
    return (this.#map ?? empty).values();
  }

  [Symbol.iterator](): Iterator<[K, V]> {
    return (this.#map ?? empty).entries();
  }
}
