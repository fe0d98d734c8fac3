/**
 * Bounds the paths of a session's ephemeral keys of one kind. ZooKeeper lists all of them in the transaction that ends the session,
 * and no server can read that transaction again if it exceeds about 1 MiB (ZOOKEEPER-4306).
 */
export class EphemeralBudget {
  readonly #bytesMax: number;
  readonly #paths = new Set<string>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The path that was admitted first. */
  get oldest(): string | undefined {
    return this.#paths.values().next().value;
  }

  /** Whether the key may be ephemeral. If so, it counts until it is released. */
  admit(path: string): boolean {
    if (this.#paths.has(path)) return true;
    if (this.#bytes + path.length > this.#bytesMax) return false;
    this.#paths.add(path);
    this.#bytes += path.length;
    return true;
  }

  release(path: string): void {
    if (this.#paths.delete(path)) this.#bytes -= path.length;
  }

  /** Call when the session has ended. */
  clear(): void {
    this.#paths.clear();
    this.#bytes = 0;
  }
}
