import { decodeMessage, encodeMessage, encodeSharedBatch, inTransaction, MessageEncoder, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld } from '../../cluster/ownership/testing/cluster-world.ts';
import { coordinatorOf, transactionIdParts } from '../../common/contract/transactions.ts';

const name = parseTopicName('t');
const coordinator = coordinatorOf('0:0');
const batch = Buffer.from(
  encodeSharedBatch(
    'p',
    [0, 1].map((sequenceId) => ({ sequenceId, publishTimeMs: 0, payload: Buffer.from('x') })),
  ),
);

async function setUp() {
  const world = new ClusterWorld();
  const { broker, crash } = await world.broker('one:8080');
  const call = (...args) => world.complete(broker.transactions.call(...args));
  await world.complete(broker.transactions.coordinatorsCount());
  const topic = await world.complete(broker.topics.load(name, { create: true }));
  await world.complete(topic.createSubscription('s', 'earliest'));
  const failOver = async () => {
    crash();
    await world.settle(15_000);
    return world.complete((await world.broker('two:8080')).broker.topics.load(name, { create: false }));
  };
  return { world, broker, call, failOver, producer: await world.producer(topic), id: await call(coordinator, 'begin', {}) };
}

t.test('committed acknowledgements of more batches than a cursor usually stores survive a crash', async (t) => {
  const { world, call, failOver, producer, id } = await setUp();
  await world.publish(producer, ...Array(10_050).fill(batch));
  await call(name, 'acknowledge', {
    id,
    subscription: 's',
    ids: producer.positions.map((position) => ({ ...position, batchIndexes: [1], batchSize: 2 })),
  });
  await call(coordinator, 'end', { id, outcome: 'committed' });
  t.same((await failOver()).storage.acknowledgedInBatch('s', producer.positions.at(-1), 2), [1]);
});

t.test('after a crash that takes the coordinator too, plain messages appear at the timeout without any client asking it', async (t) => {
  const { world, failOver, producer, id } = await setUp();
  producer.producer.publish(inTransaction(batch, transactionIdParts(id)));
  producer.producer.publish(batch);
  await world.settle();
  const consumer = await world.consumer(await failOver());
  await world.settle(30_000);
  t.equal(consumer.deliveries.length, 0);
  await world.settle(30_000);
  t.same(
    consumer.deliveries.map(({ entry }) => entry.position),
    [producer.positions[1]],
  );
});

t.test('a topic that transactions have used can be drained while the disks are full', async (t) => {
  const { world, call, failOver, producer, id } = await setUp();
  producer.producer.publish(inTransaction(batch, transactionIdParts(id)));
  await world.settle();
  await call(coordinator, 'end', { id, outcome: 'committed' });
  world.setDisksFull(true);
  const consumer = await world.consumer(await failOver());
  await world.settle(120_000);
  t.strictSame([consumer.deliveries.length, consumer.ended_], [1, undefined]);
});

t.test('a transaction acknowledges a message that exists only in the compacted view', async (t) => {
  const { world, broker, call, producer, id } = await setUp();
  const topic = await world.complete(broker.topics.load(name, { create: false }));
  const keyed = (key) => Buffer.from(new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 0, key, payload: Buffer.from(key) }));
  await world.publish(producer, keyed('a'), keyed('b'));
  topic.compact();
  await world.settle(1000);
  for (const step of [() => topic.storage.skip('s', 'all'), () => topic.log.roll(), () => topic.log.trim(), () => topic.seek('s', 'earliest')])
    await world.complete(step());
  await call(name, 'acknowledge', { id, subscription: 's', ids: [producer.positions[1]] });
  await call(coordinator, 'end', { id, outcome: 'committed' });
  const consumer = await world.consumer(topic, { type: 'Exclusive', isCompacted: true });
  await world.settle(100);
  t.same([topic.log.entriesCount, consumer.texts], [0, ['a']]);
});

for (const [outcome, deliveredCount, backlog] of [
  ['committed', 3, 0],
  ['aborted', 6, 3],
]) {
  for (const requests of [[[2]], [[0, 1, 2]], [[0], [1], [2]]]) {
    t.test(`a transaction names the chunks ${JSON.stringify(requests)} → the whole message is ${outcome}`, async (t) => {
      const { world, broker, call, producer, id } = await setUp();
      const topic = await world.complete(broker.topics.load(name, { create: false }));
      const metadata = { ...decodeMessage(batch).metadata, messagesInBatch: undefined, uuid: 'u', chunksCount: 3 };
      await world.publish(producer, ...[0, 1, 2].map((chunkId) => encodeMessage({ metadata: { ...metadata, chunkId }, payload: Buffer.of(1) })));
      const { deliveries } = await world.consumer(topic);
      for (const chunkIds of requests) await call(name, 'acknowledge', { id, subscription: 's', ids: chunkIds.map((i) => producer.positions[i]) });
      await call(coordinator, 'end', { id, outcome });
      await world.settle(1000);
      t.same([deliveries.length, topic.stats().subscriptions.s.msgBacklog], [deliveredCount, backlog]);
    });
  }
}

const plainFacts = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
const entryWith = (facts) => Buffer.from(encodeMessage({ metadata: { ...plainFacts, ...facts }, payload: Buffer.from('x') }));

t.test('an abort after a rewind → its message does not overtake earlier ones', async (t) => {
  const { world, broker, call, producer, id } = await setUp();
  const topic = await world.complete(broker.topics.load(name, { create: false }));
  await world.publish(producer, entryWith({ partitionKey: 'a' }), entryWith({ partitionKey: 'b' }));
  await call(name, 'acknowledge', { id, subscription: 's', ids: [producer.positions[1]] });
  const options = { type: 'Exclusive', isCompacted: true };
  const first = await world.consumer(topic, options);
  await world.settle();
  first.consumer.close();
  const { consumer, deliveries } = await world.consumer(topic, { ...options, flow: { kind: 'credit' } });
  await call(coordinator, 'end', { id, outcome: 'aborted' });
  consumer.permit(9);
  await world.settle();
  t.same(
    deliveries.map(({ entry }) => entry.position),
    producer.positions,
  );
});

t.test('a chunked message is acknowledged between an abort and its redelivery → so are its leading chunks', async (t) => {
  const { world, broker, call, producer, id } = await setUp();
  const topic = await world.complete(broker.topics.load(name, { create: false }));
  await world.publish(producer, ...[0, 1].map((chunkId) => entryWith({ uuid: 'u', chunkId, chunksCount: 2 })));
  const { consumer } = await world.consumer(topic, { flow: { kind: 'credit' } });
  consumer.permit(2);
  await world.settle();
  const ids = [producer.positions[1]];
  await call(name, 'acknowledge', { id, subscription: 's', ids });
  await call(coordinator, 'end', { id, outcome: 'aborted' });
  consumer.acknowledge(ids);
  t.equal(topic.stats().subscriptions.s.msgBacklog, 0);
});
