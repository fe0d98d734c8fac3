import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { names } from './testing/topic-world.ts';

const orders = topicName('orders');

/** Three messages in each ledger, and nobody who holds them: they are trimmed after half a minute. */
async function opened(): Promise<{ world: ClusterWorld; topic: PersistentTopic }> {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080', { managedLedgerMaxEntriesPerLedger: 3, managedLedgerMinLedgerRolloverTimeMinutes: 0 });
  return { world, topic: (await world.complete(broker.topics.load(orders, { create: true }))) as PersistentTopic };
}

async function publish(world: ClusterWorld, topic: PersistentTopic, texts: readonly string[]): Promise<void> {
  const producer = await world.producer(topic);
  for (const text of texts) {
    await world.publish(producer, text);
    await world.settle(20);
  }
  producer.producer.close();
}

t.test('reader: messages are removed before it asks for them → it goes on behind them, stats and log say how many it missed', async (t) => {
  const { world, topic } = await opened();
  const reader = await world.consumer(topic, { subscription: 'r', isDurable: false, type: 'Exclusive', flow: { kind: 'credit' } });
  const missed = () => topic.stats().subscriptions.r!.missedMessages;
  reader.consumer.permit(2);
  await publish(world, topic, names('m', 20));
  t.same(reader.texts, ['m0', 'm1']);
  t.equal(missed(), 0);
  await world.settle(60_000);
  const left = topic.internalStats().log.numberOfEntries;
  t.ok(left < 5);
  t.equal(missed(), 20 - 2 - left, 'known before it reads again');
  t.same(world.warnings, []);
  reader.consumer.permit(100);
  await world.settle();
  t.same(reader.texts.slice(2), names('m', left, 20 - left));
  t.equal(missed(), 20 - 2 - left);
  t.match(world.warnings, [{ fields: { topic: orders.full, subscription: 'r', missedCount: 20 - 2 - left } }]);
  await publish(world, topic, names('n', 10));
  await world.settle(60_000);
  t.equal(reader.texts.length, 2 + left + 10);
  t.equal(missed(), 20 - 2 - left, 'what it got in time is not missed');
  t.equal(world.warnings.length, 1);
});

t.test('subscription: passes messages and has them removed → nothing is missed, however they were acknowledged', async (t) => {
  const { world, topic } = await opened();
  const consumer = await world.consumer(topic, { flow: { kind: 'credit' } });
  consumer.consumer.permit(5);
  await publish(world, topic, names('m', 20));
  consumer.ack(...consumer.texts);
  await world.complete(topic.storage.skip('s', 10));
  await world.settle(60_000);
  consumer.consumer.permit(100);
  await world.settle();
  t.same(consumer.texts, [...names('m', 5), ...names('m', 5, 15)]);
  t.equal(topic.stats().subscriptions.s!.missedMessages, undefined);
  t.same(world.warnings, []);
});
