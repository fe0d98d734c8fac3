import type { ReceivedMessage } from '../messages/message.js';

/** The keys whose messages are being handled. Concurrent handlers leave the later messages of these keys in the inbox. */
export class BusyKeys {
  readonly #keys = new Set<string>();

  /** False while another message with the same key is being handled. */
  readonly claim = ({ key }: ReceivedMessage): boolean => {
    if (key === undefined) return true;
    if (this.#keys.has(key)) return false;
    this.#keys.add(key);
    return true;
  };

  release({ key }: ReceivedMessage): void {
    if (key !== undefined) this.#keys.delete(key);
  }
}
