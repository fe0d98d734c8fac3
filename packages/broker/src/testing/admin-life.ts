import { below, DaybookError } from '@daybook/runtime';
import type { EventQueue, SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.ts';
import { ClusterWorld, type TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import type { Action } from '../common/contract/admin-calls.ts';
import { topicErrors } from '../common/contract/errors.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import { AdministeredTopic, administeredName as name, type PartitionState } from './administered-topic.ts';
import type { BrokerLifeOptions } from './broker-life.ts';
import { pick } from './life-clients.ts';

/** The `admin` world: two operations at once on one topic, while a broker is paused or killed at some step, or a call is delayed. */
export async function runAdminLife(seed: number, { onMade, print }: BrokerLifeOptions = {}): Promise<EventQueue> {
  const world = new ClusterWorld(seed);
  world.print = print;
  world.config = { scalableTopicAutoScaleEnabled: false, brokerDeleteInactiveTopicsEnabled: false };
  onMade?.(world.queue);
  const run = new AdminLife(world).run().then(
    () => undefined,
    (error: Error) => error,
  );
  const error = await world.queue.complete(run, { withinMs: 3_600_000 });
  if (error !== undefined) throw world.queue.failure(error.message);
  return world.queue;
}

const apply = (action: Action) => (broker: Broker) => broker.admin.apply(name, action);

/** Each subscription is named after the one operation that changes it. */
const changes = {
  unsubscribe: apply({ kind: 'unsubscribe', subscription: 'unsubscribe', isForced: false }),
  skip: apply({ kind: 'skip', subscription: 'skip' }),
  seek: apply({ kind: 'seek', subscription: 'seek', publishTimeMs: Number.MAX_SAFE_INTEGER }),
  subscribe: apply({ kind: 'subscribe', subscription: 'subscribe', initial: 'earliest', isReplicated: false, properties: undefined }),
  terminate: apply({ kind: 'terminate' }),
  grow: (broker: Broker) => broker.admin.grow(name, 4),
  split: (broker: Broker) => broker.admin.changeLayout(name, { kind: 'split', segmentId: 0 }),
  'set a property': (broker: Broker) => broker.partitionedTopics.setProperties(name, (all) => all.set('k', 'v')),
};
const deletions = {
  'delete the topic': (broker: Broker) => broker.admin.deleteTopic(name, { force: true }),
  'delete the partitioned topic': (broker: Broker) => broker.admin.deletePartitioned(name, { force: true }),
  'delete the namespace': (broker: Broker) => broker.admin.deleteNamespace(name.namespaceName, { force: true }),
  'delete the tenant': (broker: Broker) => broker.admin.deleteTenant(name.tenant),
};
const operations = { ...changes, ...deletions };
type OperationName = keyof typeof operations;
type Outcome = 'done' | 'refused' | 'unknown';

/** Whether an operation has taken effect on a partition that had one message before it. */
const effects: Partial<Record<OperationName, (state: PartitionState) => boolean>> = {
  unsubscribe: ({ backlogs }) => !('unsubscribe' in backlogs),
  subscribe: ({ backlogs }) => 'subscribe' in backlogs,
  skip: ({ backlogs }) => backlogs.skip !== backlogs.kept,
  seek: ({ backlogs }) => backlogs.seek !== backlogs.kept,
  terminate: ({ isTerminated }) => isTerminated,
};

/** A call that is repeated after its topic has moved may find its own effect. */
function isRefusal(error: unknown): boolean {
  const isRepetition = topicErrors.SUBSCRIPTION_EXISTS.is(error) || topicErrors.SUBSCRIPTION_NOT_FOUND.is(error);
  return error instanceof DaybookError && error.retry === 'never' && !isRepetition;
}

class AdminLife {
  readonly #world: ClusterWorld;
  readonly #random: SimRandom;
  readonly #topic: AdministeredTopic;
  readonly #outcomes = new Map<OperationName, Outcome>();
  #disarm = (): void => {};
  #resume = (): void => {};

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#random = world.queue.random.fork('admin');
    this.#topic = new AdministeredTopic(world, this.#random);
  }

  async run(): Promise<void> {
    for (const id of ['a', 'b', 'c']) await this.#world.start(`${id}${below(this.#random, 1000)}:8080`);
    await this.#topic.create();
    await (this.#random.chance(0.5) ? this.#recreateMeanwhile() : this.#interrupt());
  }

  /** What was begun on a topic must not touch its successor. */
  async #recreateMeanwhile(): Promise<void> {
    const { clock } = this.#world;
    const topic = this.#topic;
    const deletion = topic.shape === 'plain' ? 'delete the topic' : 'delete the partitioned topic';
    // A subscription or growth that has not bound its topic yet may rightly apply to the new one.
    const names = this.#applicable().filter((one) => one !== 'grow' && (one !== 'subscribe' || topic.shape !== 'plain'));
    this.#begin([...names, deletion, deletion, 'delete the namespace', 'delete the tenant'], ['pause', 'pause', 'delay']);
    await clock.sleep(this.#random.between(300, this.#random.chance(0.5) ? 1000 : 15_000));
    this.#disarm();
    // A namespace that is being deleted rightly loses its new topics too.
    const scopes = ['tenant', 'namespace', 'topic', 'topic'] as const;
    const scopesCount = this.#outcomes.has('delete the tenant') ? 1 : this.#outcomes.has('delete the namespace') ? 2 : 4;
    await topic.recreate(scopes[below(this.#random, scopesCount)] ?? 'tenant');
    const before = await topic.describe();
    this.#resume();
    await clock.sleep(90_000);
    const after = await topic.describe();
    if (after !== before)
      throw new Error(`incarnation: ${[...this.#outcomes.keys()].join(' and ')} changed a recreated topic from ${before} to ${after}`);
  }

  /** An operation reaches all partitions or none, and no message that was published after it ended. */
  async #interrupt(): Promise<void> {
    const { clock } = this.#world;
    const topic = this.#topic;
    if (this.#random.chance(0.2)) await topic.attachConsumer('unsubscribe');
    const fault = this.#begin(this.#applicable(), ['pause', 'kill', 'kill', 'delay', 'unload']);
    await clock.sleep(this.#random.between(300, this.#random.chance(0.5) ? 1000 : 15_000));
    this.#disarm();
    const lateCount = fault.hasStoppedAll() && topic.shape === 'partitioned' && !this.#outcomes.has('terminate') ? await topic.publishToFirst() : 0;
    this.#resume();
    await clock.sleep(150_000);
    const states = await topic.states();
    for (const [operation, outcome] of this.#outcomes) {
      const isAboutMessages = operation === 'skip' || operation === 'seek';
      const reached = states.filter(({ backlogs }) => !isAboutMessages || backlogs.kept !== 0).map((state) => effects[operation]?.(state));
      const expected = outcome === 'unknown' ? reached[0] : outcome === 'done';
      if (operation in effects && reached.some((isReached) => isReached !== expected))
        throw new Error(`atomicity: ${operation} was ${outcome}, and left ${JSON.stringify(states)}`);
    }
    const { skip = 0, seek = 0, kept } = states[0]?.backlogs ?? {};
    if (Math.min(skip, seek) < lateCount || kept !== 1 + lateCount) throw new Error(`loss: messages are missing from ${JSON.stringify(states)}`);
  }

  #applicable(): OperationName[] {
    const byShape = { plain: ['terminate'], partitioned: ['terminate', 'grow', 'set a property'], scalable: ['split', 'split'] } as const;
    return ['unsubscribe', 'skip', 'seek', 'subscribe', ...byShape[this.#topic.shape]];
  }

  /** Starts up to two operations, and arms a fault at one of their steps. */
  #begin(names: readonly OperationName[], faults: readonly string[]): { hasStoppedAll(): boolean } {
    const { brokers, queue } = this.#world;
    const victim = pick(this.#random, brokers) as TestBroker;
    const fault = pick(this.#random, faults) as string;
    const running = new Set<{ member: TestBroker }>();
    for (const operation of new Set([0, 1].map(() => pick(this.#random, names) as OperationName))) {
      const call = { member: this.#random.chance(0.6) ? victim : (pick(this.#random, brokers) as TestBroker) };
      const ended = (outcome: Outcome): void => void (running.delete(call) && this.#outcomes.set(operation, outcome));
      this.#outcomes.set(operation, 'unknown');
      running.add(call);
      queue.trace.record(queue.nowMs, 'admin', `${operation} through ${call.member.broker.brokerId}, ${fault} ${victim.broker.brokerId}`);
      operations[operation](call.member.broker).then(
        () => ended('done'),
        (error: unknown) => ended(isRefusal(error) ? 'refused' : 'unknown'),
      );
    }
    this.#arm(victim, fault);
    return { hasStoppedAll: () => [...running].every(({ member }) => member.metadata.isDead) };
  }

  #arm(victim: TestBroker, fault: string): void {
    const world = this.#world;
    const { broker, clock, metadata } = victim;
    // The steps between two writes are many, and much alike.
    const countsWrites = fault !== 'delay' && this.#random.chance(0.6);
    const stepsMax = countsWrites || fault === 'delay' ? [3, 3, 12] : [10, 40, 120];
    let stepsLeft = (countsWrites ? 1 : 2) + below(this.#random, pick(this.#random, stepsMax) as number);
    let { writesCount } = metadata;
    let held: Promise<void> | undefined;
    const hold = (): Promise<void> =>
      new Promise((resolve) => {
        this.#resume = () => {
          if (clock.state === 'paused') clock.resume();
          resolve();
        };
      });
    this.#resume = () => {
      stepsLeft = 0;
    };
    this.#disarm = this.#resume;
    if (fault === 'delay') world.holdCall = () => (--stepsLeft === 1 ? hold() : undefined);
    else
      metadata.afterRequest = () => {
        if (countsWrites && writesCount === metadata.writesCount) return held;
        writesCount = metadata.writesCount;
        if (--stepsLeft !== 0) return held;
        if (fault === 'unload') {
          void broker.topics.handover.unload(name.namespaceName, undefined, testCaller).catch(() => {});
          return;
        }
        if (fault === 'kill') {
          victim.crash();
          return;
        }
        held = hold();
        clock.pause();
        // Its session lasts, so only leases and incarnations stop it.
        world.clock.after(100, () => void this.#topic.anyBroker.brokers.strikeOff(broker.brokerId).catch(() => {}));
        return held;
      };
  }
}
