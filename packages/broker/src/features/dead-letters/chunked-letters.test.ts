import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { ChunkJoiner } from '../../common/payloads/chunks.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { EntryDelivery } from '../subscriptions/base/decoded-entry.ts';

const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
/** Two of these exceed one move. */
const largeBytes = 2_200_000;
const target = topicName('dead');

/** One chunk for each character. */
const chunksOf = (text, bytes = 1, uuid = 'p-0', properties = []) =>
  [...text].map((fill, chunkId) =>
    encodeMessage({ metadata: { ...metadata, properties, uuid, chunkId, chunksCount: text.length }, payload: Buffer.alloc(bytes, fill) }),
  );

async function setUp() {
  const world = new ClusterWorld();
  let node = await world.broker('one:8080');
  const load = (name) => world.complete(node.broker.topics.load(topicName(name), { create: true }));
  return {
    world,
    load,
    letterbox: node.broker.topics.letterbox,
    async publish(name, entries) {
      const producer = await world.producer(await load(name));
      await world.publish(producer, ...entries);
      return producer.positions.at(-1);
    },
    consume: async (name, maxRedeliverCount, options = {}) =>
      world.consumer(await load(name), { joinsChunks: true, negativeAckDelayMs: 0, deadLetters: { maxRedeliverCount, topic: target }, ...options }),
    async failOver() {
      node.crash();
      await world.settle(15_000);
      node = await world.broker('two:8080');
    },
    /** The whole messages, with one character for each chunk. */
    async stored(name, bytes = 1) {
      const { log } = await load(name);
      const deliveries = [];
      const read = async () => {
        for await (const entry of entriesOf(log, log.beforeFirst, log.lastConfirmed)) deliveries.push(new EntryDelivery(entry));
      };
      await world.complete(read());
      const texts = new ChunkJoiner(() => {})
        .join(deliveries)
        .map(({ message: { payload } }) =>
          Array.from({ length: payload.length / bytes }, (_, i) => String.fromCharCode(payload[i * bytes])).join(''),
        );
      return { texts: texts.sort(), entriesCount: deliveries.length };
    },
    backlog: async (name) => (await load(name)).stats().subscriptions.s.msgBacklog,
  };
}

const nackAll = ({ consumer, deliveries }) => consumer.negativeAcknowledge(deliveries.splice(0).map(({ entry }) => entry.position));

t.test('two topics move messages with the same uuid at once → both arrive intact', async (t) => {
  const { world, publish, consume, stored } = await setUp();
  const consumers = [await consume('abc', 0), await consume('xyz', 0)];
  for (const text of ['abc', 'xyz']) await publish(text, chunksOf(text, largeBytes));
  await world.settle(1000);
  consumers.forEach(nackAll);
  await world.settle(5000);
  t.same(await stored('dead', largeBytes), { texts: ['abc', 'xyz'], entriesCount: 6 });
});

for (const type of ['Shared', 'Key_Shared', 'Exclusive', 'Failover']) {
  t.test(`${type}: connections are cut inside a message → it gets all its retries, and moves whole`, async (t) => {
    const { world, publish, consume, stored, backlog } = await setUp();
    const chunks = chunksOf('abc');
    let session = await consume('source', 1, { type });
    await publish('source', chunks.slice(0, 2));
    for (let cut = 0; cut < 3; cut++) {
      await world.settle(1000);
      session.consumer.close();
      session = await consume('source', 1, { type });
    }
    await publish('source', chunks.slice(2));
    const rounds = [];
    for (let round = 0; round < 3; round++) {
      await world.settle(1000);
      rounds.push(session.deliveries.map(({ redeliveryCount }) => redeliveryCount));
      nackAll(session);
    }
    t.same(rounds, [[3, 3, 0], [1, 1, 1], []]);
    t.same([await stored('dead'), await backlog('source')], [{ texts: ['abc'], entriesCount: 3 }, 0]);
  });
}

for (const [text, bytes, crashAt] of [
  ['abc', largeBytes, 1],
  ['abc', largeBytes, 2],
  ['abcde'.repeat(50), 1, 1],
]) {
  for (const isStored of [false, true]) {
    t.test(`a crash ${isStored ? 'after' : 'before'} move ${crashAt} of ${text.length} chunks → the next owner completes the message`, async (t) => {
      const { world, letterbox, load, publish, consume, failOver, stored, backlog } = await setUp();
      const send = letterbox.send.bind(letterbox);
      let sendsCount = 0;
      letterbox.send = async (...args) => {
        if (++sendsCount < crashAt || isStored) await send(...args);
        if (sendsCount === crashAt) await new Promise(() => {});
      };
      const session = await consume('source', 0);
      await publish('source', chunksOf(text, bytes));
      await world.settle(1000);
      nackAll(session);
      await world.settle(1000);
      t.equal(sendsCount, crashAt);
      await failOver();
      await load('source');
      await world.settle(5000);
      t.same([await stored('dead', bytes), await backlog('source')], [{ texts: [text], entriesCount: text.length }, 0]);
    });
  }
}

t.test('an ack timeout → starts with the last chunk, and no chunk is delivered without the others', async (t) => {
  const { world, publish, consume, stored, backlog } = await setUp();
  const session = await consume('source', 1, { ackTimeoutMs: 1000 });
  for (const chunk of chunksOf('abc')) {
    await publish('source', [chunk]);
    await world.settle(5500);
  }
  t.same([session.texts.join(''), await stored('dead'), await backlog('source')], ['abcabc', { texts: ['abc'], entriesCount: 3 }, 0]);
});

for (const entryId of [3, 5]) {
  t.test(`a redrive names entry ${entryId} → all chunks of its message return, and no others`, async (t) => {
    const { world, load, publish, consume, stored } = await setUp();
    const session = await consume('source', 0);
    await publish('source', [...chunksOf('abc'), ...chunksOf('xyz', 1, 'p-1')]);
    await world.settle(1000);
    nackAll(session);
    await world.settle(1000);
    const { deadLetters, log } = await load('dead');
    await world.complete(deadLetters.redrive({ messageIds: [positionText({ ...log.lastConfirmed, entryId })] }));
    await world.settle(1000);
    t.same([await stored('source'), deadLetters.pendingCount], [{ texts: ['abc', 'xyz', 'xyz'], entriesCount: 9 }, 3]);
  });
}

t.test('letters of two topics share a uuid → a redrive by id moves only those of one', async (t) => {
  const { world, load, publish, stored } = await setUp();
  await load('xyz');
  const [abc, xyz] = ['abc', 'xyz'].map((text) => chunksOf(text, 1, 'p-0', [{ key: 'REAL_TOPIC', value: topicName(text).full }]));
  const last = await publish('old-DLQ', [...abc.slice(0, 2), ...xyz]);
  await world.complete((await load('old-DLQ')).deadLetters.redrive({ messageIds: [positionText(last)] }));
  await world.settle(1000);
  t.same(await stored('xyz'), { texts: ['xyz'], entriesCount: 3 });
});

t.test('a redrive names a chunk of an incomplete message → it is skipped with the cause, and stays', async (t) => {
  const { world, load, publish } = await setUp();
  const last = await publish('old-DLQ', chunksOf('abc', 1, 'p-0', [{ key: 'REAL_TOPIC', value: topicName('source').full }]).slice(0, 2));
  const { deadLetters } = await load('old-DLQ');
  await world.complete(deadLetters.redrive({ messageIds: [positionText(last)] }));
  await world.settle(1000);
  t.match(deadLetters.status, { moved: 0, skipped: 1, pending: 2, lastError: /last chunk is missing/ });
});

t.test('a final failure of a chunked message → all its chunks move at once', async (t) => {
  const { world, publish, consume, stored, backlog } = await setUp();
  const last = await publish('t', chunksOf('abc'));
  const { consumer } = await consume('t', 5);
  await world.settle(100);
  consumer.negativeAcknowledge([last], undefined, { reason: 'bad', isFinal: true });
  await world.settle(1000);
  t.same([await stored('dead'), await backlog('t')], [{ texts: ['abc'], entriesCount: 3 }, 0]);
});
