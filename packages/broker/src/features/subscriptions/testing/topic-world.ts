import { MemoryCluster } from '@daybook/ledger/testing';
import { MemoryTree } from '@daybook/metadata';
import { decodeMessage, MessageEncoder, managedLedgerName, type OutgoingMessage, type Position, type TopicName } from '@daybook/proto';
import { errorCode, silentLogger, type Timer } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import type { Policies } from '../../../cluster/policies/namespace-policies.ts';
import { brokerPolicies } from '../../../cluster/policies/policy-table.ts';
import type { TopicLimits } from '../../../cluster/policies/topic-limits.ts';
import { brokerConfigSchema } from '../../../common/config/config.ts';
import { Accounts } from '../../../common/contract/accounts.ts';
import type { DeadLetterPublisher } from '../../../common/contract/dead-letters.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import type {
  Caller,
  ConsumerSession,
  Delivery,
  EndReason,
  MessageFacts,
  ProducerSession,
  SubscribeOptions,
  TopicConsumer,
  TopicProducer,
} from '../../../common/contract/topic.ts';
import { FairBudget } from '../../../common/memory/fair-budget.ts';
import type { ManagedLedger, ManagedLedgerOptions } from '../../../storage/managed-ledger-api.ts';
import type { ManagedLedgers } from '../../../storage/managed-ledgers.ts';
import { createManagedLedgers } from '../../../storage/managed-ledgers.ts';
import { newRecordCache } from '../../../storage/records/record-log.ts';
import { FigureFailures } from '../../../topics/base/figure-failures.ts';
import type { TopicHost } from '../../../topics/base/topic-host.ts';
import { PersistentTopic } from '../../../topics/topic/persistent-topic.ts';
import { LocalDeadLetterPublisher } from '../../dead-letters/dead-letter-publisher.ts';
import type { DispatchLimits } from '../reading/subscription-parts.ts';

export const testLimits: DispatchLimits = {
  quotaCheckMs: 1000,
  readEntriesMax: 100,
  readBytesMax: 5 * 1024 * 1024,
  delayedBytesMax: 64 * 1024 * 1024,
};

type WorldLimits = Partial<DispatchLimits & Pick<TopicLimits, 'unackedPerConsumerMax' | 'unackedPerSubscriptionMax'>>;

/** Of one log's unanswered appends. */
export const appendBytesMax = 100_000;
export const logName = 'public/default/persistent/t';
export const logOptions: ManagedLedgerOptions = {
  ensembleSize: 1,
  writeQuorumSize: 1,
  ackQuorumSize: 1,
  entriesPerLedgerMax: 100_000,
  bytesPerLedgerMax: 1024 * 1024 * 1024,
  rolloverTimeMinMs: 0,
  rolloverTimeMaxMs: 4 * 60 * 60 * 1000,
};

export const testCaller: Caller = { role: undefined, address: '/127.0.0.1:1' };

/** How the consumers of most tests subscribe. */
export const testSubscription: SubscribeOptions = {
  subscription: 's',
  type: 'Shared',
  isDurable: true,
  initial: 'earliest',
  consumerName: undefined,
  priorityLevel: 0,
  negativeAckDelayMs: 60_000,
  ackTimeoutMs: 0,
  flow: { kind: 'window', size: 1000 },
  caller: testCaller,
};

export function testTopicName(local = 't'): TopicName {
  return {
    domain: 'persistent',
    tenant: 'public',
    namespace: 'default',
    local,
    partition: undefined,
    full: `persistent://public/default/${local}`,
    namespaceName: 'public/default',
  };
}

/** A session that keeps what it gets, as a client would see it. */
export class TestConsumer implements ConsumerSession {
  isWritable = true;
  ended_: EndReason | 'outrun' | undefined;
  readonly deliveries: Delivery[] = [];
  /** How many came with each call. */
  readonly batches: number[] = [];
  /** When each came. */
  readonly atMs: number[] = [];
  consumer!: TopicConsumer;
  onDeliver: (deliveries: readonly Delivery[]) => void = () => {};
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  deliver(deliveries: readonly Delivery[]): void {
    this.batches.push(deliveries.length);
    this.deliveries.push(...deliveries);
    for (const _ of deliveries) this.atMs.push(this.#nowMs());
    this.onDeliver(deliveries);
  }

  ended(reason: EndReason | 'outrun'): void {
    this.ended_ = reason;
  }

  get texts(): string[] {
    return this.deliveries.map(textOf);
  }

  get counts(): number[] {
    return this.deliveries.map(({ redeliveryCount }) => redeliveryCount);
  }

  /** Removes and returns what has come so far. */
  take(): string[] {
    const texts = this.texts;
    this.deliveries.length = 0;
    this.batches.length = 0;
    this.atMs.length = 0;
    return texts;
  }

  positionOf(text: string): Position {
    const found = this.deliveries.findLast((delivery) => textOf(delivery) === text);
    if (found === undefined) throw new Error(`${text} was not delivered: ${this.texts.join(' ')}`);
    return found.entry.position;
  }

  ack(...texts: string[]): void {
    for (const text of texts) this.consumer.acknowledge([this.positionOf(text)]);
  }

  nack(...texts: string[]): void {
    for (const text of texts) this.consumer.negativeAcknowledge([this.positionOf(text)]);
  }
}

/** Of a message, or of bytes that are none. */
export function textOf({ message, entry }: Delivery): string {
  return (message?.payload ?? entry.payload).toString();
}

export class TestProducer implements ProducerSession {
  readonly positions: Position[] = [];
  failedCount = 0;
  ended_: EndReason | undefined;
  producer!: TopicProducer;

  publish(entry: string | Buffer, facts?: MessageFacts): void {
    const { producerName } = this.producer;
    this.producer.publish(Buffer.from(entry), facts ?? { producerName, sequenceId: 0n, publishTimeMs: 0 });
  }

  published(first: Position, count: number): void {
    for (let i = 0; i < count; i++) this.positions.push({ ledgerId: first.ledgerId, entryId: (first.entryId + i) as Position['entryId'] });
  }

  publishFailed(count: number): void {
    this.failedCount += count;
  }

  ended(reason: EndReason): void {
    this.ended_ = reason;
  }
}

/** Knows how many of its timers are still to come. */
class CountingClock extends SimClock {
  timersCount = 0;

  override after(delayMs: number, task: () => void): Timer {
    let isOver = false;
    const end = () => {
      if (!isOver) this.timersCount--;
      isOver = true;
    };
    this.timersCount++;
    const timer = super.after(delayMs, () => {
      end();
      task();
    });
    return {
      cancel: () => {
        end();
        timer.cancel();
      },
    };
  }
}

/** One topic over a real log, with bookies and metadata in memory that answer at once, on simulated time. */
export class TopicWorld {
  readonly queue: EventQueue;
  /** The topic's; what the log does by itself has another one. */
  readonly clock: CountingClock;
  readonly bookies: MemoryCluster;
  readonly limits: DispatchLimits;
  readonly #brokerPolicies: Policies;
  topic!: PersistentTopic;
  log!: ManagedLedger;
  /** What each read of the log was asked for. */
  readonly reads: { after: Position; entriesMax: number }[] = [];
  duringRead = () => {};
  /** Reads fail with it. */
  readError: Error | undefined;
  lost: Error | undefined;
  readonly #tree = new MemoryTree();
  #logs: ManagedLedgers;
  #policies: Policies = {};
  readonly #policyListeners = new Set<(policies: Policies) => void>();
  readonly #others = new Map<string, PersistentTopic>();
  readonly letterbox: DeadLetterPublisher;
  #names = 0;

  private constructor({ unackedPerConsumerMax = 50_000, unackedPerSubscriptionMax = 200_000, ...limits }: WorldLimits, seed: number) {
    this.queue = new EventQueue({ seed });
    this.clock = new CountingClock(this.queue);
    this.bookies = new MemoryCluster({ clock: new SimClock(this.queue), random: this.queue.random.fork('bookies') });
    this.limits = { ...testLimits, ...limits };
    this.#brokerPolicies = {
      ...brokerPolicies(brokerConfigSchema.parse({ defaultRetentionTimeInMinutes: 0 })),
      max_unacked_messages_per_consumer: unackedPerConsumerMax,
      max_unacked_messages_per_subscription: unackedPerSubscriptionMax,
    };
    this.#logs = this.logsOfBroker();
    this.letterbox = new LocalDeadLetterPublisher({ clock: this.clock, load: (name, options) => this.other(name, options) });
  }

  static async open(limits: WorldLimits = {}, seed = 1): Promise<TopicWorld> {
    const world = new TopicWorld(limits, seed);
    await world.load();
    return world;
  }

  /** The logs as one more broker has them. */
  logsOfBroker(): ManagedLedgers {
    const clock = new SimClock(this.queue);
    const { registry } = this.bookies;
    const settings = { appendBytesMax, appendWaitMaxMs: 5_000 };
    const store = this.#tree.openSession({ clock });
    const random = this.queue.random.fork('logs');
    return createManagedLedgers({ clock, random, store, registry, ledgers: this.bookies.connect().client, logger: silentLogger, settings });
  }

  /** Opens the topic (again). */
  async load(): Promise<void> {
    this.log = await this.complete(this.#logs.open(logName, logOptions));
    const read = this.log.read.bind(this.log);
    this.log.read = (after, limits) => {
      this.reads.push({ after, entriesMax: limits.entriesMax });
      this.duringRead();
      return this.readError === undefined ? read(after, limits) : Promise.reject(this.readError);
    };
    this.topic = new PersistentTopic(this.#host(), testTopicName(), this.log);
  }

  /** As when the topic's broker dies: another one opens it. */
  async crash(): Promise<void> {
    this.#logs = this.logsOfBroker();
    // The old broker still runs, and may write the list during the first attempt.
    await this.load().catch((error: unknown) => (errorCode(error) === 'MANAGED_LEDGER_FENCED' ? this.load() : Promise.reject(error)));
  }

  /** Sets the policies of the namespace. */
  setPolicies(policies: Policies): void {
    this.#policies = policies;
    for (const listener of this.#policyListeners) listener(policies);
  }

  /** Another topic of the same broker. */
  async other(name: TopicName, { create }: { create: boolean }): Promise<PersistentTopic> {
    let topic = this.#others.get(name.full);
    if (topic === undefined) {
      if (!create && !(await this.#logs.exists(managedLedgerName(name)))) throw topicErrors.NOT_FOUND(name.full);
      topic = new PersistentTopic(this.#host(), name, await this.#logs.open(managedLedgerName(name), logOptions));
      this.#others.set(name.full, topic);
    }
    return topic;
  }

  #host(): TopicHost {
    return {
      brokerId: 'broker:8080',
      clock: this.clock,
      random: this.queue.random.fork('topic'),
      limits: this.limits,
      idempotencyWindowMs: 60 * 60 * 1000,
      recordCache: newRecordCache(),
      accounts: new Accounts(this.clock),
      producerInactiveMs: 6 * 60 * 60 * 1000,
      logger: silentLogger,
      memory: new FairBudget(this.clock, 64 * 1024 * 1024),
      letterbox: this.letterbox,
      get transactions(): never {
        throw new Error('transactions need a ClusterWorld');
      },
      redrives: { set: async () => {} },
      brokerPolicies: this.#brokerPolicies,
      ledgerOptions: () => logOptions,
      publishRate: undefined,
      dispatchRate: undefined,
      groupRate: () => undefined,
      accountOf: () => undefined,
      figures: new FigureFailures({
        clock: this.clock,
        logger: {
          warn: ({ error }) => {
            throw error;
          },
        },
      }),
      followPolicies: (_, listener) => {
        this.#policyListeners.add(listener);
        listener(this.#policies);
        return { stop: () => this.#policyListeners.delete(listener) };
      },
      makeProducerName: () => `made-${this.#names++}`,
      hasSchema: async () => false,
      lost: (_, error) => {
        this.lost = error;
      },
    };
  }

  /** Runs time until the promise is settled. */
  async complete<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const settled = promise.then(
      () => {
        isDone = true;
      },
      () => {
        isDone = true;
      },
    );
    // What is settled already needs no event.
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
    if (!isDone) await this.queue.run({ until: () => isDone });
    await settled;
    return promise;
  }

  /** Lets happen what is due now; no time passes. */
  async settle(): Promise<void> {
    await this.queue.run({ untilMs: this.queue.nowMs });
  }

  async advance(ms: number): Promise<void> {
    await this.queue.run({ untilMs: this.queue.nowMs + ms });
  }

  async producer(producerName?: string): Promise<TestProducer> {
    const session = new TestProducer();
    session.producer = await this.complete(this.topic.addProducer({ producerName, initialSequenceId: undefined, caller: testCaller }, session));
    return session;
  }

  /** Publishes texts and waits until they are stored. */
  publish(...texts: string[]): Promise<Position[]> {
    return this.#publish(texts);
  }

  /** The same for messages with a key, or a time. */
  publishMessages(...messages: (Partial<OutgoingMessage> & { readonly text: string })[]): Promise<Position[]> {
    const encoder = new MessageEncoder('p');
    const publishTimeMs = this.clock.wallMs();
    return this.#publish(
      messages.map(({ text, ...rest }) => encoder.encode({ sequenceId: this.#names++, publishTimeMs, payload: Buffer.from(text), ...rest })),
    );
  }

  /** The same for encoded messages. */
  publishEntries(...entries: Buffer[]): Promise<Position[]> {
    return this.#publish(entries);
  }

  async #publish(entries: readonly (string | Buffer)[]): Promise<Position[]> {
    const session = await this.producer();
    for (const entry of entries) session.publish(entry, typeof entry === 'string' ? undefined : decodeMessage(entry).metadata);
    await this.queue.run({ until: () => session.positions.length + session.failedCount === entries.length });
    session.producer.close();
    await this.settle();
    return session.positions;
  }

  async consumer(options: Partial<SubscribeOptions> = {}): Promise<TestConsumer> {
    const session = new TestConsumer(() => this.queue.nowMs);
    const joining = this.topic[options.isReader ? 'openReader' : 'subscribe']({ ...testSubscription, ...options }, session);
    session.consumer = (await this.complete(joining)) as TopicConsumer;
    await this.settle();
    return session;
  }
}

export function names(prefix: string, count: number, from = 0): string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${from + i}`);
}
