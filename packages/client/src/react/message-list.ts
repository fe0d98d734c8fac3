import type { Handle, ReceiverEvents } from '../base/handle.ts';
import { checkAgainst } from '../base/options.ts';
import type { Message } from '../base/types.ts';

export interface ListOptions {
  /** How many messages are kept. Beyond it, the oldest are dropped. Default 1,000. */
  messagesMax?: number;
}

/** Calls `reload` when a list no longer shows what is stored. */
export function reloader(reload: (cause: 'gap' | 'reset') => void): (handle: Handle<ReceiverEvents>, list: MessageList<unknown>) => void {
  /** A gap that comes with every read, as of a chunked message, must not cause reloads without end. */
  let hasReloaded = false;
  return (handle, list) => {
    handle.on('state', (state) => {
      if (state === 'reconnecting') hasReloaded = false;
    });
    handle.on('reset', () => reload('reset'));
    handle.on('gap', () => {
      if (list.messages.length === 0 || hasReloaded) return;
      hasReloaded = true;
      reload('gap');
    });
  };
}

/** The newest messages of a reader or an inbox, oldest first. */
export class MessageList<T> {
  readonly messages: Message<T>[] = [];
  readonly #max: number;

  constructor(messagesMax: number = 1_000) {
    checkAgainst({ messagesMax: 1 }, 'the hook', { messagesMax });
    this.#max = messagesMax;
  }

  /** How many more messages fit. */
  get room(): number {
    return this.#max - this.messages.length;
  }

  /** Takes the handle's messages until it ends. `changed` follows each message and each error. */
  async follow(handle: Handle & { messages(): AsyncIterable<Message<T>> }, changed: () => void): Promise<void> {
    while (handle.state !== 'failed') {
      try {
        for await (const message of handle.messages()) {
          if (this.messages.push(message) > this.#max) this.messages.shift();
          changed();
        }
        return;
      } catch {
        // The handle has the error, and tries again unless it has failed.
        changed();
      }
    }
  }

  /** Adds the newest of these that fit. */
  prepend(older: readonly Message<T>[]): void {
    const known = new Set(this.messages.map(({ id }) => id));
    const fresh = older.filter(({ id }) => !known.has(id));
    this.messages.unshift(...fresh.slice(Math.max(0, fresh.length - this.room)));
  }
}
