import { partitionIn } from '../messages/message-ids.ts';
import type { ResetNotice } from './resets.ts';

/** The keys that wait for a retry in a sealed segment, as changes. With `isFirst`, no others do. */
export interface KeysNotice extends ResetNotice {
  readonly isFirst: boolean;
  readonly added: readonly string[];
  readonly removed: readonly string[];
}

/** A key that a later segment keeps back, until the notice with this serial is answered. */
interface Hold extends ResetNotice {
  readonly key: string;
  serial?: number;
}

/** Keeps a key's messages in later segments behind its retries in a sealed one. Descendants have higher numbers. */
export class SegmentKeys {
  readonly #sealed: Map<string, ResetNotice & { readonly keys: Set<string> }> = new Map();
  readonly #holds: Map<string, Hold> = new Map();
  readonly #hasSeveralTopics: boolean;

  constructor(hasSeveralTopics: boolean) {
    this.#hasSeveralTopics = hasSeveralTopics;
  }

  get isEmpty(): boolean {
    return this.#sealed.size === 0;
  }

  /** Returns the holds that are over. */
  change({ topic, partition, isFirst, added, removed }: KeysNotice): Hold[] {
    const name = this.#nameOf({ topic, partition }, '');
    const keys = (isFirst ? undefined : this.#sealed.get(name)?.keys) ?? new Set<string>();
    for (const key of added) keys.add(key);
    for (const key of removed) keys.delete(key);
    if (keys.size > 0) this.#sealed.set(name, { topic, partition, keys });
    else this.#sealed.delete(name);
    const over = [...this.#holds].filter(([, hold]) => !this.#waits(hold, hold.key));
    for (const [one] of over) this.#holds.delete(one);
    return over.map(([, hold]) => hold);
  }

  /** `new`: its segment has to be told. */
  check({ id, topic }: { id: string; topic: string }, key: string): 'free' | 'held' | 'new' {
    const from = { topic, partition: partitionIn(id) };
    if (!this.#waits(from, key)) return 'free';
    if (this.#holds.has(this.#nameOf(from, key))) return 'held';
    this.#holds.set(this.#nameOf(from, key), { ...from, key });
    return 'new';
  }

  /** True if the answer to this notice has to wait. */
  defers({ topic, partition }: ResetNotice, key: string, serial: number): boolean {
    const name = this.#nameOf({ topic, partition }, key);
    if (!this.#waits({ topic, partition }, key) || this.#holds.get(name)?.serial !== undefined) return false;
    this.#holds.set(name, { topic, partition, key, serial });
    return true;
  }

  /** The connection, or one segment's owner, has forgotten its holds. */
  interrupted(from: ResetNotice | undefined): void {
    if (from === undefined) this.#sealed.clear();
    for (const [name, hold] of this.#holds) if (from === undefined || name === this.#nameOf(from, hold.key)) this.#holds.delete(name);
  }

  #waits(from: ResetNotice, key: string): boolean {
    for (const { topic, partition, keys } of this.#sealed.values())
      if (partition < from.partition && (topic === from.topic || !this.#hasSeveralTopics) && keys.has(key)) return true;
    return false;
  }

  #nameOf({ topic, partition }: ResetNotice, key: string): string {
    return JSON.stringify([this.#hasSeveralTopics && topic, partition, key]);
  }
}
