import type { EntryId, LedgerId } from '@daybook/proto';
import { withIdempotencyDigest } from '@daybook/proto/internal';
import { takeTurn } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import type { StoredId } from '../../common/contract/idempotency.ts';
import { idempotencyDigest, idempotencyKeyFault } from '../../common/contract/idempotency.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { Partition, ProducerClient, RoutedProducer } from '../routing/routed-producer.ts';
import type { RoutesOptions } from '../routing/routes.ts';
import type { SegmentedProducer } from '../routing/segmented-producer.ts';
import type { Ending } from '../routing/topic-owner.ts';
import type { Publishable } from './given-messages.ts';

/** Where a message is stored, or why it is not known to be. */
export type Outcome = { readonly messageId: string; readonly isDuplicate: boolean } | Error;

const timeoutMs = 30_000;
const messagesPerTurn = 100;
const messageMs = 0.02;

/** The client of one REST request's producer. Its tags are the indexes of the messages. */
export class Publication implements ProducerClient<number> {
  readonly needsOrder = false;
  readonly #options: RoutesOptions;
  readonly #caller: Caller;
  readonly #outcomes: Outcome[] = [];
  #awaitedCount = 0;
  /** The outcome of all messages without one, once no more receipts are awaited. */
  #failure: Error | undefined;
  #wake: (() => void) | undefined;

  constructor(options: RoutesOptions, caller: Caller) {
    this.#options = options;
    this.#caller = caller;
  }

  /** Publishes the messages in order, and lets other tenants' work run between them. An error among them is its own outcome. */
  async send(producer: RoutedProducer<number> | SegmentedProducer<number>, messages: readonly (Publishable | Error)[]): Promise<Outcome[]> {
    const { clock, topic } = this.#options;
    const timer = clock.after(timeoutMs, () => this.ended({ reason: `the message was not stored within ${timeoutMs / 1000} s` }));
    this.#awaitedCount = messages.length;
    for (const [index, message] of messages.entries()) {
      if (index % messagesPerTurn === 0) await takeTurn(clock, topic.tenant, Math.min(messagesPerTurn, messages.length - index) * messageMs);
      while (this.#failure === undefined && !producer.isReady) await this.#changed();
      if (this.#failure !== undefined) break;
      const fault = message instanceof Error ? message : this.#publish(producer.partition(0), message, index);
      if (fault !== undefined) this.failed(index, fault);
    }
    while (this.#failure === undefined && this.#awaitedCount > 0) await this.#changed();
    timer.cancel();
    return messages.map((_, index) => this.#outcomes[index] ?? (this.#failure as Error));
  }

  stored(index: number, ledgerId: LedgerId, entryId: EntryId, partition: number, original?: StoredId): void {
    const id = original?.slice(0, original[3] < 0 ? 3 : 4) ?? [ledgerId, entryId, partition];
    this.#settle(index, { messageId: id.join(':'), isDuplicate: entryId < 0 });
  }

  failed(index: number, error: Error): void {
    const { broker, topic } = this.#options;
    broker.gate.audit.refused({ caller: this.#caller, action: 'POST', target: { topic: topic.full } }, error);
    this.#settle(index, error);
  }

  ended({ reason }: Pick<Ending, 'reason'>): void {
    this.#failure ??= topicErrors.UNAVAILABLE(this.#options.topic.full, reason);
    this.resume();
  }

  resume(): void {
    this.#wake?.();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  #settle(index: number, outcome: Outcome): void {
    this.#outcomes[index] = outcome;
    if (--this.#awaitedCount === 0) this.resume();
  }

  #publish(partition: Partition<number>, message: Publishable, index: number): Error | undefined {
    const { producer, encoder } = partition;
    const { idempotencyKey: key } = message;
    const fault = key === undefined ? undefined : idempotencyKeyFault(key);
    if (fault !== undefined) return fault;
    const digest = key === undefined ? undefined : idempotencyDigest(this.#caller, key);
    const sequenceId = partition.nextSequenceId(message.ownSequenceId);
    const publishTimeMs = this.#options.clock.wallMs();
    const facts = {
      producerName: producer.producerName,
      sequenceId,
      publishTimeMs,
      partitionKey: message.key,
      idempotencyDigest: digest,
      ...message,
    };
    const entry = encoder.encodeShared(facts);
    producer.publish(digest === undefined ? entry : withIdempotencyDigest(entry, digest), facts, index, entry.length);
    return undefined;
  }
}
