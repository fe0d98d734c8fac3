import { callerIn, factsIn } from '../contract/defaults.js';
import { topicErrors } from '../contract/errors.js';
import { LazyMap } from '../contract/lazy-map.js';
import type { AccessMode, Caller, EndReason, MessageFacts, ProducerOptions, ProducerSession, TopicProducer } from '../contract/topic.js';
import type { TransactionUse } from '../contract/transactions.js';
import { transactionOf } from '../contract/transactions.js';
import { Inflow } from '../subscription/traffic.js';
import { AdmissionQueue } from '../transactions/admission-queue.js';
import type { DeduplicationLog } from './deduplication-log.js';

/** What a producer asks of the topic it belongs to. */
export interface ProducerOwner {
  readonly deduplication: Pick<DeduplicationLog, 'joined' | 'isDuplicate'>;
  /** Resolves when the topic may store entries of this transaction; undefined if it may already. */
  admit(use: TransactionUse): Promise<void> | undefined;
  append(producer: Producer, entry: Uint8Array, facts: MessageFacts): void;
  readonly isFull: boolean;
  onDrain(task: () => void): void;
  readonly payloadBytesMax: number;
  readonly delayMaxMs: number;
  /** It is closed, and its name free. */
  left(producer: Producer): void;
  withdraw(producer: Producer, unansweredCount: number): boolean;
}

/** One connected producer: its name, its sequence and its counters. */
export class Producer implements TopicProducer {
  readonly producerName: string;
  readonly producerId: number;
  readonly caller: Caller;
  readonly connectedSinceMs: number;
  readonly accessMode: AccessMode;
  readonly failsOverQuota: boolean;
  readonly topicEpoch: number | undefined;
  readonly inflow = new Inflow();
  readonly session: ProducerSession;
  readonly #owner: ProducerOwner;
  readonly #producers: Producers;
  inFlightCount = 0;
  #admissions: AdmissionQueue | undefined;
  #nextSequenceId: bigint;
  #isClosed = false;

  constructor(parts: {
    owner: ProducerOwner;
    session: ProducerSession;
    options: ProducerOptions;
    producerName: string;
    producerId: number;
    connectedSinceMs: number;
    producers: Producers;
    topicEpoch: number | undefined;
  }) {
    this.#owner = parts.owner;
    this.#producers = parts.producers;
    this.session = parts.session;
    this.producerName = parts.producerName;
    this.producerId = parts.producerId;
    this.caller = callerIn(parts.options);
    this.connectedSinceMs = parts.connectedSinceMs;
    this.accessMode = parts.options.accessMode ?? 'Shared';
    this.failsOverQuota = parts.options.failsOverQuota === true;
    this.topicEpoch = parts.topicEpoch;
    const lastSequenceId = parts.owner.deduplication.joined(parts.producerName);
    this.#nextSequenceId = (parts.options.initialSequenceId ?? lastSequenceId ?? -1n) + 1n;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  nextSequenceId(own = this.#nextSequenceId): bigint {
    this.#nextSequenceId = own + 1n;
    return own;
  }

  isDuplicate(sequenceId: bigint): boolean {
    return this.#owner.deduplication.isDuplicate({ producerName: this.producerName, sequenceId });
  }

  publish(entry: Uint8Array, facts: MessageFacts = factsIn(entry)): void {
    if (this.#isClosed) return;
    const id = transactionOf(facts);
    const admission = id === undefined ? undefined : this.#owner.admit({ id, role: this.caller.role });
    if (admission === undefined && this.#admissions?.isEmpty !== false) return void this.append(entry, facts);
    this.#admissions ??= new AdmissionQueue(this);
    this.#admissions.add(entry, admission);
  }

  append(entry: Uint8Array, facts: MessageFacts = factsIn(entry)): void {
    this.#owner.append(this, entry, facts);
    this.inFlightCount++;
  }

  /** So many publishes have their response. */
  responded(count: number): void {
    this.inFlightCount -= count;
    // The topic is still in the middle of its responses.
    if (this.inFlightCount === 0 && this.#admissions?.isEmpty === false) queueMicrotask(() => this.#admissions?.advance());
  }

  get isFull(): boolean {
    return this.#owner.isFull || this.#admissions?.isFull === true;
  }

  onDrain(task: () => void): void {
    (this.#admissions?.isFull ? this.#admissions : this.#owner).onDrain(task);
  }

  withdraw(unansweredCount: number): boolean {
    const isWithdrawn = this.#owner.withdraw(this, unansweredCount);
    if (isWithdrawn) this.responded(1);
    return isWithdrawn;
  }

  get payloadBytesMax(): number {
    return this.#owner.payloadBytesMax;
  }

  get delayMaxMs(): number {
    return this.#owner.delayMaxMs;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#producers.removed(this);
    this.#owner.left(this);
  }

  end(reason: EndReason | 'fenced'): void {
    if (this.#isClosed) return;
    this.close();
    this.session.ended(reason);
  }
}

/** The producers of one topic: a name belongs to one of them, and is free the moment it closes. */
export class Producers {
  readonly #byName = new LazyMap<string, Producer>();
  #nextId = 0;

  get count(): number {
    return this.#byName.size;
  }

  /** @internal For a producer that closes. */
  removed(producer: Producer): void {
    this.#byName.delete(producer.producerName);
  }

  list(): Producer[] {
    return [...this.#byName.values()];
  }

  /** `TOPIC_PRODUCER_BUSY`. `makeName` is asked when the client gave no name, until one is free. */
  add(parts: {
    owner: ProducerOwner;
    session: ProducerSession;
    options: ProducerOptions;
    makeName: () => string;
    connectedSinceMs: number;
    topicName: string;
    topicEpoch: number | undefined;
  }): Producer {
    let { producerName } = parts.options;
    if (producerName !== undefined && this.#byName.has(producerName)) throw topicErrors.PRODUCER_BUSY(producerName, parts.topicName);
    while (producerName === undefined || this.#byName.has(producerName)) producerName = parts.makeName();
    const producer = new Producer({
      owner: parts.owner,
      session: parts.session,
      options: parts.options,
      producerName,
      producerId: this.#nextId++,
      connectedSinceMs: parts.connectedSinceMs,
      producers: this,
      topicEpoch: parts.topicEpoch,
    });
    this.#byName.set(producerName, producer);
    return producer;
  }
}
