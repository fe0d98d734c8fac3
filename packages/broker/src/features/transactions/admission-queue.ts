import { Queue } from '@daybook/runtime/internal';
import type { ProducerSession } from '../../common/contract/topic.js';

/** The producer is paused when so much waits. */
const bytesMax = 1024 * 1024;

interface Waiting {
  entry: Uint8Array;
  readonly bytes: number;
  state: 'asking' | 'admitted' | Error;
}

export interface QueuedProducer {
  /** Publishes that the topic has taken and not yet confirmed. */
  readonly inFlightCount: number;
  readonly session: ProducerSession;
  readonly isClosed: boolean;
  append(entry: Uint8Array): void;
}

/** A producer's publishes that wait for their transaction, an inspection or idempotency keys, and all later ones. Keeps entries and responses in order. */
export class AdmissionQueue {
  readonly #producer: QueuedProducer;
  readonly #waiting = new Queue<Waiting>();
  readonly #whenDrained: (() => void)[] = [];
  #bytes = 0;

  constructor(producer: QueuedProducer) {
    this.#producer = producer;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  get isFull(): boolean {
    return this.#bytes >= bytesMax;
  }

  onDrain(task: () => void): void {
    this.#whenDrained.push(task);
  }

  /** The entry is copied. `replacement` is stored in its place. */
  add(entry: Uint8Array, admission: Promise<void> | undefined, replacement?: Promise<Uint8Array>): void {
    const isAdmitted = admission === undefined && replacement === undefined;
    const waiting: Waiting = { entry: Buffer.from(entry), bytes: entry.length, state: isAdmitted ? 'admitted' : 'asking' };
    this.#waiting.push(waiting);
    this.#bytes += entry.length;
    const settle = (state: Waiting['state']): void => {
      waiting.state = state;
      this.advance();
    };
    const replaced = replacement?.then((other) => {
      waiting.entry = other;
    });
    const ready = replaced === undefined ? admission : Promise.all([admission, replaced]);
    ready?.then(() => settle('admitted'), settle);
  }

  /** Passes on what it can. A refusal waits until all earlier publishes have their responses. */
  advance(): void {
    const producer = this.#producer;
    for (let first = this.#waiting.first; first !== undefined && first.state !== 'asking' && !producer.isClosed; first = this.#waiting.first) {
      try {
        if (first.state === 'admitted') producer.append(first.entry);
      } catch (error) {
        first.state = error as Error;
      }
      if (first.state !== 'admitted' && producer.inFlightCount > 0) break;
      this.#waiting.shift();
      this.#bytes -= first.bytes;
      if (first.state !== 'admitted') producer.session.publishFailed(1, first.state);
    }
    if (!this.isFull) for (const task of this.#whenDrained.splice(0)) task();
  }
}
