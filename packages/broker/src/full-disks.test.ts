import { createLedgerRecords } from '@daybook/metadata';
import t from 'tap';
import { ClusterWorld, topicName } from './cluster/ownership/testing/cluster-world.ts';
import { names } from './features/subscriptions/testing/topic-world.ts';
import { createSubscriptionIn } from './testing/create-subscription.ts';

const consumed = topicName('consumed');
const unread = topicName('unread');

async function ledgerIds(world: ClusterWorld): Promise<Set<number>> {
  const ids = new Set<number>();
  const records = createLedgerRecords(world.tree.openSession({ clock: world.clock }));
  for await (const id of records.list()) if (((await records.read(id))?.metadata.lastEntryId ?? -1) >= 0) ids.add(id);
  return ids;
}

t.test(
  'full disks: topics that nobody has loaded give back what is consumed, and keep what is not; the broker says that it stores nothing',
  async (t) => {
    const world = new ClusterWorld();
    const first = await world.broker('a:8080');
    for (const name of [consumed, unread]) {
      await world.complete(createSubscriptionIn(first.broker.topics, name, 's', 'earliest'));
      const topic = await world.complete(first.broker.topics.load(name, { create: false }));
      await world.publish(await world.producer(topic), ...names('m', 5));
      if (name === unread) continue;
      const consumer = await world.consumer(topic);
      await world.settle();
      consumer.ack(...names('m', 5));
      await world.settle(1000);
    }
    await world.complete(first.broker.close());
    const before = await world.complete(ledgerIds(world));
    t.equal(before.size, 2);
    t.notOk(first.broker.isOutOfSpace);
    world.setDisksFull(true);
    t.ok(first.broker.isOutOfSpace);

    const { broker } = await world.broker('a:8080');
    await world.settle(5_000);
    t.same(broker.topics.loaded(), []);
    const left = await world.complete(ledgerIds(world));
    t.equal([...before].filter((id) => left.has(id)).length, 1);
    const consumer = await world.consumer(await world.complete(broker.topics.load(unread, { create: false })));
    await world.settle();
    t.same(consumer.texts, names('m', 5), 'reading needs no space');
    world.setDisksFull(false);
    const session = await world.producer(await world.complete(broker.topics.load(consumed, { create: false })));
    await world.publish(session, 'new');
    t.equal(session.positions.length, 1);
    await world.complete(broker.close());
  },
);

t.test('full disks: an unloaded topic with retention → keeps its messages, whichever level sets it', async (t) => {
  const world = new ClusterWorld();
  const { broker: first } = await world.broker('a:8080');
  const retention_policies = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
  await world.complete(first.directory.createNamespace('public/kept', { retention_policies }));
  const kept = [topicName('public/kept/t'), consumed];
  for (const name of kept) {
    const topic = await world.complete(first.topics.load(name, { create: true }));
    if (name === consumed) await world.complete(topic.setPolicy('retention_policies', retention_policies));
    await world.publish(await world.producer(topic), ...names('m', 5));
  }
  await world.complete(first.close());
  world.setDisksFull(true);
  const { broker } = await world.broker('a:8080');
  await world.settle(200_000);
  for (const name of kept) t.equal((await world.complete(broker.topics.load(name, { create: false }))).internalStats().log.numberOfEntries, 5);
});
