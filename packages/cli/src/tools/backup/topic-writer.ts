import { encodePayloads, type LoadStatus } from '@daybook/broker/backup';
import type { BrokerCalls } from './broker-calls.ts';

/** With one more entry of the largest size, a request still fits the broker's limit. */
export const requestBytes = 2 * 1024 * 1024;

/** Takes all entries of an import for one topic, and sends those that an earlier attempt has not stored. */
export class TopicWriter {
  pendingBytes = 0;
  readonly #calls: BrokerCalls;
  readonly #topic: string;
  readonly #status: LoadStatus;
  #pending: Buffer[] = [];
  #count = 0;

  constructor(calls: BrokerCalls, topic: string, status: LoadStatus) {
    this.#calls = calls;
    this.#topic = topic;
    this.#status = status;
  }

  add(entry: Buffer): void {
    // The last stored entry is sent again, for the broker to confirm that this is where the attempt stopped.
    if (++this.#count < this.#status.entriesCount || !this.#status.isLoading) return;
    this.#pending.push(entry);
    this.pendingBytes += entry.length + 4;
  }

  async flush(): Promise<void> {
    if (this.#pending.length === 0) return;
    const path = `load/${this.#status.id}/entries?offset=${this.#count - this.#pending.length}`;
    await this.#calls.onTopic('PUT', this.#topic, path, encodePayloads(this.#pending));
    this.#pending = [];
    this.pendingBytes = 0;
  }
}
