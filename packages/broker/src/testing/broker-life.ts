import { parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { below, DaybookError } from '@daybook/runtime';
import { type EventQueue, SimClock, type SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.ts';
import { ClusterWorld, type TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import type { SubscriptionType } from '../common/contract/topic.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import type { Topic } from '../topics/topic/topic.ts';
import { persistent } from '../topics/topic/topic.ts';
import { attach, consume, pick, produce, type Surroundings } from './life-clients.ts';
import { SubscriptionModel, type Tenure, TopicModel } from './life-model.ts';
import { checkBucket, drawTieredStorage } from './tiered-world.ts';

const types: readonly SubscriptionType[] = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'];
const workingMs = { from: 4_000, to: 20_000 };
const limitsOfNamespace = [
  { publishMaxMessageRate: { standalone: { publishThrottlingRateInMsg: 20 } } },
  { topicDispatchRate: { standalone: { dispatchThrottlingRateInMsg: 15 } } },
  { subscriptionDispatchRate: { standalone: { dispatchThrottlingRateInMsg: -1, dispatchThrottlingRateInByte: 500 } } },
  { max_unacked_messages_per_consumer: 2, max_unacked_messages_per_subscription: 5 },
  { backlog_quota_map: { destination_storage: { limitSize: 1000, limitTime: 0, policy: 'producer_request_hold' } } },
];
/** From the last fault until nobody has anything left. */
const settledMs = 120_000;

export interface BrokerLifeOptions {
  /** Told before anything happens: whoever prints a failure wants its trace. */
  onMade?(queue: EventQueue): void;
  print?: ((line: string) => void) | undefined;
}

/**
 * Brokers with producers and consumers of every type that come and go, while brokers and bookies are killed, topics are moved and the metadata is out of reach; what
 * consumers see is judged by a model. At the end everything that was stored is acknowledged, or with the dead letters. Rejects when a promise was broken.
 */
export async function runBrokerLife(seed: number, { onMade, print }: BrokerLifeOptions = {}): Promise<EventQueue> {
  const world = new ClusterWorld(seed);
  world.print = print;
  onMade?.(world.queue);
  const random = world.queue.random.fork('conditions');
  world.conditions = { hasCreepingClocks: random.chance(0.6), metadataLagMaxMs: random.chance(0.4) ? 200 : 0 };
  const bucketFaults = drawTieredStorage(world);
  world.detectsPartitions = world.queue.random.fork('partitions').chance(0.4);
  const life = new Life(world, print);
  await life.begin();
  await life.work();
  await life.settle();
  await checkBucket(world, bucketFaults);
  return world.queue;
}

interface Wanted {
  readonly name: string;
  readonly type: SubscriptionType;
  readonly hasDeadLetters: boolean;
}

class Life implements Surroundings {
  readonly clock: SimClock;
  readonly random: SimRandom;
  readonly isDeduplicated: boolean;
  phase: Surroundings['phase'] = 'working';
  readonly #world: ClusterWorld;
  readonly #print: ((line: string) => void) | undefined;
  readonly #tenures = new Map<TestBroker, Tenure>();
  readonly #subscriptions: SubscriptionModel[] = [];
  readonly #topics: TopicModel[] = [];
  readonly #partitioned: { readonly name: TopicName; partitions: number; readonly subscriptions: readonly Wanted[] }[] = [];
  #startedCount = 0;
  #faults: Promise<void> = Promise.resolve();
  #onBusy: ((topic: string) => void) | undefined;
  #violation: string | undefined;

  constructor(world: ClusterWorld, print: ((line: string) => void) | undefined) {
    this.#world = world;
    this.#print = print;
    this.clock = new SimClock(world.queue, { name: 'clients' });
    this.random = world.queue.random.fork('life');
    this.isDeduplicated = this.random.chance(0.5);
  }

  live(): readonly TestBroker[] {
    return [...this.#tenures].filter(([, { isOver }]) => isOver !== true).map(([broker]) => broker);
  }

  tenureOf(broker: TestBroker): Tenure {
    return this.#tenures.get(broker) as Tenure;
  }

  violate(text: string): void {
    this.note('VIOLATED', text);
    this.#violation ??= text;
  }

  note(who: string, text: string): void {
    this.#world.queue.trace.record(this.#world.queue.nowMs, who, text);
    this.#print?.(`${this.#world.queue.nowMs.toFixed(2)} ${who} ${text}`);
  }

  async begin(): Promise<void> {
    const { random } = this;
    for (let i = 0; i < 2; i++) await this.#world.complete(this.#startBroker());
    for (let number = 1 + below(random, 3); number > 0; number--) {
      const name = parseTopicName(`t${number}`);
      const subscriptions = Array.from({ length: 1 + below(random, 3) }, (_, index): Wanted => {
        const type = pick(random, types) as SubscriptionType;
        return { name: `${type}-${index + 1}`, type, hasDeadLetters: type === 'Shared' && random.chance(0.5) };
      });
      const isPartitioned = random.chance(0.3);
      if (isPartitioned) {
        await this.#world.complete(this.#anyBroker().partitionedTopics.create(name, 1, new Map(), testCaller));
        this.#partitioned.push({ name, partitions: 1, subscriptions });
      }
      const topic = isPartitioned ? partitionOf(name, 0) : name;
      for (const { name: subscription } of subscriptions) await this.#world.complete(this.#createSubscription(topic, subscription));
      this.#use(topic, subscriptions);
    }
  }

  /** Clients come to a topic, which has its subscriptions. */
  #use(name: TopicName, subscriptions: readonly Wanted[]): void {
    const topic = new TopicModel(name.local);
    this.#topics.push(topic);
    for (const { name: subscription, type, hasDeadLetters } of subscriptions) {
      const letters = parseTopicName(`${partitionedTopicOf(name).local}-${name.partition ?? 'whole'}-${subscription}-dead`);
      const deadLetters = hasDeadLetters ? new TopicModel(letters.local, topic) : undefined;
      const model = new SubscriptionModel(topic, { name: subscription, type, deadLetters });
      if (deadLetters === undefined) {
        this.#consume(name, model);
        continue;
      }
      const begin = () => {
        this.#consume(letters, new SubscriptionModel(deadLetters, { name: 'letters', type: 'Shared' }));
        this.#consume(name, model);
      };
      this.#run(this.#createSubscription(letters, 'letters').then(begin));
    }
    for (let producer = 1 + below(this.random, 3); producer > 0; producer--)
      this.#run(produce(this, { topic, name, id: `${name.local}-p${producer}` }));
  }

  async #createSubscription(topic: TopicName, subscription: string): Promise<void> {
    const open = async (found: Topic) => {
      if (!found.subscriptionNames.includes(subscription)) await found.createSubscription(subscription, 'earliest', testCaller);
    };
    while ((await attach(this, topic, { open })) === undefined) await this.clock.sleep(100);
  }

  #consume(name: TopicName, model: SubscriptionModel): void {
    this.#subscriptions.push(model);
    for (let number = 1 + below(this.random, 4); number > 0; number--)
      this.#run(consume(this, { model, name, id: `${name.local}-${model.name}-c${number}` }));
  }

  #anyBroker(): Broker {
    const [{ broker }] = this.live() as [TestBroker];
    return broker;
  }

  async work(): Promise<void> {
    this.#faults = this.#goWrong();
    this.#run(this.#faults);
    this.#run(this.#erase());
    await this.#runUntil(() => false, this.random.between(workingMs.from, workingMs.to));
  }

  async settle(): Promise<void> {
    this.phase = 'settling';
    this.note('nemesis', 'heal');
    // Nobody knows which messages become dead letters.
    const judged = this.#subscriptions.filter(({ topic }) => topic.source === undefined);
    const open = () => judged.flatMap((model) => model.unsettled().map((text) => `${model.name} lacks ${text}`));
    if (!(await this.#runUntil(() => open().length === 0, settledMs))) {
      const left = open();
      const why = judged.filter((model) => model.unsettled().length > 0).map((model) => `${model.name}: ${this.#reasonOf(model)}`);
      this.violate(
        `${left.length} messages are not acknowledged ${settledMs} ms after the last fault: ${left.slice(0, 5).join('; ')}. ${why.join('; ')}`,
      );
      this.#stop();
    }
    this.phase = 'over';
    await this.#world.complete(this.#faults);
    for (const { broker } of this.live()) await this.#world.complete(broker.close());
  }

  /** What the topic's broker says. */
  #reasonOf({ topic, name }: SubscriptionModel): string {
    const loaded = this.live().filter(({ broker }) => broker.topics.isLoaded(parseTopicName(topic.name)));
    const topics = loaded.flatMap(({ broker }) => [...broker.topics.loaded()].filter((found) => found.name.local === topic.name));
    return topics.map((found) => found.stats().subscriptions[name]?.reason ?? 'no reason').join(', ') || 'nobody serves it';
  }

  async #runUntil(done: () => boolean, withinMs: number): Promise<boolean> {
    const { queue } = this.#world;
    for (const endMs = queue.nowMs + withinMs; queue.nowMs < endMs;) {
      if (done()) return true;
      await queue.run({ untilMs: Math.min(endMs, queue.nowMs + 500), eventsMax: 1_000_000 });
      this.#stop();
    }
    return done();
  }

  #stop(): void {
    if (this.#violation !== undefined) throw this.#world.queue.failure(this.#violation);
  }

  #run(work: Promise<void>): void {
    work.catch((error: unknown) => this.violate(`a client failed: ${error instanceof Error ? error.stack : String(error)}`));
  }

  async #startBroker(): Promise<void> {
    const brokerId = `broker-${++this.#startedCount}:8080`;
    this.note('nemesis', `starts ${brokerId}`);
    const broker = await this.#world.start(brokerId, { brokerDeduplicationEnabled: this.isDeduplicated });
    this.#tenures.set(broker, { brokerId });
  }

  /** In a quarter of the seeds. An erasure trims, loads and unloads topics and deletes orphans, and must lose nothing by that. */
  async #erase(): Promise<void> {
    const random = this.#world.queue.random.fork('erasure');
    if (!random.chance(0.25)) return;
    while (this.phase === 'working') {
      const leader = pick(random, this.live());
      this.note('nemesis', 'erases');
      void leader?.broker.erasure.start().catch(expected);
      await this.clock.sleep(random.between(500, 4_000));
    }
  }

  async #goWrong(): Promise<void> {
    const { random, clock } = this;
    const faults = [
      () => this.#killBroker(),
      () => this.#closeBroker(),
      () => this.#unload(),
      () => this.#killBookie(),
      () => this.#cutOff(),
      () => this.#limit(),
      () => this.#grow(),
      () => this.#seek(),
      ...(this.#world.detectsPartitions ? [() => this.#cutOffFromBookies()] : []),
    ];
    while (this.phase === 'working') {
      await clock.sleep(random.between(100, 3_000));
      if (this.phase === 'working') await pick(random, faults)?.();
    }
  }

  busy(topic: string): void {
    const wake = this.#onBusy;
    this.#onBusy = undefined;
    wake?.(topic);
  }

  /** One that is in the middle of something; undefined when there is none for a while. */
  async #busyBroker(): Promise<TestBroker | undefined> {
    const busy = new Promise<string>((resolve) => {
      this.#onBusy = resolve;
    });
    const topic = await Promise.race([busy, this.clock.sleep(3_000)]);
    await this.clock.sleep(this.random.between(0, 5));
    return topic === undefined ? undefined : this.live().find(({ broker }) => broker.topics.isLoaded(parseTopicName(topic)));
  }

  async #killBroker(): Promise<void> {
    // What is under way is then on one bookie and not on the other: stored, and not answered.
    const slow = this.#world.bookies.bookie(`b${1 + below(this.random, 3)}`);
    if (this.random.chance(0.5)) slow.stall();
    const broker = this.random.chance(0.3) ? pick(this.random, this.live()) : await this.#busyBroker();
    slow.resume();
    if (broker === undefined || this.live().length < 2) return;
    this.note('nemesis', `kills ${broker.broker.brokerId}`);
    Object.assign(this.tenureOf(broker), { lostAtMs: this.clock.monoMs(), isOver: true });
    broker.crash();
    await this.clock.sleep(this.random.between(0, 3_000));
    await this.#startBroker();
  }

  async #closeBroker(): Promise<void> {
    const broker = pick(this.random, this.live());
    if (broker === undefined || this.live().length < 2) return;
    this.note('nemesis', `ends ${broker.broker.brokerId}`);
    await this.#startBroker();
    await broker.broker.announceEnd();
    await broker.broker.close();
    this.tenureOf(broker).isOver = true;
  }

  async #unload(): Promise<void> {
    const topic = pick(this.random, this.#topics) as TopicModel;
    const name = parseTopicName(topic.name);
    for (const { broker } of this.live()) {
      if (!(await broker.owner(name)).isSelf) continue;
      this.note('nemesis', `unloads ${topic.name}`);
      await broker.topics.unload(name).catch(expected);
    }
  }

  async #killBookie(): Promise<void> {
    const bookie = `b${1 + below(this.random, 3)}`;
    this.note('nemesis', `kills ${bookie}`);
    const fault = () => {
      for (const subscription of this.#subscriptions) subscription.bookieFaultMs = this.clock.monoMs();
    };
    fault();
    this.#world.bookies.kill(bookie);
    await this.clock.sleep(this.random.between(100, 5_000));
    this.#world.bookies.restart(bookie);
    fault();
  }

  /** A partitioned topic gets one more; whatever happens next may happen in the middle of it. */
  async #grow(): Promise<void> {
    const topic = pick(this.random, this.#partitioned);
    if (topic === undefined) return;
    const { name, partitions, subscriptions } = topic;
    this.note('nemesis', `gives ${name.local} one more partition than ${partitions}`);
    const { partitionedTopics } = this.#anyBroker();
    const growing = partitionedTopics.grow(name, partitions + 1, testCaller).catch(expected);
    await Promise.race([growing, this.clock.sleep(this.random.between(0, 100))]);
    const found = (await this.#anyBroker().partitionedTopics.find(name))?.partitions ?? 0;
    for (; topic.partitions < found; topic.partitions++) this.#use(partitionOf(name, topic.partitions), subscriptions);
  }

  async #seek(): Promise<void> {
    // What comes again is given up again: those would get their letters twice.
    const model = pick(
      this.random,
      this.#subscriptions.filter(({ deadLetters, topic }) => deadLetters === undefined && topic.source === undefined),
    );
    if (model === undefined) return;
    const to = this.random.chance(0.5) ? 'earliest' : 'latest';
    this.note('nemesis', `moves ${model.name} of ${model.topic.name} to ${to}`);
    model.movingBegan();
    const open = (topic: Topic) => persistent(topic, 'A test').seek(model.name, to, testCaller);
    // Otherwise it may still happen.
    if ((await attach(this, parseTopicName(model.topic.name), { open })) !== undefined) model.moved();
  }

  /** Makes clients wait, which must lose nothing. */
  async #limit(): Promise<void> {
    const limits: object = Object.assign({}, ...limitsOfNamespace.filter(() => this.random.chance(0.35)));
    this.note('nemesis', `limits all topics: ${JSON.stringify(limits)}`);
    const before = await this.#changePolicies((policies) => ({ ...policies, ...limits }));
    await this.clock.sleep(this.random.between(100, 5_000));
    this.note('nemesis', 'lifts the limits');
    await this.#changePolicies(() => before);
  }

  /** Returns those before. */
  async #changePolicies(change: (policies: Record<string, unknown>) => Record<string, unknown>): Promise<Record<string, unknown>> {
    let before: Record<string, unknown> = {};
    await this.#anyBroker().directory.updateNamespace('public/default', (policies) => {
      before = policies;
      return change(policies);
    });
    return before;
  }

  /** Too briefly for the broker to withdraw, or long enough. The other brokers still reach the bookies. */
  async #cutOffFromBookies(): Promise<void> {
    const broker = pick(this.random, this.live());
    if (broker === undefined || this.live().length < 2) return;
    this.note('nemesis', `cuts ${broker.broker.brokerId} off from the bookies`);
    this.tenureOf(broker).lostAtMs = this.clock.monoMs();
    for (const bookieId of this.#world.bookies.bookies.keys()) broker.links.unreachableBookies.add(bookieId);
    await this.clock.sleep(this.random.between(100, 20_000));
    broker.links.unreachableBookies.clear();
    // Its requests time out, and it rejoins.
    await this.clock.sleep(10_000);
    this.#tenures.set(broker, { brokerId: broker.broker.brokerId });
  }

  /** Shorter than a session lasts, or longer. */
  async #cutOff(): Promise<void> {
    const broker = pick(this.random, this.live());
    if (broker === undefined || this.live().length < 2) return;
    this.note('nemesis', `cuts ${broker.broker.brokerId} off from the metadata`);
    this.tenureOf(broker).lostAtMs = this.clock.monoMs();
    broker.store.suspend();
    await this.clock.sleep(this.random.between(100, 15_000));
    broker.store.resume();
    // Until then it may not have noticed that its session has ended.
    await this.clock.sleep(2_000);
    this.#tenures.set(broker, { brokerId: broker.broker.brokerId });
  }
}

function expected(error: unknown): undefined {
  if (!(error instanceof DaybookError)) throw error;
}
