import type { TopicName } from '@daybook/proto';
import { partitionOf } from '@daybook/proto';
import { below } from '@daybook/runtime';
import type { EventQueue, SimRandom } from '@daybook/runtime/sim';
import type { TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import { ClusterWorld } from '../cluster/ownership/testing/cluster-world.ts';
import { coordinatorsTopic } from '../common/contract/transactions.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';
import type { BrokerLifeOptions } from './broker-life.ts';
import { pick } from './life-clients.ts';
import { checkBucket, drawTieredStorage } from './tiered-world.ts';
import { inputTopic, outputTopics, TransferClients } from './transfer-clients.ts';

const settledMs = 180_000;

/**
 * The `transactions` world: workers transfer inputs to two topics while brokers and bookies are killed, cut off and
 * unloaded. Checks atomicity, that nothing uncommitted is read, and that every transaction ends.
 */
export async function runTransactionLife(seed: number, { onMade, print }: BrokerLifeOptions = {}): Promise<EventQueue> {
  const world = new ClusterWorld(seed);
  world.print = print;
  onMade?.(world.queue);
  const bucketFaults = drawTieredStorage(world);
  // Its readers treat silence as the end of a topic.
  bucketFaults.reads = 0;
  const run = new TransactionLife(world, print).run().then(
    () => undefined,
    (error: Error) => error,
  );
  const error = await world.queue.complete(run, { withinMs: 3_600_000 });
  if (error !== undefined) throw world.queue.failure(error.message);
  await checkBucket(world, bucketFaults);
  return world.queue;
}

class TransactionLife {
  readonly #world: ClusterWorld;
  readonly #print: BrokerLifeOptions['print'];
  readonly #random: SimRandom;
  readonly #clients: TransferClients;
  #counter = 0;
  #isDone = false;

  constructor(world: ClusterWorld, print: BrokerLifeOptions['print']) {
    this.#world = world;
    this.#print = print;
    this.#random = world.queue.random.fork('transactions');
    this.#clients = new TransferClients(world);
    world.conditions = { hasCreepingClocks: this.#random.chance(0.5), metadataLagMaxMs: this.#random.chance(0.4) ? 100 : 0 };
  }

  async run(): Promise<void> {
    const clients = this.#clients;
    await this.#prepare();
    const repeat = async (work: () => Promise<unknown>): Promise<void> => {
      while (!this.#isDone) await work();
    };
    await Promise.all([
      ...[1, 2, 3].map(() => repeat(() => clients.work())),
      ...outputTopics.map((name) => repeat(() => this.#observe(name))),
      this.#injectFaults()
        .then(() => this.#until('the inputs are consumed', async () => (await clients.topic(inputTopic))?.explainSubscription('s').backlog === 0))
        .finally(() => {
          this.#isDone = true;
        }),
    ]);
    const contents = new Map<string, string[]>();
    for (const name of outputTopics) {
      await this.#until(`no transaction holds ${name.local} back`, async () => (await clients.topic(name))?.stats().ongoingTxnCount === 0);
      await this.#until(`${name.local} is read`, async () => {
        const texts = await clients.read(name, 10_000, false);
        contents.set(name.local, texts ?? []);
        return texts !== undefined;
      });
    }
    for (const index of [0, 1])
      await this.#until(`coordinator ${index} has finished`, () =>
        clients.attempt(
          async ({ transactions }) =>
            (await transactions.call(partitionOf(coordinatorsTopic, index), 'describe', { countMax: 0 })).unfinishedCount === 0,
        ),
      );
    clients.model.checkEnd(contents);
  }

  async #prepare(): Promise<void> {
    const clients = this.#clients;
    for (let count = 0; count < 3; count++) await this.#startBroker();
    await clients.attempt(({ partitionedTopics }) => partitionedTopics.create(coordinatorsTopic, 2, new Map(), testCaller));
    for (const name of [inputTopic, ...outputTopics]) await (await clients.topic(name))!.createSubscription('s', 'earliest');
    for (let count = 0; count < 30; count++) {
      const texts = Array.from({ length: 1 + below(this.#random, 3) }, () => `m${this.#counter++}`);
      clients.model.inputs.push(...texts);
      await clients.publish(inputTopic, texts);
    }
  }

  async #observe(name: TopicName): Promise<void> {
    const text = `plain/${this.#counter++}`;
    if (await this.#clients.publish(name, [text])) this.#clients.model.owe(name.local, text);
    await this.#clients.read(name, this.#random.between(500, 4000), this.#random.chance(0.5));
  }

  async #until(what: string, isReached: () => Promise<boolean | undefined>): Promise<void> {
    const { clock } = this.#world;
    for (const endMs = clock.monoMs() + settledMs; !(await isReached()); await clock.sleep(1000))
      if (clock.monoMs() > endMs) throw new Error(`completion: not within ${settledMs} ms of the last fault: ${what}`);
  }

  async #startBroker(): Promise<void> {
    const config = this.#random.chance(0.3) ? { managedLedgerMaxEntriesPerLedger: 7, managedLedgerMinLedgerRolloverTimeMinutes: 0 } : {};
    this.#clients.live.add(await this.#world.start(`broker-${this.#counter++}:8080`, config));
  }

  async #injectFaults(): Promise<void> {
    const { clock, bookies, queue } = this.#world;
    const { live } = this.#clients;
    const pause = (maxMs: number): Promise<void> => clock.sleep(this.#random.between(0, maxMs));
    const faults: Record<string, (victim: TestBroker, bookie: string) => Promise<unknown>> = {
      'kills a broker': async (victim, bookie) => {
        // With a stalled bookie, writes are in flight at the moment of the kill.
        bookies.bookie(bookie).stall();
        await pause(400);
        victim.crash();
        live.delete(victim);
        bookies.bookie(bookie).resume();
        await this.#startBroker();
      },
      'shuts down a broker': (victim) =>
        this.#startBroker()
          .then(() => victim.broker.close())
          .then(() => live.delete(victim)),
      'unloads a topic': async ({ broker: { topics } }) => {
        const topic = pick(this.#random, topics.loaded());
        if (topic !== undefined) await this.#clients.attempt(() => topics.unload(topic.name));
      },
      'kills a bookie': async (_, bookie) => {
        bookies.kill(bookie);
        await pause(3000);
        bookies.restart(bookie);
      },
      'cuts a broker off from the metadata': async ({ store }) => {
        store.suspend();
        await pause(16_000);
        store.resume();
      },
    };
    for (let left = 4 + below(this.#random, 8); left > 0; left--) {
      await pause(1500);
      const [name, fault] = pick(this.#random, Object.entries(faults))!;
      const victim = pick(this.#random, [...live])!;
      queue.trace.record(queue.nowMs, 'nemesis', name);
      this.#print?.(`${queue.nowMs.toFixed(2)} nemesis ${name} (${victim.broker.brokerId})`);
      await fault(victim, `b${1 + below(this.#random, 3)}`);
    }
    this.#clients.isFaulty = false;
  }
}
