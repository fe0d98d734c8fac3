import type { Position, TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { Failure } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Attempt, WorkerNotice, WorkerReport } from '../../common/contract/jobs.ts';
import type {
  Caller,
  ConsumerSession,
  Delivery,
  EndReason,
  InitialPosition,
  MessageIds,
  SeekTarget,
  SubscribeOptions,
  TopicConsumer,
  TopicReader,
  UndeliverableReport,
} from '../../common/contract/topic.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import type { TopicOrigin } from './topic-origin.ts';
import {
  type ConsumerListener,
  type Ending,
  ownerLost,
  type PartitionConsumer,
  type Question,
  subscriptionDeleted,
  topicDeleted,
} from './topic-owner.ts';

/** What a client that tracks origins has presented. */
export interface PresentedOrigin {
  readonly origins: TopicOrigin;
  /** Undefined once the broker has said whether it still holds. */
  text: string | undefined;
  readonly isForeign: boolean;
}

/** A routed consumer's place in a topic of this broker. */
export class LocalConsumer implements PartitionConsumer, ConsumerSession {
  readonly #topic: Topic;
  readonly #listener: ConsumerListener;
  readonly #broker: BrokerApi;
  readonly #subscription: string;
  readonly #isDurable: boolean;
  readonly #caller: Caller;
  readonly #origin: PresentedOrigin | undefined;
  readonly #initialEnd: Position;
  #consumer!: TopicReader & Partial<TopicConsumer>;
  /** The newest ledger that the last told origin covers. */
  #toldLedgerId: number | undefined;
  #isEnded = false;
  #isEndNoticeDue: boolean;

  constructor(broker: BrokerApi, topic: Topic, options: SubscribeOptions, listener: ConsumerListener, origin: PresentedOrigin | undefined) {
    this.#topic = topic;
    this.#listener = listener;
    this.#broker = broker;
    this.#subscription = options.subscription;
    this.#isDurable = options.isDurable;
    this.#caller = options.caller;
    this.#origin = origin;
    this.#isEndNoticeDue = options.hasEndNotice === true;
    this.#initialEnd = this.#readableEnd;
  }

  async join(options: SubscribeOptions): Promise<void> {
    const isStartUnknown = !this.#origin?.isForeign && this.#checkStart(options);
    // Nothing says which of this topic's messages a client from another origin has seen.
    const wanted = this.#origin?.isForeign || isStartUnknown ? 'earliest' : options.initial;
    const initial = options.isDurable ? wanted : this.#fixed(wanted, options);
    this.#listener.starting(initial);
    const started = { ...options, initial };
    const readsAll = options.isReader && !options.isCompacted && options.keyRanges === undefined;
    this.#consumer = await ((readsAll && this.#topic.openReader?.(started, this)) || this.#topic.subscribe(started, this));
    if (this.#isEnded) return;
    if (isStartUnknown) this.missed();
    this.#tellOrigin(false);
    this.#listener.attached(this, this.#consumer.consumerName);
  }

  get isWritable(): boolean {
    return this.#listener.isWritable;
  }

  deliver(deliveries: readonly Delivery[]): void {
    this.#tellOrigin(false);
    this.#listener.deliver(deliveries);
  }

  missed(): void {
    this.#listener.missed();
  }

  passed(position: Position): void {
    this.#tellOrigin(false);
    this.#listener.passed(position);
  }

  reachedEnd(): void {
    if (!this.#isEndNoticeDue) return;
    this.#isEndNoticeDue = false;
    this.#listener.reachedEnd();
  }

  prefetchExpired(position: Position): void {
    this.#listener.prefetchExpired(position);
  }

  repositioned(): void {
    this.#listener.repositioned(this.#current);
    this.#tellOrigin(true);
  }

  ended(reason: EndReason | 'outrun'): void {
    this.#isEnded = true;
    this.#listener.ended(endingOf(reason, this.#topic.name, this.#subscription));
  }

  get hasBacklog(): boolean | undefined {
    return this.#consumer.hasBacklog;
  }

  permit(count: number): void {
    this.#consumer.permit?.(count);
  }

  writable(): void {
    this.#consumer.writable();
  }

  acknowledge(ids: readonly MessageIds[], how?: { readonly isCumulative?: boolean }): void {
    this.#consumer.acknowledge(ids, how);
  }

  negativeAcknowledge(ids: readonly MessageIds[], delayMs?: number, failure?: Failure): void {
    this.#consumer.negativeAcknowledge?.(ids, delayMs, failure);
  }

  async extend(id: MessageIds, timeoutMs: number, attempt?: Attempt): Promise<boolean> {
    if (this.#consumer.extend?.(id, timeoutMs, attempt) === false) return false;
    await this.#consumer.persistAcknowledgements?.();
    return true;
  }

  report(report: WorkerReport): void {
    this.#consumer.report?.(report);
  }

  notice(notice: WorkerNotice): void {
    this.#listener.notice(notice);
  }

  reportUndeliverable(report: UndeliverableReport): void {
    this.#consumer.reportUndeliverable?.(report);
  }

  async seek(to: SeekTarget): Promise<Position> {
    await this.#audited('seek', this.#consumer.seek?.(to));
    return this.#consumer.markDelete;
  }

  query(question: Question): boolean {
    const consumer = this.#consumer;
    if (question === 'hasBacklog') return consumer.hasBacklog === true;
    if (question === 'hasReceivedAll') return consumer.hasReceivedAll?.() === true;
    return question === 'isEndOfTopic'
      ? consumer.isEndOfTopic()
      : consumer.hasPassed(question === 'isDrained' ? this.#readableEnd : this.#initialEnd);
  }

  hasOtherConsumers(): boolean {
    return (this.#topic.stats().subscriptions[this.#subscription]?.consumers.length ?? 0) > 1;
  }

  resizeWindow(size: number): number | undefined {
    return this.#consumer.resizeWindow?.(size);
  }

  unsubscribe(): Promise<void> {
    return this.#audited('unsubscribe', this.#consumer.unsubscribe?.());
  }

  close(how?: { readonly isClean: boolean }): void {
    this.#consumer.close(how);
  }

  /**
   * Returns whether a WebSocket or HTTP reader starts at an id that is not this topic's, which would skip messages. Throws if the reader cannot be
   * told. Pulsar's own clients make up ids, so the binary protocol accepts any.
   */
  #checkStart({ initial, isDurable, isAdmitted, hasGapNotices }: SubscribeOptions): boolean {
    if (isDurable || isAdmitted || (this.#caller.protocol ?? 'binary') === 'binary' || typeof initial !== 'object') return false;
    if (this.#topic.name.domain !== 'persistent' || !this.#topic.storage.isForeignId(initial.position)) return false;
    if (hasGapNotices) return true;
    throw topicErrors.FOREIGN_MESSAGE_ID(positionText(initial.position), this.#topic.name.full);
  }

  /** After a move, `latest` would skip what was published in between, and `earliest` would hide what was trimmed. */
  #fixed(start: InitialPosition, { hasGapNotices, isCompacted }: SubscribeOptions): InitialPosition {
    if (start === 'latest') return this.#current;
    const position = start === 'earliest' && hasGapNotices && !isCompacted ? this.#topic.beforeFirst : undefined;
    return position === undefined ? start : { position, isInclusive: false };
  }

  get #readableEnd(): Position {
    return this.#topic.lastReadablePosition ?? this.#topic.lastPosition;
  }

  /** Any consumer may be the one that recreates a non-durable subscription, so each starts where the subscription is. */
  get #current(): InitialPosition {
    return { position: this.#topic.markDeleteOf?.(this.#subscription) ?? this.#topic.lastPosition, isInclusive: false };
  }

  /** A reader changes nothing that is stored. */
  #audited(action: string, work = Promise.resolve()): Promise<void> {
    const target = { topic: this.#topic.name.full, subscription: this.#subscription };
    return this.#isDurable ? this.#broker.gate.audit.change({ caller: this.#caller, action, target }, work) : work;
  }

  /** Reports the topic's origin if it has changed. The first call must follow the subscription's creation. */
  #tellOrigin(hasMoved: boolean): void {
    const presented = this.#origin;
    const { ledgerId } = this.#topic.lastPosition;
    if (presented === undefined || (ledgerId === this.#toldLedgerId && !hasMoved)) return;
    this.#toldLedgerId = ledgerId;
    const { origins, text, isForeign } = presented;
    presented.text = undefined;
    this.#listener.originTold(
      origins.issue(this.#subscription),
      text !== undefined && (isForeign || (this.#isDurable && origins.isSubscriptionReplaced(this.#subscription, text))),
    );
  }
}

function endingOf(reason: EndReason | 'outrun', topic: TopicName, subscription: string): Ending {
  switch (reason) {
    case 'outrun':
      return { kind: 'outrun', reason: `Topic ${topic.full} no longer has all messages after this reader's position: restart from the beginning` };
    case 'topic-deleted':
      return topicDeleted(topic);
    case 'subscription-deleted':
      return subscriptionDeleted(subscription);
    case 'unloaded':
      return ownerLost;
  }
}
