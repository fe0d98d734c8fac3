import t from 'tap';
import { ClusterWorld, topicName } from '../cluster/ownership/testing/cluster-world.ts';
import { testCaller } from '../features/subscriptions/testing/topic-world.ts';

/** The first ledger holds a and b, and is not cached. The second holds c and d. `trim` removes the first. */
async function twoLedgers() {
  const world = new ClusterWorld();
  const node = await world.broker('one:8080');
  const { topics } = node.broker;
  const load = () => world.complete(topics.load(topicName('t'), { create: true }));
  const earlier = await load();
  await world.complete(earlier.createSubscription('s', 'earliest'));
  await world.publish(await world.producer(earlier), 'a', 'b');
  await world.complete(topics.unload(earlier.name, testCaller));
  const topic = await load();
  const producer = await world.producer(topic);
  await world.publish(producer, 'c', 'd');
  /** Delays the response to the next call by 500 ms. */
  const slowOnce = (object, method) => {
    const call = object[method].bind(object);
    object[method] = (...parameters) => {
      object[method] = call;
      return call(...parameters).finally(() => world.clock.sleep(500));
    };
  };
  const trim = () => topic.storage.skip('s', 'all', testCaller).then(() => topic.log.trim());
  return { world, topic, trim, slowOnce, positionOfC: producer.positions[0] };
}

for (const [action, subscription] of [
  ['seek', 's'],
  ['createSubscription', 'new'],
]) {
  t.test(`${action} during a trim → the backlog has no gap`, async (t) => {
    const { world, topic, trim, slowOnce } = await twoLedgers();
    slowOnce(topic.log.list, 'dropBefore');
    void trim();
    await world.settle(200);
    await world.complete(topic[action](subscription, 'earliest', testCaller));
    const session = await world.consumer(topic, { subscription, flow: { kind: 'credit' } });
    for (const count of [1, 9]) {
      session.consumer.permit(count);
      await world.settle(1000);
    }
    t.same(session.texts, ['c', 'd']);
  });
}

t.test('a ledger is trimmed during a read → the read returns what follows', async (t) => {
  const { world, topic, trim, slowOnce, positionOfC } = await twoLedgers();
  const { log } = topic;
  slowOnce(log.offload, 'read');
  const reading = log.read(log.beforeFirst, { entriesMax: 1, bytesMax: 1000 });
  await world.settle(50);
  await world.complete(trim());
  t.match(await world.complete(reading), [{ position: positionOfC }]);
});

t.test('a trim overtakes a reader that need not read the next entry → the gap is reported', async (t) => {
  const { world, topic, trim, positionOfC } = await twoLedgers();
  const session = await world.consumer(topic, { subscription: 'r', isDurable: false, flow: { kind: 'credit' } });
  session.consumer.acknowledge([positionOfC]);
  await world.complete(trim());
  session.consumer.permit(9);
  await world.settle();
  t.same([session.texts, topic.stats().subscriptions.r.missedMessages], [['d'], 2]);
});
