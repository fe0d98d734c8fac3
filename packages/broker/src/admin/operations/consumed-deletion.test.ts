import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';

const name = topicName('orders');
const partition = partitionOf(name, 0);

/** `owner` serves both partitions of an empty topic. */
async function started(world: ClusterWorld) {
  const { broker: owner } = await world.start('a:8080');
  await owner.admin.createPartitioned(name, { partitions: 2, properties: new Map() });
  await owner.admin.apply(name, { kind: 'subscribe', subscription: 's', initial: 'latest' });
  return { owner, other: await world.start('b:8080') };
}

/** Resolves with whether the message was confirmed. */
async function publish(world: ClusterWorld, broker): Promise<boolean> {
  try {
    const topic = await broker.topics.load(partition, { create: false });
    const session = await world.attachProducer(topic);
    session.publish('m');
    await world.clock.sleep(50);
    await session.producer.close();
    return topic.log.entriesCount > 0;
  } catch {
    return false;
  }
}

for (const fault of ['no fault', 'an unload', 'a crash']) {
  t.test(`a publish and ${fault} after any step of a conditional deletion → never both succeed`, async (t) => {
    const seen = new Set<string>();
    for (let step = 1, isReached = true; isReached; step++) {
      const world = new ClusterWorld();
      const { owner, other } = await world.complete(started(world));
      await world.settle();
      let stepsLeft = step;
      let isConfirmed = false;
      const interfere = async (): Promise<void> => {
        if (--stepsLeft !== 0) return;
        if (fault === 'a crash') other.crash();
        if (fault === 'an unload') await owner.topics.unload(partition).catch(() => {});
        isConfirmed = await publish(world, owner);
      };
      other.metadata.afterRequest = () => void interfere();
      world.holdCall = interfere;
      let isSettled = false;
      const settle = () => ([isSettled, isReached] = [true, stepsLeft <= 0]);
      other.broker.admin.deletePartitioned(name, { force: true, ifConsumed: true }).then(settle, settle);
      await world.settle(20_000);
      t.ok(isSettled || fault === 'a crash');
      const isKept = (await world.complete(owner.partitionedTopics.find(name)))?.isDeleting === false;
      seen.add(isKept ? 'kept' : isConfirmed ? 'lost' : 'deleted');
      if (isKept) t.ok(await world.complete(publish(world, owner)), `a kept topic takes messages again after step ${step}`);
    }
    t.same([...seen].sort(), ['deleted', 'kept']);
  });
}

t.test('a broker dies while the partitions are closed to producers → they open again', async (t) => {
  const world = new ClusterWorld();
  const { owner, other } = await world.complete(started(world));
  const { partitionedTopics } = other.broker;
  await world.complete(partitionedTopics.beginOperation(name, await world.complete(partitionedTopics.find(name)), 'deletion-1'));
  other.crash();
  await world.settle(500);
  t.equal(await world.complete(publish(world, owner)), false);
  await world.settle(10_000);
  t.equal(await world.complete(publish(world, owner)), true);
});

t.test('a producer is connected during a forced conditional deletion → it is closed before the check, and the topic is deleted', async (t) => {
  const world = new ClusterWorld();
  const { owner, other } = await world.complete(started(world));
  await world.producer(owner.topics.loadedAs(partition));
  await world.complete(other.broker.admin.deletePartitioned(name, { force: true, ifConsumed: true }));
  t.equal(await world.complete(owner.partitionedTopics.find(name)), undefined);
});
