import type { TopicName } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import { originKey } from './topic-origin.js';

/** The origins that a client has presented or been told on one connection. See `topic-origin.ts`. */
export class ClientOrigins {
  /** Most clients have one topic, which needs no map. */
  #last = '';
  readonly #earlier = new LazyMap<string, string>();
  /** The name hashes of the presented origins: one, or a set. */
  readonly #names: ReadonlySet<string> | string | undefined;
  #toldCount = 0;
  #confirmedCount = 0;
  #changedCount = 0;

  constructor(presented: readonly string[]) {
    for (const origin of presented) this.#set(origin);
    this.#names = presented.length > 1 ? new Set(presented.map(nameIn)) : presented.map(nameIn)[0];
  }

  /** Empty if the client has none for this topic. */
  of(topic: TopicName): string {
    return this.#get(originKey(topic));
  }

  /** Whether the client has consumed this topic before, but not this partition of it. */
  isNewPartition(topic: TopicName): boolean {
    const [names, key] = [this.#names, originKey(topic)];
    return this.#get(key) === '' && (typeof names === 'object' ? names.has(nameIn(key)) : names === nameIn(key));
  }

  forget(topic: TopicName): void {
    const key = originKey(topic);
    if (keyIn(this.#last) === key) this.#last = '';
    this.#earlier.delete(key);
  }

  told(origin: string, isChanged: boolean): void {
    this.#toldCount++;
    if (isChanged) this.#changedCount++;
    else if (this.#get(keyIn(origin)) !== '') this.#confirmedCount++;
    this.#set(origin);
  }

  /**
   * Whether the client's message ids are foreign, once all `topicsCount` topics are attached. One confirmed origin
   * vouches for topics that are gone, because a cluster never reuses a ledger id.
   */
  isReset(topicsCount: number): boolean {
    return this.#changedCount > 0 || (this.#names !== undefined && this.#confirmedCount === 0 && this.#toldCount >= topicsCount);
  }

  #get(key: string): string {
    return keyIn(this.#last) === key ? this.#last : (this.#earlier.get(key) ?? '');
  }

  #set(origin: string): void {
    const lastKey = keyIn(this.#last);
    if (lastKey !== '' && lastKey !== keyIn(origin)) this.#earlier.set(lastKey, this.#last);
    this.#last = origin;
  }
}

function keyIn(origin: string): string {
  return origin.slice(0, origin.indexOf('~'));
}

function nameIn(originOrKey: string): string {
  return originOrKey.slice(0, originOrKey.indexOf('.'));
}
