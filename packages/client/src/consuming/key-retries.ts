import { timerMsMax } from '../base/time-limit.js';
import type { ReceivedMessage } from '../messages/message.js';

interface Retry {
  readonly message: ReceivedMessage;
  /** Set once the broker has confirmed the retry. */
  timer?: ReturnType<typeof setTimeout>;
  isDue?: true;
}

/** Failed messages that wait in this process for their next attempt. Their keys are blocked meanwhile, so that no later message overtakes them. */
export class KeyRetries {
  readonly #byKey = new Map<string | undefined, Retry[]>();
  readonly #released: (messages: readonly ReceivedMessage[]) => void;

  /** `released` gets the messages of a key that is free again, in the order in which they failed. */
  constructor(released: (messages: readonly ReceivedMessage[]) => void) {
    this.#released = released;
  }

  blocks({ key }: ReceivedMessage): boolean {
    return this.#byKey.size > 0 && this.#byKey.has(key);
  }

  /** `confirmed` resolves to the delay, or to undefined if the message is no longer this consumer's to retry. */
  add(message: ReceivedMessage, confirmed: Promise<number | undefined>): void {
    const retry: Retry = { message };
    this.#byKey.set(message.key, [...(this.#byKey.get(message.key) ?? []), retry]);
    void confirmed.then((delayMs) => {
      if (!this.#byKey.get(message.key)?.includes(retry)) return;
      if (delayMs === undefined) return void this.#update(message.key, (one) => one === retry);
      const due = (): void => {
        retry.isDue = true;
        this.#update(message.key, () => false);
      };
      retry.timer = setTimeout(due, Math.min(timerMsMax, delayMs));
    });
  }

  /** The broker has delivered a message of a blocked key. True if it is a waiting one, which it then replaces. */
  replace(message: ReceivedMessage): boolean {
    const retries = this.#byKey.get(message.key) ?? [];
    const index = retries.findIndex((one) => one.message.id === message.id);
    if (index < 0) return false;
    clearTimeout(retries[index]?.timer);
    retries[index] = { message, isDue: true };
    this.#update(message.key, () => false);
    return true;
  }

  discard(matches: (message: ReceivedMessage) => boolean): void {
    for (const key of [...this.#byKey.keys()]) this.#update(key, ({ message }) => matches(message));
  }

  #update(key: string | undefined, isDropped: (retry: Retry) => boolean): void {
    const retries = this.#byKey.get(key) ?? [];
    for (const { timer } of retries.filter(isDropped)) clearTimeout(timer);
    const left = retries.filter((retry) => !isDropped(retry));
    if (left.some(({ isDue }) => !isDue)) return void this.#byKey.set(key, left);
    this.#byKey.delete(key);
    this.#released(left.map(({ message }) => message));
  }
}
