import { type Position, parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { Action } from '../../common/contract/admin-calls.js';
import type { BrokerApi } from '../../common/contract/broker.js';
import { scalableErrors } from '../../common/contract/scalable-topics.js';
import type { InitialPosition, SeekTarget, SubscribeOptions } from '../../common/contract/topic.js';
import { ancestorsOf, descendantsOf } from '../../common/rules/segment-layout.js';
import { Refused } from '../shared/error-mapping.js';
import type { ClientMessageId } from '../shared/message-id-text.js';
import type { ConsumedTopics } from './consumed-topics.js';
import type { ConsumerRoute } from './consumer-route.js';
import type { MessageSources } from './message-sources.js';

interface Consumed {
  routes(): readonly ConsumerRoute[];
  /** Both are undefined for a single plain topic. */
  readonly topics: ConsumedTopics | undefined;
  readonly sources: MessageSources<ConsumerRoute> | undefined;
}

/**
 * A consumer's seek and unsubscribe. It may be attached to only some partitions or segments, so for those topics they are operations
 * on the whole topic. A NonDurable subscription exists only where it is attached.
 */
export class SubscriptionCommands {
  readonly #broker: BrokerApi;
  readonly #subscribe: SubscribeOptions;
  readonly #consumed: Consumed;

  constructor({ broker, subscribe }: { broker: BrokerApi; subscribe: SubscribeOptions }, consumed: Consumed) {
    this.#broker = broker;
    this.#subscribe = subscribe;
    this.#consumed = consumed;
  }

  /** A seek to a message moves only that message's topic or partition. `topicName` identifies it if this consumer did not deliver the message. */
  async seek(to: SeekTarget, topicName: string | undefined): Promise<Position | undefined> {
    const { subscription, isDurable } = this.#subscribe;
    const { wholes, routes } = typeof to === 'object' && 'position' in to ? this.#holderOf(to.position, topicName) : this.#targets();
    const [scalable] = this.#consumed.topics?.scalable ?? [];
    if (scalable !== undefined && !isDurable) throw scalableErrors.NOT_APPLICABLE('Seeking a NonDurable subscription', scalable.name.full);
    // Earlier acknowledgements must not follow an operation, and its reset notices must precede the response.
    if (wholes.length > 0) await this.#roundTrip();
    for (const name of wholes) await this.#apply(name, () => seekAction(this.#broker, name, subscription, to));
    if (wholes.length > 0) await this.#roundTrip();
    const positions = await Promise.all(routes.map((route) => route.seek(to)));
    return positions.length === 1 ? positions[0] : undefined;
  }

  async unsubscribe(): Promise<void> {
    const { subscription, consumerName } = this.#subscribe;
    const { wholes, routes } = this.#targets();
    if (wholes.length > 0) await this.#roundTrip();
    for (const name of wholes) await this.#apply(name, async () => ({ kind: 'unsubscribe', subscription, isForced: false, consumerName }));
    await Promise.all(routes.map((route) => route.call((consumer) => consumer.unsubscribe())));
  }

  #targets(): { wholes: readonly TopicName[]; routes: readonly ConsumerRoute[] } {
    const { topics } = this.#consumed;
    const routes = this.#consumed.routes();
    if (topics === undefined || !this.#subscribe.isDurable) return { wholes: [], routes };
    const wholes = new Map(topics.scalable.map(({ name }) => [name.full, name]));
    const isPartOfWhole = (topic: TopicName): boolean => topic.partition !== undefined && topic.domain === 'persistent' && !topics.isNamed(topic);
    for (const name of routes.flatMap(({ topic }) => (isPartOfWhole(topic) ? partitionedTopicOf(topic) : [])))
      if (!wholes.has(name.full)) wholes.set(name.full, name);
    return { wholes: [...wholes.values()], routes: routes.filter(({ topic }) => !wholes.has(partitionedTopicOf(topic).full)) };
  }

  #holderOf(id: ClientMessageId, topicName: string | undefined): { wholes: readonly TopicName[]; routes: readonly ConsumerRoute[] } {
    const { topics, sources } = this.#consumed;
    const source = sources?.sourceOf(id);
    // Also for a single candidate: the message's topic may have been deleted.
    const named = topicName !== undefined && topics?.isMultiTopic ? parseTopicName(topicName).full : undefined;
    const fits = (topic: TopicName): boolean => named === undefined || topic.full === named || partitionedTopicOf(topic).full === named;
    const candidates = sources?.candidates(id, this.#consumed.routes()) ?? this.#consumed.routes();
    const routes = candidates.filter(({ topic }) => fits(topic) && topics?.segmentsOf(topic) === undefined);
    const scalable = (topics?.scalable ?? []).filter((one) => fits(one.name) && (source === undefined || topics?.segmentsOf(source.topic) === one));
    if (routes.length + scalable.length !== 1) throw new Refused(400, 'the message id does not identify its topic: seek to a time, or on one topic');
    return { wholes: scalable.map(({ name }) => name), routes };
  }

  async #apply(name: TopicName, actionOf: () => Promise<Action>): Promise<void> {
    const { gate, admin } = this.#broker;
    const [action, caller] = [await actionOf(), this.#subscribe.caller];
    const target = { topic: name.full, subscription: this.#subscribe.subscription };
    await gate.audit.change({ caller, action: action.kind, target }, admin.apply(name, action, { caller }));
  }

  /** Resolves when every route is attached, and its owner has handled the commands so far. */
  async #roundTrip(): Promise<void> {
    await Promise.allSettled(this.#consumed.routes().map((route) => route.call((consumer) => consumer.query('isEndOfTopic'))));
  }
}

/** With a message as the target, unrelated segments go to its publish time. */
async function seekAction({ scalableTopics }: BrokerApi, name: TopicName, subscription: string, to: SeekTarget): Promise<Action> {
  const action = { kind: 'seek', subscription } as const;
  if (typeof to === 'string') return { ...action, publishTimeMs: to === 'earliest' ? 0 : Number.MAX_SAFE_INTEGER };
  if ('publishTimeMs' in to) return { ...action, publishTimeMs: to.publishTimeMs };
  const layout = await scalableTopics.layoutOf(name);
  const { partition: id = -1, ledgerId, entryId } = to.position as ClientMessageId;
  const isPruned = id >= 0 && id < layout.nextSegmentId && !layout.segments.some(({ segmentId }) => segmentId === id);
  if (isPruned) return { ...action, publishTimeMs: 0 };
  const isKnown = id >= 0 && id < layout.nextSegmentId;
  const publishTimeMs = isKnown ? await scalableTopics.call(partitionOf(name, id), 'publishTimeOf', { ledgerId, entryId }) : null;
  if (publishTimeMs === null) throw new Refused(400, `the message id does not belong to ${name.full}`);
  const starts: Record<number, InitialPosition> = { [id]: to };
  for (const ancestor of ancestorsOf(layout, [id])) starts[ancestor] = 'latest';
  for (const descendant of descendantsOf(layout, [id])) starts[descendant] = 'earliest';
  return { ...action, publishTimeMs, starts };
}
