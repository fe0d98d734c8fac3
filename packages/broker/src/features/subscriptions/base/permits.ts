import { invariant } from '@daybook/runtime';
import type { Flow } from '../../../common/contract/topic.ts';

/**
 * How many more messages one consumer may get. Window flow: `size` minus what it holds. Credit flow: what was permitted and not yet used; nothing
 * else brings messages.
 */
export class Permits {
  flow: Flow;
  #used = 0;
  #credit = 0;

  constructor(flow: Flow) {
    this.flow = flow;
  }

  get available(): number {
    if (this.flow.kind === 'window') return this.flow.size - this.#used;
    return this.flow.pool?.available ?? this.#credit;
  }

  /** An entry goes out, with so many messages: a batch goes whole, also where there is room for a part of it. */
  take(count: number): void {
    invariant(this.available > 0, 'a message goes only to a consumer with room for it');
    if (this.flow.kind === 'window') this.#used += count;
    else if (this.flow.pool !== undefined) this.flow.pool.take(count);
    else this.#credit -= count;
  }

  /** Messages this consumer held were acknowledged, given back or timed out. */
  release(count: number): void {
    if (this.flow.kind !== 'window') return;
    invariant(this.#used >= count, 'only a taken slot can be released');
    this.#used -= count;
  }

  /** Returns the number of slots in use. No effect in credit flow. */
  resize(size: number): number {
    if (this.flow.kind === 'window') this.flow = { kind: 'window', size };
    return this.#used;
  }

  /** Credit flow: `count` more. With a window it has no meaning and no effect; nor has anything but a positive number. */
  add(count: number): void {
    if (this.flow.kind === 'credit' && count > 0) this.#credit = Math.min(this.#credit + Math.floor(count), Number.MAX_SAFE_INTEGER);
  }
}
