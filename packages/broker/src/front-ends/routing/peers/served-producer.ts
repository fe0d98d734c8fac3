import { decodeMessage, type EntryId, type LedgerId, type StoredMessage } from '@daybook/proto';
import type { StoredId } from '../../../common/contract/idempotency.ts';
import { type ProducerClient, RoutedProducer } from '../routed-producer.ts';
import type { Opening, RoutesOptions } from '../routes.ts';
import type { Ending, ProducerRequest } from '../topic-owner.ts';
import { FrameBatch } from './frame-batch.ts';
import { type Handlers, type Outcome, toWireError } from './peer-messages.ts';
import type { ServedChannel, ServedSession } from './served-channel.ts';

/** Publishes to a topic of this broker for a client of another one. While the topic is blocked, entries wait here. */
export class ServedProducer implements ServedSession, ProducerClient<number> {
  needsOrder = false;
  readonly #channel: ServedChannel;
  readonly #producer: RoutedProducer<number>;
  readonly #outcomes = new FrameBatch<Outcome>((outcomes) => this.#report(outcomes));
  /** Bounded by the sender's window. */
  readonly #waiting: { readonly entry: Buffer; readonly message: StoredMessage }[] = [];
  /** For the outcomes that have not been sent yet. */
  #originals: Record<number, StoredId> | undefined;
  #nextSerial = 0;
  #isAnnounced = false;
  #isBlocked = false;
  #whenDrained: (() => void) | undefined;

  readonly handlers: Handlers = {
    publish: ({ needsOrder }, entries) => {
      this.needsOrder ||= needsOrder;
      for (const entry of entries) this.#waiting.push({ entry, message: decodeMessage(entry) });
      this.resume();
    },
  };

  constructor(options: RoutesOptions, request: ProducerRequest, channel: ServedChannel) {
    this.#channel = channel;
    this.#producer = new RoutedProducer(options, request, this);
  }

  open(how: Opening): Promise<string | undefined> {
    return this.#producer.open(how);
  }

  drain(done: () => void): void {
    if (this.#waiting.length === 0) done();
    else this.#whenDrained = done;
  }

  close(): void {
    this.#outcomes.flush();
    this.#producer.close();
  }

  resume(): void {
    if (!this.#isAnnounced) this.#announce();
    while (this.#waiting.length > 0 && this.#producer.isReady) this.#publishNext();
    if (this.#waiting.length === 0) this.#whenDrained?.();
    if (this.#isBlocked === this.#waiting.length > 0) return;
    this.#isBlocked = !this.#isBlocked;
    this.#report([]);
  }

  stored(serial: number, ledgerId: LedgerId, entryId: EntryId, _partition: number, original?: StoredId): void {
    if (original !== undefined) {
      this.#originals ??= {};
      this.#originals[serial] = original;
    }
    this.#outcomes.add([serial, ledgerId, entryId]);
  }

  failed(serial: number, error: Error): void {
    this.#outcomes.add([serial, toWireError(error)]);
  }

  ended(ending: Ending): void {
    this.#channel.end(ending);
  }

  #announce(): void {
    this.#isAnnounced = true;
    const { producer } = this.#producer.partition(0);
    const { producerName, topicEpoch } = producer;
    const lastSequenceId = String(producer.nextSequenceId() - 1n);
    this.#channel.send('producerAttached', { producerName, topicEpoch, lastSequenceId, payloadBytesMax: this.#payloadBytesMax });
  }

  #publishNext(): void {
    const { entry, message } = this.#waiting.shift()!;
    this.#producer.partition(0).producer.publish(entry, message.metadata, this.#nextSerial++, entry.length);
  }

  #report(outcomes: readonly Outcome[]): void {
    const originals = outcomes.length === 0 ? undefined : this.#originals;
    if (originals !== undefined) this.#originals = undefined;
    this.#channel.send('published', { outcomes, originals, isBlocked: this.#isBlocked, payloadBytesMax: this.#payloadBytesMax });
  }

  get #payloadBytesMax(): number {
    return this.#producer.isAttached ? this.#producer.partition(0).producer.batchBytesMax : 0;
  }
}
