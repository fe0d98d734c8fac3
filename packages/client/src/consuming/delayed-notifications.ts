import type { ClientError } from '../base/errors.js';
import { timerMsMax } from '../base/time-limit.js';
import type { ReceivedMessage } from '../messages/message.js';

const retryMs = 1000;

export interface DelayedNotificationsParts {
  /** Undefined if it is no longer stored. */
  fetch(id: string): Promise<ReceivedMessage | undefined>;
  due(message: ReceivedMessage): void;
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
  /** The reader may still deliver these. */
  readonly #fetched = new Set<string>();

  constructor(parts: DelayedNotificationsParts) {
    this.#parts = parts;
  }

  get count(): number {
    return this.#held.size;
  }

  /** Makes sure that this notification appears, whether or not the reader delivers it. */
  expect(id: string, dueInMs: number): void {
    if (!this.#held.has(id)) this.#hold(id, undefined, dueInMs);
  }

  /** Takes a message of the reader, and passes it on when it is due. For `isDoubted`, see {@link doubt}. */
  add(message: ReceivedMessage, dueInMs: number, isDoubted: boolean): void {
    if (this.#fetched.delete(message.id)) return;
    this.#hold(message.id, isDoubted ? undefined : message, dueInMs);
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
    this.#fetched.clear();
  }

  #hold(id: string, message: ReceivedMessage | undefined, dueInMs: number): void {
    clearTimeout(this.#held.get(id)?.timer);
    if (dueInMs > 0) {
      const waitMs = Math.min(dueInMs, timerMsMax);
      // A timer may fire a millisecond early.
      const timer = setTimeout(() => this.#hold(id, this.#held.get(id)?.message, dueInMs - waitMs), Math.min(waitMs + 1, timerMsMax));
      this.#held.set(id, { message, timer });
    } else if (message === undefined) void this.#fetch(id);
    else {
      this.#held.delete(id);
      this.#parts.due(message);
    }
  }

  async #fetch(id: string): Promise<void> {
    const held = { message: undefined, timer: undefined };
    this.#held.set(id, held);
    const message = await this.#parts.fetch(id).catch(({ code }: ClientError) => (code === 'REFUSED' ? undefined : 'failed'));
    if (this.#held.get(id) !== held) return;
    if (message === 'failed') return this.#hold(id, undefined, retryMs);
    this.#held.delete(id);
    if (message === undefined) return;
    this.#fetched.add(id);
    this.#parts.due(message);
  }
}
