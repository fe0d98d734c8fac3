import { type Position, parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { Action } from '../../common/contract/admin-calls.ts';
import { idBefore } from '../../common/contract/history.ts';
import { scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { InitialPosition, SeekTarget, SubscribeOptions } from '../../common/contract/topic.ts';
import { ancestorsOf, descendantsOf } from '../../common/rules/segment-layout.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { ClientMessageId } from '../shared/message-id-text.ts';
import type { ConsumedTopics } from './consumed-topics.ts';
import type { ConsumerRoute } from './consumer-route.ts';
import { hasGapFrom } from './history/reader-start.ts';
import { numberOf, type RequestContext, StoredTopic } from './history/stored-topic.ts';
import type { MessageSources } from './message-sources.ts';

interface Targets {
  readonly wholes: readonly TopicName[];
  readonly routes: readonly ConsumerRoute[];
  /** Set if the routes are the partitions of this topic, which a NonDurable subscription moves one by one. */
  readonly partitioned?: TopicName;
}

type MessageTarget = Extract<SeekTarget, { position: unknown }>;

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
  readonly #context: RequestContext;
  readonly #subscribe: SubscribeOptions;
  readonly #consumed: Consumed;

  constructor({ broker, subscribe }: { broker: BrokerApi; subscribe: SubscribeOptions }, consumed: Consumed) {
    this.#context = { broker, caller: subscribe.caller };
    this.#subscribe = subscribe;
    this.#consumed = consumed;
  }

  /** A seek to a message moves only that message's topic. `topicName` identifies it if this consumer did not deliver the message. */
  async seek(to: SeekTarget, topicName: string | undefined): Promise<Position | undefined> {
    const { subscription, isDurable } = this.#subscribe;
    const { wholes, routes, partitioned } = this.#movedBy(to, topicName);
    const [scalable] = this.#consumed.topics?.scalable ?? [];
    if (scalable !== undefined && !isDurable) throw scalableErrors.NOT_APPLICABLE('Seeking a NonDurable subscription', scalable.name.full);
    // Earlier acknowledgements must not follow an operation, and its reset notices must precede the response.
    if (wholes.length > 0) await this.#roundTrip();
    for (const name of wholes) await this.#apply(name, await seekAction(this.#context, name, subscription, to));
    if (wholes.length > 0) await this.#roundTrip();
    const starts = partitioned !== undefined && isMessage(to) ? await startsAt(this.#context, partitioned, to) : undefined;
    const targetOf = ({ partition = -1 }: TopicName): SeekTarget => (starts === undefined ? to : (starts[partition] ?? 'earliest'));
    const positions = await Promise.all(routes.map((route) => route.call((consumer) => consumer.seek(targetOf(route.topic)))));
    return positions.length === 1 ? positions[0] : undefined;
  }

  /** Whether a seek to this target lacks messages that have been deleted. */
  async hasGapFrom(to: SeekTarget, topicName: string | undefined): Promise<boolean> {
    if (typeof to === 'string') return false;
    const { wholes, routes, partitioned } = this.#movedBy(to, topicName);
    const names = partitioned === undefined ? [...wholes, ...routes.map(({ topic }) => topic)] : [partitioned];
    return (await Promise.all(names.map((name) => hasGapFrom(this.#context, name, to)))).includes(true);
  }

  async unsubscribe(): Promise<void> {
    const { subscription, consumerName } = this.#subscribe;
    const { wholes, routes } = this.#targets();
    if (wholes.length > 0) await this.#roundTrip();
    for (const name of wholes) await this.#apply(name, { kind: 'unsubscribe', subscription, isForced: false, consumerName });
    await Promise.all(routes.map((route) => route.call((consumer) => consumer.unsubscribe())));
  }

  #movedBy(to: SeekTarget, topicName: string | undefined): Targets {
    return isMessage(to) ? this.#holderOf(to.position, topicName) : this.#targets();
  }

  #targets(): Targets {
    const { topics } = this.#consumed;
    const routes = this.#consumed.routes();
    if (topics === undefined || !this.#subscribe.isDurable) return { wholes: [], routes };
    const wholes = new Map(topics.scalable.map(({ name }) => [name.full, name]));
    for (const name of routes.flatMap(({ topic }) => this.#wholeOf(topic) ?? [])) if (!wholes.has(name.full)) wholes.set(name.full, name);
    return { wholes: [...wholes.values()], routes: routes.filter(({ topic }) => !wholes.has(partitionedTopicOf(topic).full)) };
  }

  #holderOf(id: ClientMessageId, topicName: string | undefined): Targets {
    const { topics, sources } = this.#consumed;
    const source = sources?.sourceOf(id);
    // Also for a single candidate: the message's topic may have been deleted.
    const named = topicName !== undefined && topics?.isMultiTopic ? parseTopicName(topicName).full : undefined;
    const fits = (topic: TopicName): boolean => named === undefined || topic.full === named || partitionedTopicOf(topic).full === named;
    const candidates = sources?.candidates(id, this.#consumed.routes()) ?? this.#consumed.routes();
    const routes = candidates.filter(({ topic }) => fits(topic) && topics?.segmentsOf(topic) === undefined);
    const scalable = (topics?.scalable ?? []).filter((one) => fits(one.name) && (source === undefined || topics?.segmentsOf(source.topic) === one));
    if (routes.length + scalable.length !== 1) throw new Refused(400, 'the message id does not identify its topic: seek to a time, or on one topic');
    const whole = routes[0] && this.#wholeOf(routes[0].topic);
    if (whole === undefined) return { wholes: scalable.map(({ name }) => name), routes };
    if (this.#subscribe.isDurable) return { wholes: [whole], routes: [] };
    const partitions = this.#consumed.routes().filter(({ topic }) => this.#wholeOf(topic)?.full === whole.full);
    return { wholes: [], routes: partitions, ...(partitions.length > 1 && { partitioned: whole }) };
  }

  /** Undefined for a plain topic, and for a partition that the consumer has named itself. */
  #wholeOf(topic: TopicName): TopicName | undefined {
    const isPart = topic.partition !== undefined && topic.domain === 'persistent' && this.#consumed.topics?.isNamed(topic) === false;
    return isPart ? partitionedTopicOf(topic) : undefined;
  }

  async #apply(name: TopicName, action: Action): Promise<void> {
    const { gate, admin } = this.#context.broker;
    const { caller } = this.#context;
    const target = { topic: name.full, subscription: this.#subscribe.subscription };
    await gate.audit.change({ caller, action: action.kind, target }, admin.apply(name, action, { caller }));
  }

  /** Resolves when every route is attached, and its owner has handled the commands so far. */
  async #roundTrip(): Promise<void> {
    await Promise.allSettled(this.#consumed.routes().map((route) => route.call((consumer) => consumer.query('isEndOfTopic'))));
  }
}

function isMessage(to: SeekTarget): to is MessageTarget {
  return typeof to === 'object' && 'position' in to;
}

async function seekAction(context: RequestContext, name: TopicName, subscription: string, to: SeekTarget): Promise<Action> {
  const action = { kind: 'seek', subscription, publishTimeMs: 0 } as const;
  if (typeof to === 'string') return to === 'earliest' ? action : { ...action, publishTimeMs: Number.MAX_SAFE_INTEGER };
  if ('publishTimeMs' in to) return { ...action, publishTimeMs: to.publishTimeMs };
  return { ...action, starts: await startsAt(context, name, to) };
}

/** Other partitions, and unrelated segments, start at the time at which the broker stored the message. A part without an entry starts at `earliest`. */
async function startsAt(context: RequestContext, name: TopicName, to: MessageTarget): Promise<Record<number, InitialPosition>> {
  const topic = await StoredTopic.of(context, name);
  const { layout } = topic;
  const { partition: id = -1, ledgerId, entryId } = to.position as ClientMessageId;
  const own = topic.partOf(to.position);
  const storedAtMs = own && (await topic.call(own, 'storedAtMs', { ledgerId, entryId }));
  if (typeof storedAtMs !== 'number' && !(await topic.hasDeleted(to.position)))
    throw new Refused(400, `the message id does not belong to ${name.full}`);
  if (own === undefined) return {};
  const starts: Record<number, InitialPosition> = { [id]: to };
  for (const ancestor of layout ? ancestorsOf(layout, [id]) : []) starts[ancestor] = 'latest';
  for (const descendant of layout ? descendantsOf(layout, [id]) : []) starts[descendant] = 'earliest';
  await topic.each(topic.parts, async (part) => {
    if (numberOf(part) in starts || typeof storedAtMs !== 'number') return;
    const gap = await topic.call(part, 'gapAt', { storedAtMs });
    if (gap !== undefined) starts[numberOf(part)] = { position: idBefore(gap), isInclusive: false };
  });
  return starts;
}
