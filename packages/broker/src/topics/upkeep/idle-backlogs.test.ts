import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { names } from '../../features/subscriptions/testing/topic-world.ts';
import { createSubscriptionIn } from '../../testing/create-subscription.ts';

const orders = topicName('orders');
const invoices = topicName('invoices');

async function backlog(world: ClusterWorld, metrics: Metrics): Promise<number | undefined> {
  const found = /^daybook_backlog_messages (\d+)$/m.exec(await world.complete(metrics.text()));
  return found === null ? undefined : Number(found[1]);
}

/** Two subscriptions have 12 and 9 messages to go, of which 3 more were acknowledged one by one; another topic has 5, and one has no subscription. */
async function prepared(world: ClusterWorld): Promise<void> {
  const config = { managedLedgerMaxEntriesPerLedger: 5, managedLedgerMinLedgerRolloverTimeMinutes: 0 };
  const { broker, crash } = await world.broker('a:8080', config);
  for (const [topic, subscription] of [
    [orders, 's'],
    [orders, 'more'],
    [invoices, 's'],
  ] as const) {
    await world.complete(createSubscriptionIn(broker.topics, topic, subscription, 'earliest'));
  }
  for (const [topic, texts] of [
    [orders, names('m', 12)],
    [invoices, names('i', 5)],
    [topicName('other'), names('o', 7)],
  ] as const) {
    const producer = await world.producer(await world.complete(broker.topics.load(topic, { create: true })));
    for (const text of texts) await world.publish(producer, text);
  }
  const consumer = await world.consumer(await world.complete(broker.topics.load(orders, { create: false })));
  await world.settle();
  consumer.ack('m0', 'm1', 'm2', 'm5', 'm7', 'm11');
  await world.settle(1000);
  crash();
}

t.test(
  'backlog: killed and started again → right at once, with no topic loaded; so it stays when topics are loaded, unloaded, deleted',
  async (t) => {
    const world = new ClusterWorld();
    await prepared(world);
    const metrics = new Metrics();
    const { broker } = await world.broker('a:8080', {}, metrics);
    await world.settle(100);
    t.equal(await backlog(world, metrics), 12 + 6 + 5);
    t.same(broker.topics.loaded(), []);

    const consumer = await world.consumer(await world.complete(broker.topics.load(orders, { create: false })));
    await world.settle();
    t.equal(await backlog(world, metrics), 12 + 6 + 5, 'one is loaded');
    consumer.ack('m3', 'm4');
    t.equal(await backlog(world, metrics), 12 + 4 + 5);
    await world.complete(broker.topics.unload(orders));
    await world.settle();
    t.equal(await backlog(world, metrics), 12 + 4 + 5, 'unloaded after a clean end');
    await world.complete(broker.topics.delete(orders, { force: true }));
    t.equal(await backlog(world, metrics), 5);
    await world.settle(11 * 60_000);
    t.equal(await backlog(world, metrics), 5, 'read again later');
  },
);

t.test('backlog: two brokers → each answers for its topics, also after one of them is gone', async (t) => {
  const world = new ClusterWorld();
  await prepared(world);
  await world.settle(11_000);
  const metrics = [new Metrics(), new Metrics()];
  const brokers = [await world.broker('b:8080', {}, metrics[0]), await world.broker('c:8080', {}, metrics[1])];
  await world.settle(61_000);
  const counts = [await backlog(world, metrics[0]!), await backlog(world, metrics[1]!)];
  t.equal(
    counts.reduce((sum: number, count) => sum + (count ?? 0), 0),
    23,
    `together: ${counts.join(' and ')}`,
  );
  brokers[0]!.crash();
  await world.settle(75_000);
  t.equal(await backlog(world, metrics[1]!), 23);
});

t.test('backlog: the bookies are away at the start → known a minute after they are back', async (t) => {
  const world = new ClusterWorld();
  await prepared(world);
  for (const name of ['b1', 'b2', 'b3']) world.bookies.kill(name);
  const metrics = new Metrics();
  await world.broker('a:8080', {}, metrics);
  await world.settle(100);
  t.not(await backlog(world, metrics), 23);
  for (const name of ['b1', 'b2', 'b3']) world.bookies.restart(name);
  await world.settle(61_000);
  t.equal(await backlog(world, metrics), 23);
});
