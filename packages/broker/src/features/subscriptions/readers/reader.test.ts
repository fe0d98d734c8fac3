import { encodeMessage, joinBatch } from '@daybook/proto';
import t from 'tap';
import type { Delivery, MessageIds } from '../../../common/contract/topic.ts';
import { names, type TestConsumer, TopicWorld } from '../testing/topic-world.ts';

const reader = { type: 'Exclusive', isDurable: false, isReader: true, initial: 'latest' } as const;
const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
const keys = ['a', 'b', 'c'];

function batchOf(...batchKeys: string[]): Buffer {
  const payload = joinBatch(batchKeys.map((partitionKey) => ({ metadata: { properties: [], partitionKey }, payload: Buffer.of(1) })));
  return encodeMessage({ metadata: { ...metadata, messagesInBatch: batchKeys.length }, payload });
}

function idsOf({ entry: { position }, message, acknowledgedIndexes }: Delivery): MessageIds[] {
  const batchSize = message?.metadata.messagesInBatch;
  if (batchSize === undefined) return [position];
  const indexes = [...Array(batchSize).keys()].filter((index) => !acknowledgedIndexes.includes(index));
  return indexes.map((index) => ({ ...position, batchIndexes: [index], batchSize }));
}

t.test('a batch is acknowledged in part → its other messages keep their room, and the backlog is exact', async (t) => {
  const world = await TopicWorld.open();
  const one = await world.consumer({ ...reader, subscription: 'r' });
  await world.publishEntries(batchOf('a', 'b'), batchOf('a', 'b', 'c'));
  const ids = one.deliveries.flatMap(idsOf);
  one.consumer.acknowledge([...ids.slice(0, 3), ...ids.slice(0, 3)]);
  t.match(world.topic.stats().subscriptions.r, { msgBacklog: 1, unackedMessages: 2 });
});

t.test('readers keep up → they share one read, and their statistics are exact', async (t) => {
  const world = await TopicWorld.open();
  const all = await world.consumer({ ...reader, subscription: 'all' });
  const own = await world.consumer({ ...reader, subscription: 'own', filter: "key = 'a'" });
  await world.publishMessages(...names('m', 6).map((text, index) => ({ text, key: keys[index % 3] })));
  all.ack('m0', 'm1');
  own.ack('m0');
  await world.settle();
  t.same([all.texts, own.texts, world.reads.length], [names('m', 6), ['m0', 'm3'], 1]);
  t.match(world.topic.stats().subscriptions, {
    all: { msgBacklog: 4, unackedMessages: 4, msgOutCounter: 6, type: 'Exclusive', consumers: [{ availablePermits: 996, msgOutCounter: 6 }] },
    own: { msgBacklog: 1, unackedMessages: 1, msgOutCounter: 2 },
  });
  await t.rejects(world.consumer({ subscription: 'all' }), { code: 'TOPIC_CONSUMER_BUSY' });
});

t.test('an operator skips what a reader has not got → it is told of the gap, and goes on', async (t) => {
  const world = await TopicWorld.open();
  const one = await world.consumer({ ...reader, subscription: 'r', flow: { kind: 'window', size: 1 } });
  let gapsCount = 0;
  Object.assign(one, { missed: () => gapsCount++ });
  await world.publish('a', 'b', 'c');
  await world.complete(world.topic.storage.skip('r', 'all'));
  await world.publish('d');
  t.same([one.texts, gapsCount], [['a', 'd'], 1]);
});

t.test('a dispatch rate or the end of the topic → a reader notices', async (t) => {
  const world = await TopicWorld.open();
  const one = await world.consumer({ ...reader, subscription: 'r' });
  world.setPolicies({
    subscriptionDispatchRate: { standalone: { dispatchThrottlingRateInMsg: 2, dispatchThrottlingRateInByte: -1, ratePeriodInSecond: 1 } },
  });
  await world.publish(...names('m', 6));
  t.ok(one.texts.length < 6);
  await world.advance(5000);
  t.same(one.texts, names('m', 6));
  world.setPolicies({});
  await world.settle();
  await world.complete(world.topic.terminate());
  one.ack(...one.texts);
  t.ok(one.consumer.isEndOfTopic());
});

t.test('any history → a reader gets what a non-durable subscription gets', async (t) => {
  let deliveredCount = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const world = await TopicWorld.open({}, seed);
    const random = world.queue.random.fork('history');
    const pick = <T>(items: readonly T[]): T => items[random.u32() % items.length] as T;
    const pairs: [TestConsumer, TestConsumer][] = [];
    for (const [index, filter] of [undefined, undefined, "key = 'a'", "key IN ('a', 'b')", "NOT key = 'a'"].entries()) {
      const options = { ...reader, filter, flow: { kind: 'window', size: pick([2, 5, 100]) } } as const;
      const twin = await world.consumer({ ...options, subscription: `twin-${index}`, consumerName: 'c', isReader: false });
      pairs.push([await world.consumer({ ...options, subscription: `reader-${index}`, consumerName: 'c' }), twin]);
    }
    const ackedCounts = pairs.map(() => 0);
    const seen = (one: TestConsumer) => one.deliveries.map((d) => [d.entry.position, d.messagesCount, d.redeliveryCount, d.acknowledgedIndexes]);
    for (let step = 0; step < 120; step++) {
      const index = random.u32() % pairs.length;
      const pair = pairs[index] as [TestConsumer, TestConsumer];
      const positions = pair[0].deliveries.flatMap(idsOf);
      const onBoth = (act: (one: TestConsumer) => void) => pair.forEach(act);
      const action = pick(['publish', 'publish', 'publish', 'ack', 'ack', 'ack', 'ack', 'batch', 'stray', 'stall', 'wait', 'stats']);
      if (action === 'publish') await world.publishMessages(...names('m', pick([1, 1, 3])).map((text) => ({ text, key: pick(keys) })));
      else if (action === 'batch' && seed % 2 === 0) await world.publishEntries(batchOf(pick(keys), pick(keys), pick(keys)));
      else if (action === 'wait') await world.advance(1500);
      else if (action === 'ack') {
        const ids = positions.slice(ackedCounts[index], (ackedCounts[index] as number) + pick([1, 2, 10, 10]));
        (ackedCounts[index] as number) += ids.length;
        onBoth(({ consumer }) => consumer.acknowledge(ids));
      } else if (action === 'stray' && positions.length > 0) {
        const ids = positions.slice(-pick([1, 2])).slice(0, 1);
        onBoth(({ consumer }) => consumer.acknowledge(ids));
      } else if (action === 'stall')
        onBoth((one) => {
          one.isWritable = !one.isWritable;
          one.consumer.writable();
        });
      await world.settle();
      const views = pair.map((one, at) => {
        const stats = action === 'stats' ? world.topic.stats().subscriptions[`${at === 0 ? 'reader' : 'twin'}-${index}`] : undefined;
        // Only a reader passes what its filter rejects while it has no room.
        const isExact = stats && (index < 2 || (one.isWritable && stats.consumers[0]?.availablePermits));
        const place = isExact && [stats.msgBacklog, stats.backlogMessages, stats.reason, one.consumer.markDelete.entryId];
        return JSON.stringify([seen(one), stats?.unackedMessages, stats?.msgOutCounter, place]);
      });
      if (views[0] !== views[1]) {
        t.equal(views[0], views[1], `seed ${seed}, step ${step}`);
        return;
      }
    }
    deliveredCount += pairs.reduce((sum, [one]) => sum + one.deliveries.length, 0);
  }
  t.ok(deliveredCount > 500, `the readers have got ${deliveredCount} entries`);
});
