import type { ClientError } from '../base/errors.ts';
import { afterLimit } from '../base/time-limit.ts';
import type { CallOptions } from '../base/types.ts';
import type { ReceivedMessage } from '../messages/message.ts';

/** Decides whether a taker gets a message. When it returns true, the message is handed over in the same turn. */
export type Claim = (message: ReceivedMessage) => boolean;

const anyMessage: Claim = () => true;

/** A quiet reader keeps one for long, so it is small. */
interface Taker {
  readonly claim: Claim;
  resolve(outcome: ReceivedMessage | undefined | Promise<never>): void;
  /** Stops its time limit and signal. */
  stop?(): void;
}

/** Messages that arrived and were not taken yet, and calls that wait for one. */
export class ReceiveQueue {
  /** The slots before `#head` are empty. `shift` would move all messages of a large array each time. */
  #messages: (ReceivedMessage | undefined)[] = [];
  #head = 0;
  readonly #takers: Taker[] = [];
  #isPaused = false;
  /** Closed: nothing more comes. An error: why. */
  #end: ClientError | 'closed' | undefined;

  get count(): number {
    return this.#messages.length - this.#head;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get takersCount(): number {
    return this.#isPaused ? 0 : this.#takers.length;
  }

  put(message: ReceivedMessage): void {
    if (this.#end !== undefined) return;
    const taker = this.#isPaused ? undefined : this.#takers.find(({ claim }) => claim(message));
    if (taker === undefined) this.#messages.push(message);
    else this.#settle(taker, message);
  }

  /** {@link serve} has to follow. */
  putFirst(message: ReceivedMessage): void {
    if (this.#end === undefined) this.#messages.splice(this.#head, 0, message);
  }

  /** The next message; undefined when none came in time, or none will. */
  take({ timeoutMs, signal }: CallOptions = {}, claim: Claim = anyMessage): Promise<ReceivedMessage | undefined> {
    if (signal?.aborted) return Promise.reject(signal.reason);
    const message = this.#isPaused ? undefined : this.remove(claim);
    if (message !== undefined) return Promise.resolve(message);
    if (this.#end !== undefined) return this.#end === 'closed' ? Promise.resolve(undefined) : Promise.reject(this.#end);
    return new Promise((resolve) => {
      const taker: Taker = { claim, resolve };
      this.#takers.push(taker);
      if (timeoutMs !== undefined || signal !== undefined) this.#limit(taker, timeoutMs, signal);
    });
  }

  #limit(taker: Taker, timeoutMs: number | undefined, signal: AbortSignal | undefined): void {
    const abort = (): void => this.#settle(taker, Promise.reject(signal?.reason));
    const timer = afterLimit(timeoutMs, () => this.#settle(taker, undefined));
    signal?.addEventListener('abort', abort);
    taker.stop = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    };
  }

  #settle(taker: Taker, outcome: Parameters<Taker['resolve']>[0]): void {
    const place = this.#takers.indexOf(taker);
    if (place >= 0) this.#takers.splice(place, 1);
    taker.stop?.();
    taker.resolve(outcome);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    this.serve();
  }

  /** Offers the waiting messages again, because a claim may decide differently now. */
  serve(): void {
    if (this.#isPaused || this.count === 0) return;
    for (const taker of [...this.#takers]) {
      const message = this.remove(taker.claim);
      if (message !== undefined) this.#settle(taker, message);
    }
  }

  /** The first message that the claim accepts. */
  remove(claim: Claim): ReceivedMessage | undefined {
    const messages = this.#messages;
    let index = this.#head;
    while (index < messages.length && !claim(messages[index] as ReceivedMessage)) index++;
    const message = messages[index];
    if (message === undefined) return undefined;
    for (; index > this.#head; index--) messages[index] = messages[index - 1];
    messages[this.#head++] = undefined;
    if (this.#head >= this.count) {
      messages.splice(0, this.#head);
      this.#head = 0;
    }
    return message;
  }

  /** Forgets what was not taken: it comes again. */
  clear(): void {
    this.discard(() => true);
  }

  /** Returns the discarded messages. */
  discard(matches: (message: ReceivedMessage) => boolean): ReceivedMessage[] {
    const kept: ReceivedMessage[] = [];
    const discarded: ReceivedMessage[] = [];
    for (const message of this.#messages) if (message !== undefined) (matches(message) ? discarded : kept).push(message);
    this.#messages = kept;
    this.#head = 0;
    return discarded;
  }

  /** Calls that wait now fail; later ones wait again. */
  failTakers(error: ClientError): void {
    for (const taker of [...this.#takers]) this.#settle(taker, Promise.reject(error));
  }

  end(reason: ClientError | 'closed'): void {
    this.#end ??= reason;
    this.clear();
    for (const taker of [...this.#takers]) this.#settle(taker, reason === 'closed' ? undefined : Promise.reject(reason));
  }
}
