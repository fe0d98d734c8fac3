import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { ChunkJoiner } from '../../common/payloads/chunks.ts';
import { names, TopicWorld } from './testing/topic-world.ts';

const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [], partitionKey: 'k' };
const chunks = (uuid, texts, chunksCount = texts.length, more = {}) =>
  texts.map((text, chunkId) => encodeMessage({ metadata: { ...metadata, ...more, uuid, chunkId, chunksCount }, payload: Buffer.from(text) }));
const keyShared = { type: 'Key_Shared', flow: { kind: 'credit' } } as const;

t.test('Key_Shared: a key moves in the middle of a chunked message → its consumer gets the rest first', async (t) => {
  const world = await TopicWorld.open();
  await world.publishEntries(...chunks('one', ['a0', 'a1', 'a2']), ...chunks('two', ['b0', 'b1']));
  const first = await world.consumer({ ...keyShared, consumerName: 'first' });
  first.consumer.permit(1);
  await world.settle();
  const others = [];
  for (const consumerName of names('c', 20)) others.push(await world.consumer({ ...keyShared, consumerName }));
  for (const { consumer } of [first, ...others]) consumer.permit(10);
  await world.settle();
  t.same([first.texts, others.flatMap(({ texts }) => texts)], [['a0', 'a1', 'a2'], []]);
  first.ack('a0', 'a1', 'a2');
  await world.settle();
  t.same(
    others.flatMap(({ texts }) => texts),
    ['b0', 'b1'],
  );
});

t.test('Key_Shared with out-of-order delivery → a new consumer does not wait, and all must agree on it', async (t) => {
  const world = await TopicWorld.open();
  const options = { type: 'Key_Shared', allowsOutOfOrder: true } as const;
  const publish = () => world.publishMessages(...names('k', 20).map((key) => ({ key, text: key })));
  const first = await world.consumer(options);
  await publish();
  const second = await world.consumer(options);
  await publish();
  t.ok(second.texts.length > 0);
  t.equal(first.texts.length + second.texts.length, 40);
  await t.rejects(world.consumer({ type: 'Key_Shared' }), { code: 'TOPIC_CONSUMER_BUSY', message: /out-of-order/ });
});

t.test('a message with more chunks than a consumer may hold unacknowledged → arrives whole', async (t) => {
  const world = await TopicWorld.open({ unackedPerConsumerMax: 2 });
  await world.publishEntries(...chunks('one', names('a', 5)));
  const session = await world.consumer({ flow: { kind: 'credit' } });
  session.consumer.permit(5);
  await world.settle();
  t.same(session.texts, names('a', 5));
});

t.test('a client names only the last chunk → the whole message is redelivered, and then acknowledged', async (t) => {
  const world = await TopicWorld.open();
  await world.publishEntries(...chunks('one', names('a', 3)), ...chunks('two', names('b', 2)));
  const session = await world.consumer({ flow: { kind: 'credit' }, negativeAckDelayMs: 0 });
  session.consumer.permit(100);
  await world.settle();
  session.nack('a2');
  await world.settle();
  t.same(session.texts.slice(5), names('a', 3));
  session.ack('a2');
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 2);
});

t.test('reassembly: a restarted producer reuses a uuid → its message is whole, and acknowledges the abandoned chunks', async (t) => {
  for (const abandoned of [chunks('u', ['x', 'x', 'x', 'x'], 9), chunks('u', ['x', 'x'], 3)]) {
    const world = await TopicWorld.open();
    const positions = await world.publishEntries(...abandoned, ...chunks('u', ['a', 'b', 'c']));
    const joiner = new ChunkJoiner(() => t.fail('nothing is lost'));
    const whole = joiner.join((await world.consumer({ joinsChunks: true })).deliveries);
    t.same([whole.map(({ message }) => String(message.payload)), joiner.withChunks([positions.at(-1)])], [['abc'], positions]);
  }
});

const joinedTexts = (deliveries) => new ChunkJoiner(() => {}).join(deliveries).map(({ message }) => String(message.payload));

t.test('two clusters use the same uuid at once → the messages are joined and acknowledged separately', async (t) => {
  const world = await TopicWorld.open();
  const remote = chunks('u', [...'xyz'], 3, { replicatedFrom: 'west' });
  await world.publishEntries(...chunks('u', [...'abc']).flatMap((chunk, index) => [chunk, remote[index]]));
  const session = await world.consumer({ joinsChunks: true });
  t.same(joinedTexts(session.deliveries), ['abc', 'xyz']);
  session.ack('c');
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 3);
});

t.test('a seek to a reassembled message → starts at its first chunk, and a later seek still wins', async (t) => {
  const world = await TopicWorld.open();
  const positions = await world.publishEntries(...['abc', 'def', 'ghi'].flatMap((text) => chunks('u', [...text])));
  const { consumer, deliveries } = await world.consumer({ joinsChunks: true });
  const seek = async (...targets) => {
    deliveries.length = 0;
    await world.complete(Promise.all(targets.map((target) => consumer.seek(target))));
    await world.settle();
    return joinedTexts(deliveries);
  };
  const second = { position: positions[5], isInclusive: true };
  t.same(await seek(second), ['def', 'ghi']);
  t.same(await seek({ ...second, isInclusive: false }), ['ghi']);
  t.same(await seek(second, 'earliest'), ['abc', 'def', 'ghi']);
  world.log.readOne = () => world.clock.sleep(1000).then(() => Promise.reject(new Error('unreadable')));
  t.same(await seek({ ...second, position: positions[6] }), ['ghi'], 'a failed search does not fail the seek');
  const slow = consumer.seek(second);
  await world.advance(10);
  await world.complete(Promise.all([slow, world.topic.seek('s', 'earliest')]));
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 9, 'a reset during the search wins');
});

t.test('Failover: the active consumer changes in the middle of a message → the new one gets all of it', async (t) => {
  const world = await TopicWorld.open();
  const [first, last] = chunks('u', ['a', 'b']);
  await world.consumer({ type: 'Failover', joinsChunks: true, priorityLevel: 1 });
  await world.publishEntries(first);
  const next = await world.consumer({ type: 'Failover', joinsChunks: true, priorityLevel: 0 });
  await world.publishEntries(last);
  t.same(next.texts, ['a', 'b']);
});

t.test('Shared: a consumer leaves while its next chunk is being read → another gets the chunks in order', async (t) => {
  const world = await TopicWorld.open();
  const [first, last] = chunks('u', ['a', 'b']);
  const leaving = await world.consumer({ type: 'Shared', joinsChunks: true });
  await world.publishEntries(first);
  const next = await world.consumer({ type: 'Shared', joinsChunks: true });
  const read = world.log.read.bind(world.log);
  world.log.read = (...parameters) => read(...parameters).finally(() => leaving.consumer.close());
  await world.publishEntries(last);
  t.same([leaving.texts, next.texts], [['a'], ['a', 'b']]);
});

t.test('a message is acknowledged while it awaits redelivery → so are its leading chunks', async (t) => {
  const world = await TopicWorld.open();
  await world.publishEntries(...chunks('u', ['a', 'b']));
  const session = await world.consumer({ joinsChunks: true, negativeAckDelayMs: 1000 });
  session.nack('b');
  session.ack('b');
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 0);
});

t.test("a message has more chunks than the subscription's limit → it arrives whole, and the next one waits", async (t) => {
  for (const type of ['Shared', 'Key_Shared']) {
    const world = await TopicWorld.open({ unackedPerSubscriptionMax: 3 });
    await world.publishEntries(...chunks('one', names('a', 5)), ...chunks('two', names('b', 2)));
    t.same((await world.consumer({ type, joinsChunks: true })).texts, names('a', 5), type);
  }
});

t.test('the type changes to Shared, and a returned message becomes due between two reads → its chunks stay in order', async (t) => {
  const world = await TopicWorld.open();
  await world.publishEntries(...chunks('u', [...'abc'], 3, { deliverAtMs: world.clock.wallMs() + 500 }));
  (await world.consumer({ type: 'Exclusive' })).consumer.close();
  const read = world.log.read.bind(world.log);
  world.log.read = (...parameters) => world.clock.sleep(80).then(() => read(...parameters));
  await world.advance(400);
  const shared = await world.consumer({ flow: { kind: 'window', size: 1 }, joinsChunks: true });
  await world.advance(3000);
  t.same(shared.texts, [...'abc']);
});

for (const when of ['before the last chunk is stored', 'after it is delivered', 'before anything is read']) {
  t.test(`a message between two chunks is acknowledged cumulatively ${when} → the chunks stay`, async (t) => {
    const world = await TopicWorld.open();
    const [first, last] = chunks('one', ['a0', 'a1']);
    const plain = (text) => encodeMessage({ metadata, payload: Buffer.from(text) });
    const positions = await world.publishEntries(plain('before'), first, plain('between'), plain('acknowledged'));
    if (when !== 'before the last chunk is stored') await world.publishEntries(last);
    const session = await world.consumer({ type: 'Exclusive', flow: { kind: 'credit' } });
    if (when !== 'before anything is read') session.consumer.permit(10);
    await world.settle();
    session.consumer.acknowledge([positions[3]], { isCumulative: true });
    await world.complete(session.consumer.persistAcknowledgements());
    session.consumer.close();
    if (when === 'before the last chunk is stored') await world.publishEntries(last);
    const next = await world.consumer({ type: 'Exclusive' });
    await world.settle();
    t.same(next.texts, ['a0', 'a1']);
  });
}

t.test('a producer abandons a chunked message → cumulative acknowledgements cover its chunks an hour later', async (t) => {
  const world = await TopicWorld.open();
  const session = await world.consumer({ type: 'Exclusive' });
  await world.publishEntries(...chunks('one', ['a0'], 2));
  for (const backlog of [1, 0]) {
    session.consumer.acknowledge(await world.publishMessages({ text: 'later' }), { isCumulative: true });
    t.equal(world.topic.stats().subscriptions.s.msgBacklog, backlog);
    await world.advance(61 * 60_000);
  }
});

for (const type of ['Exclusive', 'Shared', 'Key_Shared'])
  for (const readCount of [0, 1, 2])
    t.test(`${type}: the last chunk is acknowledged after ${readCount} were read, as after a move → the others leave the backlog`, async (t) => {
      const world = await TopicWorld.open();
      const positions = await world.publishEntries(...chunks('one', ['a0', 'a1', 'a2']));
      await world.publishEntries(...chunks('two', ['b0'], 2));
      const session = await world.consumer({ type, flow: { kind: 'credit' } });
      session.consumer.permit(readCount);
      await world.settle();
      session.consumer.acknowledge([positions[2]]);
      session.consumer.permit(10);
      await world.settle();
      t.equal(world.topic.stats().subscriptions.s.msgBacklog, 1, 'the chunk of another message stays');
    });

t.test('an abandoned chunk before many acknowledged messages → most of those are not read again', async (t) => {
  const world = await TopicWorld.open();
  await world.publishEntries(...chunks('one', ['a0'], 2));
  const done = await world.publishMessages(...names('m', 15_000).map((text) => ({ text })));
  await world.publishMessages({ text: 'new' });
  const session = await world.consumer({ type: 'Shared', flow: { kind: 'credit' } });
  session.consumer.acknowledge(done);
  const { log } = world.topic;
  const read = log.read.bind(log);
  let readCount = 0;
  log.read = async (...parameters) => {
    const entries = await read(...parameters);
    readCount += entries.length;
    return entries;
  };
  session.consumer.permit(1000);
  await world.advance(1000);
  t.same([session.texts, readCount > 0 && readCount < 12_000], [['a0', 'new'], true], `${readCount} were read`);
});
