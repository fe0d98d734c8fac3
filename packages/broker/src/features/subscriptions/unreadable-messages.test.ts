import type { Position } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import type { SubscriptionType } from '../../common/contract/topic.ts';
import { createSubscriptionIn } from '../../testing/create-subscription.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { names } from './testing/topic-world.ts';

const orders = topicName('orders');

/** Ten messages on two of three bookies each, out of every cache. */
async function stored(): Promise<{ world: ClusterWorld; topic: PersistentTopic; positions: Position[]; reload(): Promise<PersistentTopic> }> {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080', { managedLedgerDefaultEnsembleSize: 2 });
  await world.complete(createSubscriptionIn(broker.topics, orders, 's', 'earliest'));
  const producer = await world.producer(await world.complete(broker.topics.load(orders, { create: false })));
  await world.publish(producer, ...names('m', 10));
  const reload = async () => {
    await world.complete(broker.topics.unload(orders));
    return world.complete(broker.topics.load(orders, { create: false })) as Promise<PersistentTopic>;
  };
  return { world, topic: await reload(), positions: producer.positions, reload };
}

/** Flips a bit of this message in the first so many of its copies (a second time it is whole again). */
function damage(world: ClusterWorld, { ledgerId, entryId }: Position, copiesMax: number): void {
  const holders = [...world.bookies.bookies.values()].filter((bookie) => bookie.holds(ledgerId, entryId));
  for (const bookie of holders.slice(0, copiesMax)) bookie.damage(ledgerId, entryId);
}

t.test('unreadable messages: one copy is damaged → the other one is taken', async (t) => {
  const { world, topic, positions } = await stored();
  for (const [index, position] of positions.entries()) if (index % 2 === 0) damage(world, position, 1);
  const consumer = await world.consumer(topic);
  await world.settle(1000);
  t.same(consumer.texts, names('m', 10));
  t.same(world.warnings, []);
});

for (const type of ['Exclusive', 'Shared'] satisfies SubscriptionType[]) {
  t.test(`unreadable messages: all copies are damaged, ${type} → it says so, and goes on when the message is skipped, for good`, async (t) => {
    const { world, topic, positions, reload } = await stored();
    const bad = positions[5] as Position;
    const id = `${bad.ledgerId}:${bad.entryId}`;
    damage(world, bad, 3);
    const consumer = await world.consumer(topic, { type });
    await world.settle(60_000);
    t.same(consumer.texts, names('m', 5));
    const stats = () => topic.stats().subscriptions.s!;
    t.match(stats().reason, new RegExp(`^message ${id} cannot be read \\(.*DIGEST_MISMATCH.*\\)`));
    t.match(world.warnings, [{ fields: { topic: orders.full, subscription: 's', position: id } }]);
    t.equal(world.warnings.length, 1, 'one line, however often it is tried');

    await world.complete(topic.storage.skip('s', bad));
    await world.settle();
    t.same(consumer.texts, [...names('m', 5), ...names('m', 4, 6)], 'what is held by the consumer stays with it');
    t.equal(stats().reason, undefined);
    t.equal(stats().msgBacklog, 9);
    consumer.ack('m0');
    await world.settle(1000);

    const again = await world.consumer(await reload(), { type });
    await world.settle(1000);
    t.same(again.texts, [...names('m', 4, 1), ...names('m', 4, 6)]);
  });
}

t.test('unreadable messages: given back and damaged then → the same', async (t) => {
  const { world, topic, positions } = await stored();
  const consumer = await world.consumer(topic, { negativeAckDelayMs: 1000 });
  await world.settle();
  consumer.ack(...names('m', 5));
  consumer.nack('m5', 'm6');
  damage(world, positions[5] as Position, 3);
  await world.settle(10_000);
  t.match(topic.stats().subscriptions.s!.reason, /cannot be read/);
  await world.complete(topic.storage.skip('s', 1));
  await world.settle();
  t.same(consumer.texts.slice(10), ['m6']);
});

t.test('unreadable messages: the copies can be read again → it goes on by itself', async (t) => {
  const { world, topic, positions } = await stored();
  damage(world, positions[0] as Position, 3);
  const consumer = await world.consumer(topic);
  await world.settle(10_000);
  t.same(consumer.texts, []);
  damage(world, positions[0] as Position, 3);
  await world.settle(6000);
  t.same(consumer.texts, names('m', 10));
});

t.test('skip: so many → the first unacknowledged ones, whoever has them; more than there are → all', async (t) => {
  const { world, topic } = await stored();
  const consumer = await world.consumer(topic, { flow: { kind: 'window', size: 4 } });
  await world.settle();
  consumer.ack('m1');
  await world.complete(topic.storage.skip('s', 3));
  await world.settle();
  t.same(consumer.texts, names('m', 8), 'room for four more');
  t.equal(topic.stats().subscriptions.s!.msgBacklog, 6);
  await world.complete(topic.storage.skip('s', 1_000_000));
  t.equal(topic.stats().subscriptions.s!.msgBacklog, 0);
  await t.rejects(world.complete(topic.storage.skip('none', 1)), { code: 'TOPIC_SUBSCRIPTION_NOT_FOUND' });
});
