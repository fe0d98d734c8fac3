import assert from 'node:assert/strict';
import { comparePositions } from '@daybook/proto';
import { below } from '@daybook/runtime';
import t from 'tap';
import { parseFilter } from '../../common/filters/parse-filter.ts';
import { beforeAll, positionText } from '../../storage/managed-ledger-api.ts';
import { batch, keyed, matchesIn, randomEntry, single, testFilters } from './testing/keyed-entries.ts';
import { TestConsumer, TopicWorld, testSubscription } from './testing/topic-world.ts';

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const publish = (world: TopicWorld, entries) => world.publishEntries(...entries.map(({ payload }) => payload));
const after = (position) => ({ position, isInclusive: false });

/** The messages of a delivery, as `ledger:entry:index`. */
function idsOf({ entry, message, acknowledgedIndexes }): string[] {
  const indexes = range(message.metadata.messagesInBatch ?? 1).filter((index) => !acknowledgedIndexes.includes(index));
  return indexes.map((index) => `${positionText(entry.position)}:${index}`);
}

async function keeping(seed = 1): Promise<TopicWorld> {
  const world = await TopicWorld.open({}, seed);
  world.setPolicies({ retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } });
  return world;
}

/** A consumer or reader with a small window. It acknowledges when it is told to, and a reader resumes after that. */
class Client {
  got: string[] = [];
  initial = 'earliest';

  constructor(world: TopicWorld, filter: string, number: number) {
    Object.assign(this, { world, filter, number, isDurable: number % 2 === 0 });
  }

  async connect() {
    const { filter, isDurable, initial, number } = this;
    this.session?.consumer.close();
    const flow = { kind: 'window', size: [3, 20, 1000][number % 3] };
    this.session = await this.world.consumer({ subscription: `s${number}`, type: 'Exclusive', filter, isDurable, initial, flow });
  }

  acknowledge(): boolean {
    const deliveries = this.session.deliveries.splice(0);
    for (const delivery of deliveries) {
      this.got.push(...idsOf(delivery));
      this.session.consumer.acknowledge([delivery.entry.position]);
      this.initial = after(delivery.entry.position);
    }
    return deliveries.length > 0;
  }
}

t.test('random publishes, transactions, reconnects and unloads → each filter gets what a plain scan finds, and no backlog remains', async (t) => {
  const first = Number(process.env.TEST_SEED ?? 1);
  for (const seed of range(Number(process.env.INDEX_SEEDS ?? 6)).map((index) => first + index)) {
    const world = await keeping(seed);
    const random = world.queue.random.fork('test');
    const clients = testFilters.map((filter, index) => new Client(world, filter, index + seed));
    const all = [];
    const aborted = new Set<string>();
    const visibility = { heldFrom: undefined, aborted: { has: (position) => aborted.has(positionText(position)), after: () => [] } };
    const append = async (count: number) => {
      const entries = range(count).map(() => randomEntry(random));
      const positions = await publish(world, entries);
      all.push(...entries.map((entry, index) => ({ ...entry, position: positions[index] })));
      return positions;
    };
    const transact = async () => {
      visibility.heldFrom = world.log.next(world.log.lastConfirmed);
      world.log.visibility = visibility;
      const positions = await append(20);
      for (const client of clients) client.acknowledge();
      await world.advance(1500);
      for (const { session } of clients) assert(session.deliveries.every(({ entry }) => comparePositions(entry.position, positions[0]) < 0));
      for (const position of positions) if (below(random, 2) === 0) aborted.add(positionText(position));
      visibility.heldFrom = undefined;
      for (const subscription of world.topic.subscriptions.list()) subscription.wake();
    };
    const unload = async () => {
      await world.complete(world.topic.unload());
      await world.load();
      if (aborted.size > 0) world.log.visibility = visibility;
      for (const client of clients) await client.connect();
    };
    await append(200);
    for (const client of clients) await client.connect();
    for (let round = 0; round < 60; round++) {
      const action = below(random, 20);
      const client = clients[below(random, clients.length)];
      if (action < 6) await append(1 + below(random, 60));
      else if (action < 13) client.acknowledge();
      else if (action < 16) await client.connect();
      else if (action === 16) await world.complete(world.log.roll());
      else if (action === 17) await unload();
      else if (action === 18 && seed % 2 === 0) await transact();
      else await world.advance(below(random, 2000));
    }
    do await world.advance(10);
    while (clients.filter((client) => client.acknowledge()).length > 0);
    await world.advance(3000);
    for (const { filter, got, number } of clients) {
      const visible = all.filter(({ position }) => !aborted.has(positionText(position)));
      const expected = visible.flatMap((entry) => matchesIn(entry, parseFilter(filter)).map((index) => `${positionText(entry.position)}:${index}`));
      assert.deepEqual(got, expected, `seed ${seed}: ${filter}`);
      if (number % 2 === 0) assert.equal(world.topic.subscriptions.get(`s${number}`).cursor.backlog, 0, `seed ${seed}: ${filter}`);
    }
    t.pass(`seed ${seed}`);
  }
});

t.test('loading a topic reads its new messages once, however many filtered subscriptions it has', async (t) => {
  const world = await keeping();
  for (const user of range(50)) (await world.consumer({ subscription: `u${user}`, filter: `key = 'u${user}'` })).consumer.close();
  await world.advance(2000);
  await publish(
    world,
    range(2000).map((index) => single(keyed(`u${index % 1000}`))),
  );
  await world.crash();
  await world.advance(5000);
  t.same(new Set(world.topic.subscriptions.list().map(({ cursor }) => cursor.backlog)), new Set([2]));
  t.ok(world.reads.reduce((sum, { entriesMax }) => sum + entriesMax, 0) <= 2 * 2000 + 100);
});

t.test('a reader that resumes before trimmed messages is told of a gap only if it has lost one of its own', async (t) => {
  const world = await keeping();
  const reader = async (key: string, initial) => {
    const session = Object.assign(new TestConsumer(() => 0), { gapsCount: 0, missed: () => session.gapsCount++ });
    const options = { ...testSubscription, subscription: key, type: 'Exclusive', isDurable: false, filter: `key = '${key}'`, initial };
    session.consumer = await world.complete(world.topic.openReader(options, session));
    await world.settle();
    return session;
  };
  (await reader('first', 'latest')).consumer.close();
  const [start] = await publish(
    world,
    ['quiet', 'busy', 'other'].map(keyed).map((message) => single(message)),
  );
  await world.advance(1000);
  await world.complete(world.log.roll());
  await world.complete(world.log.trim({ isForced: true }));
  await publish(world, [single(keyed('quiet')), single(keyed('busy'))]);
  const quiet = await reader('quiet', after(start));
  const busy = await reader('busy', after(start));
  t.same([quiet.gapsCount, quiet.deliveries.length, busy.gapsCount, busy.deliveries.length], [0, 1, 1, 1]);
});

t.test('a filtered reader is told its position a minute after it has passed entries, and when a new ledger begins', async (t) => {
  const world = await keeping();
  const told = [];
  const session = Object.assign(new TestConsumer(() => 0), { passed: (position) => told.push(position) });
  const options = { ...testSubscription, type: 'Exclusive', isDurable: false, filter: "key = 'a'", hasPositionNotices: true };
  await world.complete(world.topic.openReader(options, session));
  const positions = await publish(
    world,
    ['b', 'a', 'b'].map((key) => single(keyed(key))),
  );
  await world.advance(60_000);
  t.same(told.splice(0), [positions[2]]);
  await world.advance(120_000);
  await world.complete(world.log.roll());
  const later = await publish(world, [single(keyed('b'))]);
  await world.advance(10);
  t.same(told, later);
});

t.test('a compacted view is read by its index, and the last message is the last that matches', async (t) => {
  const world = await keeping();
  const old = await publish(world, [
    single(keyed('a')),
    batch(['b', 'a', 'c', 'b'].map(keyed)),
    ...range(3000).map((index) => single(keyed(`u${index}`))),
  ]);
  world.topic.compact();
  await world.advance(5000);
  await world.complete(world.log.roll());
  await world.complete(world.log.trim({ isForced: true }));
  const fresh = await publish(
    world,
    ['c', 'other'].map((key) => single(keyed(key))),
  );
  const read = async (key: string, isDurable: boolean) => {
    const subscription = `${key}-${isDurable}`;
    const options = { subscription, type: 'Exclusive', isDurable, isCompacted: true, filter: `key = '${key}'` };
    const { deliveries, consumer } = await world.consumer(options);
    await world.advance(100);
    for (const { entry } of deliveries) consumer.acknowledge([entry.position]);
    await world.advance(2000);
    assert(consumer.hasPassed(world.log.lastConfirmed), subscription);
    const last = await world.complete(world.topic.storage.lastMessage({ isCompacted: true, subscription }));
    return [...deliveries.flatMap(idsOf), last && `last ${positionText(last)}:${last.batchIndex}`];
  };
  const [batched, u7, c] = [old[1], old[9], fresh[0]].map(positionText);
  t.ok(comparePositions(world.log.beforeFirst, old.at(-1)) > 0 && comparePositions(world.topic.compaction.view.upTo, beforeAll) > 0);
  t.same(await read('a', false), [`${batched}:1`, `last ${batched}:1`]);
  t.same(await read('a', true), [`${batched}:1`, `last ${batched}:0`], 'a durable subscription gets a condensed batch');
  t.same(await read('b', false), [`${batched}:3`, `last ${batched}:3`]);
  t.same(await read('c', true), [`${batched}:2`, `${c}:0`, `last ${c}:-1`]);
  t.same(await read('nobody', false), [undefined]);
  const { meter } = await world.topic.compaction.view.log();
  let fetchedCount = 0;
  meter.addReads = (_nowMs, count) => {
    fetchedCount += count;
  };
  t.same(await read('u7', false), [`${u7}:0`, `last ${u7}:-1`]);
  t.ok(fetchedCount < 10, `${fetchedCount} entries of the view were read`);
});

t.test('a filtered reader is told its position before its topic is unloaded', async (t) => {
  const world = await keeping();
  const told = [];
  const session = Object.assign(new TestConsumer(() => 0), { passed: (position) => told.push(position) });
  const options = { ...testSubscription, type: 'Exclusive', isDurable: false, filter: "key = 'a'", hasPositionNotices: true };
  await world.complete(world.topic.openReader(options, session));
  const positions = await publish(world, [single(keyed('b')), single(keyed('b'))]);
  await world.advance(10);
  world.topic.subscriptions.close('unloaded');
  t.same(told, [positions[1]]);
});
