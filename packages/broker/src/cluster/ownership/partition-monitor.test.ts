import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from './testing/cluster-world.ts';

const name = topicName('orders');
const allBookies = ['b1', 'b2', 'b3'];
/** The session timeout plus 3 s. */
const failoverMs = 13_000;

async function cluster(brokersCount = 2, metrics = undefined) {
  const world = new ClusterWorld();
  world.detectsPartitions = true;
  const owner = await world.broker('a:1', {}, metrics);
  const topic = await world.complete(owner.broker.topics.load(name, { create: true }));
  const others = [];
  for (let index = 1; index < brokersCount; index++) others.push(await world.broker(`b:${index}`));
  const consumer = await world.consumer(topic);
  const producer = await world.producer(topic);
  await world.publish(producer, 'before');
  await world.settle(3_000);
  return { world, owner, others, other: others[0], consumer, producer };
}

function setBookieLinks({ links }, unreachable) {
  links.unreachableBookies.clear();
  for (const bookieId of unreachable) links.unreachableBookies.add(bookieId);
}

const partitions = {
  'the metadata store': { cut: ({ store }) => store.suspend(), heal: ({ store }) => store.resume() },
  'the bookies': { cut: (broker) => setBookieLinks(broker, allBookies), heal: (broker) => setBookieLinks(broker, []) },
};

for (const [what, { cut, heal }] of Object.entries(partitions)) {
  for (const brokersCount of [2, 6]) {
    t.test(`the owner alone of ${brokersCount} brokers loses ${what} → another serves the topic in time, and the owner rejoins`, async (t) => {
      const { world, owner, others, consumer } = await cluster(brokersCount);
      cut(owner);
      await world.settle(failoverMs - 1_000);
      t.equal(consumer.ended_, 'unloaded');
      t.match(owner.broker.cutOff, { message: new RegExp(`cannot reach ${what}`) });
      t.equal(owner.broker.isReady, false);
      await t.rejects(world.complete(owner.broker.topics.load(name, { create: true })));

      const { brokerId } = await world.complete(others[0].broker.owner(name));
      const topic = await world.complete(others.find(({ broker }) => broker.brokerId === brokerId).broker.topics.load(name, { create: false }));
      const moved = await world.consumer(topic);
      await world.publish(await world.producer(topic), 'after');
      await world.settle();
      t.strictSame(moved.texts, ['before', 'after']);

      await world.settle(60_000);
      t.notOk((await world.complete(others[0].broker.liveBrokers())).includes('a:1'), 'it stays out while the partition lasts');
      heal(owner);
      await world.settle(10_000);
      t.equal(owner.broker.cutOff, undefined);
      t.equal(owner.broker.isReady, true);
      t.ok((await world.complete(others[0].broker.liveBrokers())).includes('a:1'));
      t.equal(moved.ended_, undefined, 'the topic stays with its new owner');
    });
  }

  t.test(`a lone broker loses ${what} → it keeps its topics`, async (t) => {
    const { world, owner, consumer } = await cluster(1);
    cut(owner);
    await world.settle(120_000);
    t.equal(consumer.ended_, undefined);
    t.equal(owner.broker.cutOff, undefined);
  });

  t.test(`every broker loses ${what} → none withdraws`, async (t) => {
    const { world, owner, other, consumer } = await cluster();
    cut(owner);
    cut(other);
    await world.settle(120_000);
    t.equal(consumer.ended_, undefined);
    t.strictSame([owner.broker.cutOff, other.broker.cutOff], [undefined, undefined]);
  });

  t.test(`the owner loses ${what} for 4 s → it keeps its topics`, async (t) => {
    const { world, owner, consumer } = await cluster();
    for (let round = 0; round < 5; round++) {
      cut(owner);
      await world.settle(4_000);
      heal(owner);
      await world.settle(3_000);
    }
    t.equal(consumer.ended_, undefined);
  });
}

t.test('the owner loses the metadata store and the other brokers → it stays while it reaches a quorum of bookies', async (t) => {
  const { world, owner, consumer } = await cluster();
  owner.store.suspend();
  owner.links.reachesBrokers = false;
  await world.settle(60_000);
  t.equal(consumer.ended_, undefined);
  setBookieLinks(owner, ['b2', 'b3']);
  await world.settle(8_000);
  t.equal(consumer.ended_, 'unloaded');
});

t.test('every broker loses the metadata store and the bookies → none withdraws', async (t) => {
  const { world, owner, other, consumer } = await cluster();
  for (const broker of [owner, other]) for (const { cut } of Object.values(partitions)) cut(broker);
  await world.settle(120_000);
  t.equal(consumer.ended_, undefined);
});

t.test('after an outage for everyone, the owner reconnects to the bookies 20 s late → it keeps its topics', async (t) => {
  const { world, owner, other, consumer } = await cluster();
  for (const broker of [owner, other]) setBookieLinks(broker, allBookies);
  await world.settle(60_000);
  setBookieLinks(other, []);
  await world.settle(20_000);
  setBookieLinks(owner, []);
  await world.settle(60_000);
  t.equal(consumer.ended_, undefined);
});

t.test('the owner reaches a quorum of bookies → it stays; fewer → it withdraws', async (t) => {
  const { world, owner, consumer } = await cluster();
  setBookieLinks(owner, ['b1']);
  await world.settle(60_000);
  t.equal(consumer.ended_, undefined);
  setBookieLinks(owner, ['b1', 'b2']);
  await world.settle(failoverMs);
  t.equal(consumer.ended_, 'unloaded');
});

t.test('the session of a withdrawn broker expires → it registers only when the bookies are back', async (t) => {
  const { world, owner, other } = await cluster();
  setBookieLinks(owner, allBookies);
  await world.settle(failoverMs);
  owner.store.expire();
  await world.settle(500);
  t.strictSame(await world.complete(other.broker.liveBrokers()), ['b:1']);
  setBookieLinks(owner, []);
  await world.settle(10_000);
  t.strictSame(await world.complete(other.broker.liveBrokers()), ['a:1', 'b:1']);
});

t.test("another broker's clock is wrong → one warning on each side, and the metric", async (t) => {
  const metrics = new Metrics();
  const { world, other } = await cluster(2, metrics);
  const skew = async () => Math.round(Number(/^daybook_broker_clock_skew_seconds (.*)/m.exec(await metrics.text())[1]));
  t.equal(await skew(), 0);
  const wallMs = other.clock.wallMs.bind(other.clock);
  other.clock.wallMs = () => wallMs() + 180_000;
  await world.settle(60_000);
  t.equal(await skew(), 180);
  t.strictSame(world.warnings.map(({ text }) => text.split(' this')[0]).sort(), [
    'the clock of broker a:1 is 180 s behind',
    'the clock of broker b:1 is 180 s ahead of',
  ]);
  other.clock.wallMs = wallMs;
  await world.settle(10_000);
  t.equal(await skew(), 0);
});
