import type { Position, TopicName } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import type { BrokerApi } from '../../common/contract/broker.js';
import { callerIn } from '../../common/contract/call-forms.js';
import { isChangingHands, topicErrors } from '../../common/contract/errors.js';
import type { ResizableWindow } from '../../common/contract/resizable-window.js';
import type { ConsumerSession, EndReason, InitialPosition, SubscribeOptions, Topic, TopicConsumer } from '../../common/contract/topic.js';
import { LocalProducer } from './local-producer.js';
import { clusterIdentity, TopicOrigin } from './topic-origin.js';
import type { Attachment, ConsumerListener, Ending, PartitionConsumer, ProducerListener, ProducerRequest, TopicOwner } from './topic-owner.js';
import { ownerLost, subscriptionDeleted, topicDeleted } from './topic-owner.js';

export interface RoutingParts {
  readonly broker: BrokerApi;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Attaches to the topics of this broker. */
export class LocalOwner implements TopicOwner {
  readonly #parts: RoutingParts;

  constructor(parts: RoutingParts) {
    this.#parts = parts;
  }

  async addProducer<Tag>({ topic: name, create, signal }: Attachment, request: ProducerRequest, listener: ProducerListener<Tag>): Promise<void> {
    const topic = await this.#parts.broker.topics.load(name, { create }, request.caller);
    if (signal.aborted) return;
    const joining = new LocalProducer(this.#parts, topic, request, listener).join(signal);
    if (request.accessMode !== 'WaitForExclusive') return joining;
    joining.catch((error: Error) => {
      const reason = error.message;
      listener.ended({ kind: isChangingHands(error) ? 'moved' : topicErrors.PRODUCER_FENCED.is(error) ? 'fenced' : 'serviceRestart', reason });
    });
  }

  async subscribe({ topic: name, create, signal }: Attachment, options: SubscribeOptions, listener: ConsumerListener): Promise<void> {
    const topic = await this.#parts.broker.topics.load(name, { create }, options.caller);
    const { isForeign, tellOrigin } = await this.#checkOrigin(topic, options, listener);
    if (signal.aborted) return;
    const readableEnd = (): Position => topic.lastReadablePosition ?? topic.lastPosition;
    const initialEnd = readableEnd();
    // Any consumer may be the one that recreates a non-durable subscription, so each starts where the subscription is.
    const current = (): InitialPosition => ({ position: topic.markDeleteOf?.(options.subscription) ?? topic.lastPosition, isInclusive: false });
    // Nothing says which of this topic's messages a client from another origin has seen.
    const wanted = isForeign ? 'earliest' : options.initial;
    // "Latest" is fixed now. Resolving it again after a move would skip what was published in between.
    const initial = !options.isDurable && wanted === 'latest' ? current() : wanted;
    listener.starting(initial);
    let isEnded = false;
    const session: ConsumerSession = {
      get isWritable() {
        return listener.isWritable;
      },
      deliver: (deliveries) => {
        tellOrigin?.();
        listener.deliver(deliveries);
      },
      prefetchExpired: (position) => listener.prefetchExpired(position),
      repositioned: () => {
        listener.repositioned(current());
        tellOrigin?.(true);
      },
      ended: (reason) => {
        isEnded = true;
        listener.ended(endingOf(reason, name, options.subscription));
      },
    };
    const consumer: TopicConsumer & Partial<ResizableWindow> = await topic.subscribe({ ...options, initial }, session);
    // A reader changes nothing that is stored.
    const audited = (action: string, work: Promise<void>): Promise<void> =>
      options.isDurable
        ? this.#parts.broker.gate.audit.change(
            { caller: callerIn(options), action, target: { topic: name.full, subscription: options.subscription } },
            work,
          )
        : work;
    const attached: PartitionConsumer = {
      get hasBacklog() {
        return consumer.hasBacklog;
      },
      permit: (count) => consumer.permit(count),
      writable: () => consumer.writable(),
      acknowledge: (ids, how) => consumer.acknowledge(ids, how),
      negativeAcknowledge: (ids, delayMs) => consumer.negativeAcknowledge(ids, delayMs),
      reportUndeliverable: (report) => consumer.reportUndeliverable?.(report),
      seek: (to) => audited('seek', consumer.seek(to)).then(() => consumer.markDelete),
      query(question) {
        if (question === 'hasReceivedAll') return consumer.hasReceivedAll?.() === true;
        return question === 'isEndOfTopic' ? consumer.isEndOfTopic() : consumer.hasPassed(question === 'isDrained' ? readableEnd() : initialEnd);
      },
      hasOtherConsumers: () => (topic.stats().subscriptions[options.subscription]?.consumers.length ?? 0) > 1,
      resizeWindow: (size) => consumer.resizeWindow?.(size),
      unsubscribe: () => audited('unsubscribe', consumer.unsubscribe()),
      close: (how) => consumer.close(how),
    };
    if (isEnded) return;
    tellOrigin?.();
    listener.attached(attached, consumer.consumerName);
  }

  /** `tellOrigin` reports the topic's origin if it has changed. Its first call must follow the subscription's creation. */
  async #checkOrigin(
    topic: Topic,
    options: SubscribeOptions,
    listener: ConsumerListener,
  ): Promise<{ isForeign: boolean; tellOrigin?(hasMoved?: boolean): void }> {
    const { origin: presented, isDurable, subscription } = options;
    if (presented === undefined || topic.name.domain !== 'persistent') return { isForeign: false };
    const origins = new TopicOrigin(this.#parts, topic, await clusterIdentity(this.#parts.broker));
    const isForeign = presented !== '' && !(await origins.continues(presented));
    let isReported = presented === '';
    const tellOrigin = (hasMoved = false): void => {
      const origin = origins.issue(subscription, { hasMoved });
      if (origin === undefined) return;
      listener.originTold(origin, !isReported && (isForeign || (isDurable && origins.isSubscriptionReplaced(subscription, presented))));
      isReported = true;
    };
    return { isForeign, tellOrigin };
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
