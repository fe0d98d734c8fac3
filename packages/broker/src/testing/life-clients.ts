import { batchIn, encodeSharedBatch, MessageEncoder, type OutgoingMessage, type Position, parseTopicName, type TopicName } from '@daybook/proto';
import { below, DaybookError } from '@daybook/runtime';
import type { SimClock, SimRandom } from '@daybook/runtime/sim';
import type { TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import type {
  ConsumerSession,
  Delivery,
  EndReason,
  MessageIds,
  ProducerSession,
  SubscribeOptions,
  TopicConsumer,
  TopicProducer,
} from '../common/contract/topic.ts';
import { testCaller, testSubscription, textOf } from '../features/subscriptions/testing/topic-world.ts';
import type { Topic } from '../topics/topic/topic.ts';
import type { Holder, Place, Sent, SubscriptionModel, Tenure, TopicModel } from './life-model.ts';

/** `settling`: nothing goes wrong any more, and everything has to come to an end. */
export type Phase = 'working' | 'settling' | 'over';

/** What clients know of the cluster they talk to. */
export interface Surroundings {
  readonly clock: SimClock;
  readonly random: SimRandom;
  /** Those whose process runs, frozen or not. */
  live(): readonly TestBroker[];
  tenureOf(broker: TestBroker): Tenure;
  readonly phase: Phase;
  /** Then producers keep their names, and send again what was not answered. */
  readonly isDeduplicated: boolean;
  /** Something is under way at the broker of this topic: a good moment for it to die. */
  busy(topic: string): void;
  violate(text: string): void;
  note(who: string, text: string): void;
}

interface Attached {
  readonly broker: TestBroker;
  readonly tenure: Tenure;
}

/** As long as a client waits for an answer. */
const patienceMs = 3_000;

/** Finds the topic's broker and does something there; undefined when that did not work out. What comes too late is undone. */
export async function attach<T>(
  around: Surroundings,
  name: TopicName,
  { open, undo }: { open(topic: Topic, at: Attached): Promise<T>; undo?(made: T): void },
): Promise<(Attached & { made: T }) | undefined> {
  const { clock, random } = around;
  const any = pick(random, around.live());
  if (any === undefined) return undefined;
  let isLate = false;
  const attaching = async () => {
    const { brokerId } = await any.broker.owner(name);
    const broker = around.live().find((one) => one.broker.brokerId === brokerId);
    // Nobody listens there.
    if (broker === undefined) {
      await any.broker.brokers.strikeOff(brokerId);
      return;
    }
    const topic = await broker.broker.topics.load(name, { create: true });
    const at = { broker, tenure: around.tenureOf(broker) };
    const made = await open(topic, at);
    if (isLate) undo?.(made);
    return { ...at, made };
  };
  const tooLate = clock.sleep(patienceMs).then(() => {
    isLate = true;
    return undefined;
  });
  try {
    return await Promise.race([attaching(), tooLate]);
  } catch (error) {
    if (!(error instanceof DaybookError)) throw error;
    return undefined;
  }
}

export function pick<T>(random: SimRandom, list: readonly T[]): T | undefined {
  return list[below(random, list.length)];
}

const keysCount = 6;
const batchMessagesMax = 6;

/** Messages that are published as one entry: a single one, or a batch of one key. */
type Group = readonly Sent[];

interface ProducerParts {
  readonly topic: TopicModel;
  readonly name: TopicName;
  readonly id: string;
}

/** Publishes numbered messages. What is not answered may be stored or not: without deduplication it is not sent again, so that each is there once either way. */
export async function produce(around: Surroundings, { topic, name, id }: ProducerParts): Promise<void> {
  const { clock, random } = around;
  const isBatching = random.chance(0.5);
  let number = 0;
  const next = (publishTimeMs: number): Group => {
    const deliverAtMs = random.chance(0.1) ? publishTimeMs + Math.round(random.between(1, 5_000)) : undefined;
    const key = `key-${below(random, keysCount)}`;
    // What is delayed has an entry for itself.
    const count = isBatching && deliverAtMs === undefined ? 1 + below(random, batchMessagesMax) : 1;
    const group = Array.from({ length: count }, () => ({ text: `${id}-${number}`, number: number++, key, deliverAtMs, isStored: false }));
    for (const sent of group) topic.sent.set(sent.text, sent);
    return group;
  };
  let unanswered: readonly Group[] = [];
  while (around.phase === 'working') {
    const session = new LifeProducer();
    const producerName = around.isDeduplicated || random.chance(0.5) ? id : undefined;
    const open = (found: Topic, { tenure }: Attached) => {
      session.tenure = tenure;
      return found.addProducer({ producerName, initialSequenceId: undefined, caller: testCaller }, session);
    };
    const attached = await attach(around, name, { open, undo: (made) => made.close() });
    if (attached !== undefined) {
      await publishFor(around, { session, attached, again: unanswered, next, topic, lastsMs: random.between(500, 10_000) });
      if (around.isDeduplicated) unanswered = [...session.failed, ...session.unanswered];
    }
    await clock.sleep(random.between(20, 300));
  }
}

interface Publishing {
  readonly session: LifeProducer;
  readonly attached: Attached & { readonly made: TopicProducer };
  readonly again: readonly Group[];
  readonly next: (publishTimeMs: number) => Group;
  readonly topic: TopicModel;
  readonly lastsMs: number;
}

async function publishFor(around: Surroundings, { session, attached, again, next, topic, lastsMs }: Publishing): Promise<void> {
  const { clock, random } = around;
  const { made: producer, tenure, broker } = attached;
  const untilMs = clock.monoMs() + lastsMs;
  const isOver = () => session.hasEnded || tenure.isOver === true || clock.monoMs() >= untilMs;
  for (const group of again) session.publish(producer, group);
  while (!isOver()) {
    for (let count = 1 + below(random, 5); count > 0 && !producer.isFull && !isOver(); count--)
      session.publish(producer, next(broker.clock.wallMs()));
    around.busy(topic.name);
    await clock.sleep(random.between(1, 200));
  }
  // Answers that are on their way.
  for (let waited = 0; waited < 20 && session.unanswered.length > 0 && tenure.isOver !== true; waited++) await clock.sleep(100);
  if (tenure.isOver !== true && !session.hasEnded) producer.close();
}

class LifeProducer implements ProducerSession {
  readonly unanswered: Group[] = [];
  readonly failed: Group[] = [];
  tenure: Tenure | undefined;
  hasEnded = false;

  publish(producer: TopicProducer, group: Group): void {
    const { producerName } = producer;
    const publishTimeMs = 0;
    const messages = group.map(({ text, key, deliverAtMs, number }): OutgoingMessage => {
      return { sequenceId: producer.nextSequenceId(BigInt(number)), publishTimeMs, key, payload: Buffer.from(text), deliverAtMs };
    });
    const [first] = messages as [OutgoingMessage];
    const facts = { producerName, sequenceId: BigInt(first.sequenceId), publishTimeMs, partitionKey: first.key, deliverAtMs: first.deliverAtMs };
    this.unanswered.push(group);
    if (messages.length === 1) producer.publish(new MessageEncoder(producerName).encode(first), facts);
    else {
      const highestSequenceId = BigInt(messages.at(-1)?.sequenceId ?? 0);
      producer.publish(encodeSharedBatch(producerName, messages), { ...facts, highestSequenceId, messagesInBatch: messages.length });
    }
  }

  published(_first: Position, count: number): void {
    // A dead broker answers nobody.
    if (this.tenure?.isOver === true) return;
    for (const group of this.unanswered.splice(0, count)) for (const sent of group) sent.isStored = true;
  }

  /** It may be stored all the same. */
  publishFailed(count: number): void {
    if (this.tenure?.isOver === true) return;
    this.failed.push(...this.unanswered.splice(0, count));
  }

  ended(): void {
    this.hasEnded = true;
  }
}

interface ConsumerParts {
  readonly model: SubscriptionModel;
  readonly name: TopicName;
  readonly id: string;
}

/** Receives, and acknowledges, gives back, holds or leaves, as chance has it; when everything settles it takes all there is. */
export async function consume(around: Surroundings, parts: ConsumerParts): Promise<void> {
  const { clock, random } = around;
  for (let life = 1; around.phase !== 'over'; life++) {
    const session = new LifeConsumer(around, parts, `${parts.id}.${life}`);
    const attached = await attach(around, parts.name, {
      open: async (topic, at) => {
        session.tenure = at.tenure;
        session.consumer = await topic.subscribe(session.options(), session);
        return session;
      },
      undo: () => session.consumer?.close(),
    });
    if (attached !== undefined) {
      const untilMs = clock.monoMs() + random.between(1_000, 20_000);
      const began = around.phase;
      // What it holds comes to somebody else.
      const isTired = () => (began === 'working' && clock.monoMs() > untilMs) || around.phase !== began;
      while (!session.isGone && !isTired()) await clock.sleep(100);
    }
    session.leave();
    if (around.phase === 'working') await clock.sleep(random.between(20, 2_000));
    else await clock.sleep(100);
  }
}

class LifeConsumer implements ConsumerSession, Holder {
  readonly name: string;
  readonly ackTimeoutMs: number | undefined;
  tenure: Tenure = { brokerId: '' };
  consumer: TopicConsumer | undefined;
  isWritable = true;
  hasEnded = false;
  readonly #around: Surroundings;
  readonly #parts: ConsumerParts;
  readonly #isCumulative: boolean;

  constructor(around: Surroundings, parts: ConsumerParts, name: string) {
    const { random } = around;
    const { type } = parts.model;
    this.name = name;
    this.#around = around;
    this.#parts = parts;
    this.#isCumulative = (type === 'Exclusive' || type === 'Failover') && random.chance(0.3);
    this.ackTimeoutMs = random.chance(0.2) ? 1_000 + below(random, 2_000) : undefined;
  }

  options(): SubscribeOptions {
    const { model } = this.#parts;
    const { random } = this.#around;
    const deadLetters = model.deadLetters && { maxRedeliverCount: 2, topic: parseTopicName(model.deadLetters.name) };
    return {
      ...testSubscription,
      subscription: model.name,
      // It is there already, also on a partition that was just added.
      initial: 'latest',
      type: model.type,
      negativeAckDelayMs: below(random, 500),
      ackTimeoutMs: this.ackTimeoutMs ?? 0,
      flow: { kind: 'window', size: 1 + below(random, 50) },
      deadLetters,
    };
  }

  deliver(deliveries: readonly Delivery[]): void {
    if (this.isGone) return;
    const { clock, random } = this.#around;
    for (const { text, place, batchSize } of deliveries.flatMap(messagesOf)) {
      const seen = { text, place, nowMs: clock.monoMs(), wallMs: clock.wallMs() };
      const problem = this.#parts.model.delivered(this, seen);
      if (problem !== undefined) this.#around.violate(problem);
      const { source } = this.#parts.model.topic;
      if (source !== undefined) this.#around.busy(source.name);
      const isHeld = this.#around.phase === 'working' && random.chance(0.03);
      const answer = { text, id: batchSize === undefined ? place : { ...place, batchIndexes: [place.batchIndex], batchSize } };
      if (!isHeld) clock.after(random.between(0, this.#around.phase === 'working' ? 300 : 5), () => this.#answer(answer));
    }
  }

  ended(_reason: EndReason): void {
    this.hasEnded = true;
    this.#parts.model.left(this);
  }

  leave(): void {
    if (this.consumer !== undefined && !this.isGone) this.consumer.close({ isClean: this.#around.random.chance(0.5) });
    this.ended('unloaded');
  }

  get isGone(): boolean {
    return this.#around.phase === 'over' || this.hasEnded || this.tenure.isOver === true;
  }

  #answer(answer: { readonly text: string; readonly id: MessageIds }): void {
    const { text, id } = answer;
    const { clock, random, phase } = this.#around;
    const { model } = this.#parts;
    if (this.isGone) return;
    // Messages may come before the subscription says that it is there.
    if (this.consumer === undefined) {
      clock.after(10, () => this.#answer(answer));
      return;
    }
    const givesBack = model.deadLetters === undefined ? 0.1 : 0.7;
    if (phase === 'working' && random.chance(givesBack)) {
      model.givenBack(text);
      this.consumer.negativeAcknowledge([id]);
    } else if (this.#isCumulative) {
      model.acknowledgedUpTo(text, this, clock.monoMs());
      this.consumer.acknowledge([id], { isCumulative: true });
    } else {
      model.acknowledged(text, this, clock.monoMs());
      this.consumer.acknowledge([id]);
    }
  }
}

interface Received {
  readonly text: string;
  readonly place: Place;
  /** Undefined for one that has its entry for itself. */
  readonly batchSize: number | undefined;
}

/** Those that are not acknowledged yet. */
export function messagesOf(delivery: Delivery): Received[] {
  const { position } = delivery.entry;
  const batch = delivery.message && batchIn(delivery.message);
  if (batch === undefined) return [{ text: textOf(delivery), place: { ...position, batchIndex: -1 }, batchSize: undefined }];
  const received = batch.map(({ payload }, batchIndex) => ({
    text: payload.toString(),
    place: { ...position, batchIndex },
    batchSize: batch.length,
  }));
  return received.filter(({ place }) => !delivery.acknowledgedIndexes.includes(place.batchIndex));
}
