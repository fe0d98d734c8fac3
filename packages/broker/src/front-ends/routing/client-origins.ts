import type { TopicName } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import { identityIn, originKey } from './topic-origin.ts';

/** The origins that a client has presented or been told on one connection. See `topic-origin.ts`. */
export class ClientOrigins {
  /** Most clients have one topic, which needs no map. */
  #last = '';
  readonly #earlier = new LazyMap<string, string>();
  /** The topics of the presented origins: see {@link topicIn}. */
  readonly #topics: readonly string[];
  /** The origin of a client that has presented only one, as an event stream does. */
  readonly #voucher: string | undefined;
  #toldCount = 0;
  #isConfirmed = false;
  #isChanged = false;

  constructor(presented: readonly string[]) {
    for (const origin of presented) this.#set(origin);
    this.#voucher = presented.length === 1 ? presented[0] : undefined;
    this.#topics = presented.length > 1 ? [...new Set(presented.map(topicIn))] : presented.map(topicIn);
  }

  /** Empty if the client has none for this topic. */
  of(topic: TopicName): string {
    return this.#get(originKey(topic));
  }

  /** Whether the client has consumed this topic before, but not this partition of it. */
  isNewPartition(topic: TopicName): boolean {
    const key = originKey(topic);
    return this.#get(key) === '' && this.#topics.some((one) => one.startsWith(nameIn(key)));
  }

  voucherFor(topic: TopicName): string | undefined {
    return this.#voucher !== undefined && this.isNewPartition(topic) ? this.#voucher : undefined;
  }

  forget(topic: TopicName): void {
    const key = originKey(topic);
    if (keyIn(this.#last) === key) this.#last = '';
    this.#earlier.delete(key);
  }

  told(origin: string, isChanged: boolean): void {
    this.#toldCount++;
    this.#isChanged ||= isChanged;
    this.#isConfirmed ||= this.#get(keyIn(origin)) !== '' || this.#topics.includes(topicIn(origin));
    this.#set(origin);
  }

  /**
   * Whether the client's message ids are foreign, once all `topicsCount` topics are attached. One confirmed origin
   * vouches for topics and segments that are gone, because a cluster never reuses a ledger id.
   */
  isReset(topicsCount: number): boolean {
    return this.#isChanged || (this.#topics.length > 0 && !this.#isConfirmed && this.#toldCount >= topicsCount);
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

/** The name and the identity of the origin's topic. */
function topicIn(origin: string): string {
  return nameIn(origin) + identityIn(origin);
}

function nameIn(originOrKey: string): string {
  return originOrKey.slice(0, originOrKey.indexOf('.'));
}
