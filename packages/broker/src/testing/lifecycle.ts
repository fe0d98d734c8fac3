import { isDeepStrictEqual } from 'node:util';
import { paths } from '@daybook/metadata';
import type { TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import { below, DaybookError } from '@daybook/runtime';
import type { SimClock, SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.ts';
import type { ClusterWorld, TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import { changeRecord } from '../cluster/policies/records.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import type { Topic } from '../topics/topic/topic.ts';
import { persistent } from '../topics/topic/topic.ts';
import { pick } from './life-clients.ts';
import type { Drained } from './lifecycle-clients.ts';
import { publishAll, receiver, storedTexts } from './lifecycle-clients.ts';
import type { DrawnPolicies, LogModel } from './lifecycle-model.ts';
import { drawHarmlessPolicies, drawPolicies, KeptTopic } from './lifecycle-model.ts';

const namespaceName = 'public/lifecycle';
const subscription = 's';
const stepsCount = 22;

/**
 * The second act of the `broker` world: one event at a time, over hours, under random combinations of policies. It
 * checks that a message disappears only for a documented reason, that each redelivery has a cause, and that clients
 * never stall.
 */
export async function runLifecycle(world: ClusterWorld, print: ((line: string) => void) | undefined): Promise<void> {
  const run = new Lifecycle(world, print).run().then(
    () => undefined,
    (error: Error) => error,
  );
  const error = await world.queue.complete(run, { withinMs: 100 * 3_600_000 });
  if (error !== undefined) throw world.queue.failure(error.message);
}

function check(isRight: boolean, violation: string): void {
  if (!isRight) throw new Error(violation);
}

class Lifecycle {
  readonly #world: ClusterWorld;
  readonly #print: ((line: string) => void) | undefined;
  readonly #clock: SimClock;
  readonly #random: SimRandom;
  readonly #brokers: TestBroker[] = [];
  readonly #topics: KeptTopic[] = [];
  #policies: DrawnPolicies = {};
  #counter = 0;

  constructor(world: ClusterWorld, print: ((line: string) => void) | undefined) {
    this.#world = world;
    this.#print = print;
    this.#clock = world.clock;
    this.#random = world.queue.random.fork('lifecycle');
  }

  async run(): Promise<void> {
    // The sessions of the first act's dead brokers expire.
    await this.#clock.sleep(15_000);
    for (let i = 0; i < 2; i++) await this.#startBroker();
    await this.#broker.directory.createNamespace(namespaceName, {});
    await this.#changeNamespace();
    for (const local of ['plain', 'divided']) this.#topics.push(await this.#create(parseTopicName(`${namespaceName}/${local}`)));
    const events: Record<string, (topic: KeptTopic, log: LogModel) => Promise<void>> = {
      publish: (_, log) => this.#publish(log),
      consume: (topic, log) => this.#consume(topic, log),
      'publish and consume': (topic, log) => this.#publish(log).then(() => this.#consume(topic, log)),
      'namespace policies': () => this.#changeNamespace(),
      'topic policies': (topic) => this.#changeTopic(topic),
      grow: (topic) => this.#grow(topic),
      recreate: (topic) => this.#recreate(topic),
      'skip or reset': (_, log) => this.#skipOrReset(log),
      redrive: (topic) => this.#redrive(topic),
      move: (_, log) => this.#move(log),
      restart: () => this.#restart(),
      'full disks': () => this.#fillDisks(),
      idle: () => this.#clock.sleep(this.#random.chance(0.2) ? this.#random.between(1, 5) * 3_600_000 : 200_000),
    };
    for (let step = 0; step < stepsCount; step++) {
      const topic = pick(this.#random, this.#topics)!;
      const log = pick(this.#random, topic.logs)!;
      const [name, event] = pick(this.#random, Object.entries(events))!;
      this.#world.queue.trace.record(this.#clock.monoMs(), 'lifecycle', `${name} ${log.name.local}`);
      this.#print?.(`${this.#clock.monoMs().toFixed(2)} lifecycle ${name} ${log.name.local}`);
      await event(topic, log);
      // Acknowledgements become durable, and policies reach every broker.
      await this.#clock.sleep(2000);
      this.#age();
    }
    for (const topic of this.#topics) {
      await this.#checkStored(topic);
      for (const log of topic.logs) await this.#consume(topic, log);
    }
  }

  get #broker(): Broker {
    return pick(this.#random, this.#brokers)!.broker;
  }

  async #startBroker(): Promise<void> {
    this.#brokers.push(await this.#world.start(`lifecycle-${this.#counter++}:8080`));
    await this.#clock.sleep(1000);
  }

  /** Retries while the topic changes hands or is being deleted as inactive. */
  async #atOwner<T>(name: TopicName, act: (broker: Broker) => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        const { brokerId } = await this.#broker.owner(name);
        return await act(this.#brokers.find(({ broker }) => broker.brokerId === brokerId)!.broker);
      } catch (error) {
        if (!(error instanceof DaybookError) || error.retry === 'never' || attempt === 20) throw error;
      }
      await this.#clock.sleep(500);
    }
  }

  /** Runs `act` while a producer keeps the topic active. */
  async #using<T>(name: TopicName, act: (topic: Topic) => Promise<T>): Promise<T> {
    const [topic, { producer }] = await this.#atOwner(name, async ({ topics }) => {
      const loaded = await topics.load(name, { create: true });
      return [loaded, await this.#world.attachProducer(loaded)] as const;
    });
    return act(topic).finally(() => producer.close());
  }

  #age(): void {
    for (const topic of this.#topics) topic.age(this.#policies, this.#clock.wallMs());
  }

  async #create(name: TopicName): Promise<KeptTopic> {
    const topic = new KeptTopic(name, name.local === 'divided', parseTopicName(`${namespaceName}/failed-${this.#counter++}`));
    if (topic.isPartitioned) {
      await this.#broker.partitionedTopics.create(name, 1, new Map(), testCaller);
      // As an earlier release creates it: its policies stay on the partitions until it grows.
      if (this.#random.chance(0.5)) await changeRecord(this.#brokers[0]!.store, paths.partitionedTopic(name), ({ policies: _, ...rest }) => rest);
    }
    await this.#checkStored(topic);
    if (this.#random.chance(0.5)) await this.#changeTopic(topic);
    await this.#publish(topic.logs[0]!);
    if (this.#random.chance(0.5)) await this.#grow(topic);
    return topic;
  }

  async #recreate(topic: KeptTopic): Promise<void> {
    await this.#checkStored(topic);
    const remove = (name: TopicName) => this.#atOwner(name, ({ topics }) => topics.delete(name, { force: true }));
    if (topic.isPartitioned) await this.#broker.partitionedTopics.delete(topic.name, { force: false }, remove, testCaller);
    else await this.#using(topic.name, () => remove(topic.name));
    this.#topics[this.#topics.indexOf(topic)] = await this.#create(topic.name);
  }

  async #changeNamespace(): Promise<void> {
    const drawn = { ...drawHarmlessPolicies(this.#random), ...drawPolicies(this.#random) };
    await this.#broker.directory.updateNamespace(namespaceName, (before) => ({ ...before, ...drawn }));
    await this.#clock.sleep(2000);
    this.#age();
    this.#policies = drawn;
  }

  async #changeTopic(topic: KeptTopic): Promise<void> {
    const drawn = drawPolicies(this.#random);
    const { partitionedTopics } = this.#broker;
    if ((await partitionedTopics.find(topic.name))?.policies !== undefined) {
      for (const [field, value] of Object.entries(drawn)) await partitionedTopics.setPolicy(topic.name, field, value);
      for (const { broker } of this.#brokers) await broker.partitionedTopics.refreshPolicies(topic.name);
    } else {
      for (const { name } of topic.logs) {
        await this.#using(name, async (loaded) => {
          for (const [field, value] of Object.entries(drawn)) await loaded.setPolicy(field, value);
        });
      }
    }
    this.#age();
    topic.policies = drawn;
  }

  async #grow(topic: KeptTopic): Promise<void> {
    if (!topic.isPartitioned) return;
    await this.#broker.partitionedTopics.grow(topic.name, topic.logs.length + 1, testCaller);
    topic.addLog();
  }

  /** A plain topic may have been deleted as inactive, together with its subscription. A new partition must have inherited it. */
  async #subscribe(topic: Topic): Promise<void> {
    if (!topic.name.partition && !topic.subscriptionNames.includes(subscription)) await topic.createSubscription(subscription, 'latest', testCaller);
  }

  #expect(log: LogModel, text: string): void {
    log.messages.push({ text, publishedMs: this.#clock.wallMs(), isOwed: true, isRetained: true, isAcknowledged: false });
  }

  #publish(log: LogModel): Promise<void> {
    return this.#using(log.name, async (topic) => {
      await this.#subscribe(topic);
      const texts = Array.from({ length: 1 + below(this.#random, 25) }, () => `m${this.#counter++}`);
      for (const text of texts) this.#expect(log, text);
      await publishAll(topic, texts, this.#clock, this.#random);
    });
  }

  /** One consumer gets the backlog exactly once, although others come and close cleanly. It may then fail one message. */
  #consume(model: KeptTopic, log: LogModel): Promise<void> {
    return this.#using(log.name, async (topic) => {
      const type = pick(this.#random, ['Failover', 'Failover', 'Shared', 'Key_Shared'] as const)!;
      const options = {
        type,
        initial: 'latest',
        negativeAckDelayMs: 100,
        deadLetters: { maxRedeliverCount: 1, topic: model.deadLetterTopic },
      } as const;
      const { consumer, received, quiet } = await receiver(
        topic,
        { ...options, consumerName: 'b', priorityLevel: 1, flow: { kind: 'credit' } },
        this.#clock,
      );
      const visitor = await receiver(topic, { ...options, consumerName: 'a' }, this.#clock);
      await this.#clock.sleep(200);
      visitor.consumer.close({ isClean: true });
      consumer.permit(10_000);
      await quiet();
      this.#checkReceived(log, received);
      const first = received.splice(0);
      const owed = log.messages.filter(({ isOwed }) => isOwed);
      // A redriven message has the text of its original, so the two cannot be told apart.
      const failing = owed.find(
        ({ text }) => this.#random.chance(0.1) && !model.deadLetters.has(text) && log.messages.filter((one) => one.text === text).length === 1,
      );
      if (failing !== undefined) {
        for (let i = 0; i < 2; i++) {
          consumer.negativeAcknowledge([first.find(({ text }) => text === failing.text)!.id]);
          await quiet();
        }
        this.#age();
        const isMoved = failing.isOwed || (await this.#using(model.deadLetterTopic, storedTexts)).includes(failing.text);
        if (isMoved) model.deadLetters.set(failing.text, log);
        check(!isMoved || received.length === 1, `one failing message caused ${received.length} redeliveries`);
      }
      consumer.acknowledge(first.map(({ id }) => id));
      for (const message of log.messages) Object.assign(message, { isOwed: false, isAcknowledged: true });
      consumer.close({ isClean: true });
    });
  }

  #checkReceived({ name, messages }: LogModel, received: Drained['received']): void {
    this.#age();
    const left = messages.filter(({ isAcknowledged }) => !isAcknowledged);
    for (const { text, redeliveryCount } of received) {
      const place = left.findLastIndex((message) => message.text === text);
      check(place >= 0 && redeliveryCount === 0, `${text} of ${name.local} was redelivered without a cause`);
      left.splice(place, 1);
    }
    for (const { text, isOwed } of left) check(!isOwed, `${text} of ${name.local} was never delivered`);
  }

  #skipOrReset(log: LogModel): Promise<void> {
    return this.#using(log.name, async (topic) => {
      await this.#subscribe(topic);
      const isSkip = this.#random.chance(0.5);
      await (isSkip ? topic.storage.skip(subscription, 'all', testCaller) : persistent(topic, 'A test').seek(subscription, 'earliest', testCaller));
      this.#age();
      for (const message of log.messages)
        Object.assign(message, { isOwed: !isSkip && (message.isOwed || message.isRetained), isAcknowledged: isSkip });
    });
  }

  /** Half of the time the dead-letter topic is unloaded in the middle. */
  async #redrive({ deadLetters, deadLetterTopic: name, logs }: KeptTopic): Promise<void> {
    if (deadLetters.size === 0) return;
    await this.#using(logs[0]!.name, async (origin) => {
      await this.#subscribe(origin);
      for (const [text, log] of deadLetters) this.#expect(log, text);
      await this.#using(name, ({ storage }) => storage.deadLetters.redrive({ mayLeaveTenant: false }));
      await this.#clock.sleep(this.#random.between(0, 10));
      if (this.#random.chance(0.5)) await this.#atOwner(name, ({ topics }) => topics.unload(name));
      await this.#clock.sleep(90_000);
      deadLetters.clear();
    });
  }

  async #move({ name }: LogModel): Promise<void> {
    await this.#using(name, async () => {
      const { brokerId, directory } = this.#broker;
      const bundle = this.#broker.topics.bundleOf(name);
      await directory.bundlePlaces.set(`${namespaceName}/${bundle}`, { brokerId });
      for (const { broker } of this.#brokers) await broker.topics.handover.unload(namespaceName, bundle);
      check((await this.#broker.owner(name)).brokerId === brokerId, `the bundle of ${name.local} did not move`);
    });
  }

  async #restart(): Promise<void> {
    const { broker, crash } = this.#brokers.shift()!;
    if (this.#random.chance(0.5)) crash();
    else await broker.close();
    await this.#clock.sleep(15_000);
    await this.#startBroker();
  }

  async #fillDisks(): Promise<void> {
    this.#world.setDisksFull(true);
    if (this.#random.chance(0.7)) await this.#restart();
    await this.#clock.sleep(130_000);
    this.#world.setDisksFull(false);
    await this.#clock.sleep(15_000);
  }

  async #checkStored(topic: KeptTopic): Promise<void> {
    for (const { name, messages } of topic.logs) {
      const [stored, policies] = await this.#using(name, async (loaded) => [await storedTexts(loaded), loaded.policies] as const);
      this.#age();
      for (const { text, isOwed, isRetained } of messages)
        check(stored.includes(text) || !(isOwed || isRetained), `${text} of ${name.local} disappeared without a reason`);
      check(
        isDeepStrictEqual(policies, JSON.parse(JSON.stringify(topic.policies))),
        `${name.local} has the wrong policies: ${JSON.stringify(policies)}`,
      );
    }
    if (topic.deadLetters.size === 0) return;
    const stored = await this.#using(topic.deadLetterTopic, storedTexts);
    for (const text of topic.deadLetters.keys()) check(stored.includes(text), `the dead letter ${text} disappeared`);
  }
}
