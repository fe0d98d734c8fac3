import type { ReceivedMessage } from '../messages/message.js';

const countMax = 10_000;
const bytesMax = 32 * 1024 * 1024;
/** The broker extends an acknowledgement timeout by a day at most, so a long wait takes several steps. */
const stepMsMax = 3_600_000;
const extensionMsMax = 86_400_000;

/** Holds messages until they are due, for the subscription types to which the broker delivers them at once. */
export class DelayedMessages {
  readonly #ackTimeoutMs: number;
  readonly #due: (message: ReceivedMessage) => void;
  readonly #waiting = new Map<string, { readonly message: ReceivedMessage; readonly timer: ReturnType<typeof setTimeout> }>();
  readonly #overtakers = new WeakSet<ReceivedMessage>();
  #bytesCount = 0;

  constructor(ackTimeoutMs: number | undefined, due: (message: ReceivedMessage) => void) {
    this.#ackTimeoutMs = ackTimeoutMs ?? 0;
    this.#due = due;
  }

  /** No further message may be asked for until one is due. */
  get isFull(): boolean {
    return this.#waiting.size >= countMax || this.#bytesCount >= bytesMax;
  }

  /** Call it for each message as it arrives. True if the message has to wait. */
  holds(message: ReceivedMessage): boolean {
    if (this.#waiting.size > 0) {
      this.#remove(message.id);
      if (this.#waiting.size > 0) this.#overtakers.add(message);
    }
    const { dueInMs } = message;
    if (dueInMs !== undefined) this.#wait(message, performance.now() + dueInMs);
    return dueInMs !== undefined;
  }

  /** Whether a cumulative acknowledgement of this message could cover one that the application has not seen. */
  hasOvertaken(message: ReceivedMessage): boolean {
    return this.#overtakers.has(message);
  }

  /** The next attempt at a message has passed the same ones. */
  retried(message: ReceivedMessage, again: ReceivedMessage): void {
    if (this.hasOvertaken(message)) this.#overtakers.add(again);
  }

  discard(matches: (message: ReceivedMessage) => boolean): void {
    for (const { message } of [...this.#waiting.values()]) if (matches(message)) this.#remove(message.id);
  }

  #wait(message: ReceivedMessage, dueMs: number): void {
    const stepMs = Math.ceil(Math.min(dueMs - performance.now(), stepMsMax));
    if (stepMs <= 0) return void this.#due(message);
    // If this fails, the message times out and arrives again.
    message.extend(Math.min(stepMs + this.#ackTimeoutMs, extensionMsMax)).catch(() => {});
    const timer = setTimeout(() => {
      this.#remove(message.id);
      this.#wait(message, dueMs);
    }, stepMs);
    this.#waiting.set(message.id, { message, timer });
    this.#bytesCount += message.payload.length;
  }

  #remove(id: string): void {
    const found = this.#waiting.get(id);
    if (found === undefined) return;
    clearTimeout(found.timer);
    this.#waiting.delete(id);
    this.#bytesCount -= found.message.payload.length;
  }
}
