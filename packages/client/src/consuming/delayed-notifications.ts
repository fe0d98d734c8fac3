import type { ClientError } from '../base/errors.ts';
import { timerMsMax } from '../base/time-limit.ts';
import type { ReceivedMessage } from '../messages/message.ts';

const retryMs = 1000;

export interface DelayedNotificationsParts {
  /** Undefined if it is no longer stored. */
  fetch(id: string): Promise<ReceivedMessage | undefined>;
  /** Undefined for one that is no longer stored. */
  due(message: ReceivedMessage | undefined): void;
}

interface Held {
  message: ReceivedMessage | undefined;
  /** Undefined while the message is being fetched. */
  timer: ReturnType<typeof setTimeout> | undefined;
}

/** Holds the notifications of an inbox until they are due. Those that precede its reader's start are fetched then. */
export class DelayedNotifications {
  readonly #parts: DelayedNotificationsParts;
  readonly #held = new Map<string, Held>();
  /** The reader or the marks may name these again. */
  readonly #passed = new Set<string>();
  /** Each fetch takes one of the user's sessions, so they take turns. */
  #fetching: Promise<void> = Promise.resolve();

  constructor(parts: DelayedNotificationsParts) {
    this.#parts = parts;
  }

  get count(): number {
    return this.#held.size;
  }

  /** Makes sure that this notification appears, whether or not the reader delivers it. */
  expect(id: string, dueInMs: number): void {
    if (!this.#held.has(id) && !this.#passed.has(id)) this.#hold(id, undefined, dueInMs);
  }

  /** Takes a message of the reader, and passes it on when it is due. For `isDoubted`, see {@link doubt}. */
  add(message: ReceivedMessage, dueInMs: number, isDoubted: boolean): void {
    if (!this.#passed.has(message.id)) this.#hold(message.id, isDoubted ? undefined : message, dueInMs);
  }

  /** The broker says that it is due. Timers stand still while a device sleeps. */
  release(id: string): void {
    const held = this.#held.get(id);
    if (held?.timer !== undefined) this.#hold(id, held.message, 0);
  }

  /** These may have been deleted, so they appear only if they can still be fetched. Without ids, it checks all. */
  doubt(isRead: (id: string) => boolean, ids: Iterable<string> = this.#held.keys()): void {
    for (const id of ids) {
      const held = this.#held.get(id);
      if (held !== undefined && isRead(id)) held.message = undefined;
    }
  }

  clear(): void {
    for (const { timer } of this.#held.values()) clearTimeout(timer);
    this.#held.clear();
    this.#passed.clear();
  }

  #hold(id: string, message: ReceivedMessage | undefined, dueInMs: number): void {
    clearTimeout(this.#held.get(id)?.timer);
    if (dueInMs > 0) {
      const waitMs = Math.min(dueInMs, timerMsMax);
      // A timer may fire a millisecond early.
      const timer = setTimeout(() => this.#hold(id, this.#held.get(id)?.message, dueInMs - waitMs), Math.min(waitMs + 1, timerMsMax));
      this.#held.set(id, { message, timer });
    } else if (message === undefined) {
      const held = { message, timer: undefined };
      this.#held.set(id, held);
      this.#fetching = this.#fetching.then(() => this.#fetch(id, held));
    } else {
      this.#held.delete(id);
      if (message.delayMs !== undefined) this.#passed.add(id);
      this.#parts.due(message);
    }
  }

  async #fetch(id: string, held: Held): Promise<void> {
    if (this.#held.get(id) !== held) return;
    const message = await this.#parts
      .fetch(id)
      .catch(({ code, status }: ClientError) => (code === 'REFUSED' && status !== 429 ? undefined : 'failed'));
    if (this.#held.get(id) !== held) return;
    if (message === 'failed') return this.#hold(id, undefined, retryMs);
    this.#passed.add(id);
    if (message !== undefined) return this.#hold(id, message, 0);
    this.#held.delete(id);
    this.#parts.due(undefined);
  }
}
