import { Queue } from '@daybook/runtime/internal';
import type { MessageFacts, ProducerSession } from '../../common/contract/topic.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';

/** The producer is paused when so much waits. */
const bytesMax = 1024 * 1024;

interface Waiting {
  entry: Uint8Array;
  /** Decoded when it is first needed. */
  facts: MessageFacts | undefined;
  readonly bytes: number;
  state: 'asking' | 'admitted' | Error;
}

export interface QueuedProducer {
  /** Publishes that the topic has taken and not yet confirmed. */
  readonly inFlightCount: number;
  readonly session: ProducerSession;
  readonly isClosed: boolean;
  /** Undefined if the entry may be appended in this turn, as far as its idempotency keys are concerned. */
  keysAdmission(facts: MessageFacts): Promise<void> | undefined;
  append(entry: Uint8Array, facts: MessageFacts): void;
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
    const waiting: Waiting = { entry: Buffer.from(entry), facts: undefined, bytes: entry.length, state: 'admitted' };
    this.#waiting.push(waiting);
    this.#bytes += entry.length;
    const replaced = replacement?.then((other) => {
      waiting.entry = other;
    });
    this.#wait(waiting, replaced === undefined ? admission : Promise.all([admission, replaced]));
  }

  /** Passes on what it can. A refusal waits until all earlier publishes have their responses. */
  advance(): void {
    const producer = this.#producer;
    for (let first = this.#waiting.first; first !== undefined && first.state !== 'asking' && !producer.isClosed; first = this.#waiting.first) {
      if (first.state === 'admitted' && this.#asksForKeys(first)) {
        // The admissions of the others have lapsed too, and one lookup serves them all.
        for (const waiting of this.#waiting.toArray()) if (waiting.state === 'admitted') this.#asksForKeys(waiting);
        break;
      }
      try {
        if (first.state === 'admitted') producer.append(first.entry, first.facts as MessageFacts);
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

  /** An admission of keys holds for one turn only, so it is checked again right before the append. */
  #asksForKeys(waiting: Waiting): boolean {
    try {
      waiting.facts ??= factsIn(waiting.entry);
      this.#wait(waiting, this.#producer.keysAdmission(waiting.facts));
    } catch (error) {
      waiting.state = error as Error;
    }
    return waiting.state === 'asking';
  }

  #wait(waiting: Waiting, ready: Promise<unknown> | undefined): void {
    if (ready === undefined) return;
    const settle = (state: Waiting['state']): void => {
      waiting.state = state;
      this.advance();
    };
    waiting.state = 'asking';
    ready.then(() => settle('admitted'), settle);
  }
}
