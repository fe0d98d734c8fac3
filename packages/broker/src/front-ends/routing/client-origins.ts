import type { TopicName } from '@daybook/proto';
import { originKey } from './topic-origin.js';

/** The origins that a client has presented or been told on one connection. See `topic-origin.ts`. */
export class ClientOrigins {
  readonly #byKey = new Map<string, string>();
  /** The name hashes of the presented origins. */
  readonly #names = new Set<string>();
  readonly #counts = { told: 0, confirmed: 0, changed: 0 };

  constructor(presented: readonly string[]) {
    for (const origin of presented) {
      this.#byKey.set(keyIn(origin), origin);
      this.#names.add(nameIn(origin));
    }
  }

  /** Empty if the client has none for this topic. */
  of(topic: TopicName): string {
    return this.#byKey.get(originKey(topic)) ?? '';
  }

  /** Whether the client has consumed this topic before, but not this partition of it. */
  isNewPartition(topic: TopicName): boolean {
    const key = originKey(topic);
    return this.#names.has(nameIn(key)) && !this.#byKey.has(key);
  }

  forget(topic: TopicName): void {
    this.#byKey.delete(originKey(topic));
  }

  told(origin: string, isChanged: boolean): void {
    this.#counts.told++;
    if (isChanged) this.#counts.changed++;
    else if (this.#byKey.has(keyIn(origin))) this.#counts.confirmed++;
    this.#byKey.set(keyIn(origin), origin);
  }

  /**
   * Whether the client's message ids are foreign, once all `topicsCount` topics are attached. One confirmed origin
   * vouches for topics that are gone, because a cluster never reuses a ledger id.
   */
  isReset(topicsCount: number): boolean {
    const { told, confirmed, changed } = this.#counts;
    return changed > 0 || (this.#names.size > 0 && confirmed === 0 && told >= topicsCount);
  }
}

function keyIn(origin: string): string {
  return origin.slice(0, origin.indexOf('~'));
}

function nameIn(originOrKey: string): string {
  return originOrKey.slice(0, originOrKey.indexOf('.'));
}
