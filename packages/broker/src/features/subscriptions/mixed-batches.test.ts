import { deflateSync } from 'node:zlib';
import { batchIn, encodeMessage, joinBatch, mixed } from '@daybook/proto';
import t from 'tap';
import { names, TopicWorld } from './testing/topic-world.ts';

const keyShared = { type: 'Key_Shared', flow: { kind: 'window', size: 1000 } } as const;
const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };

/** As Pulsar's Java client writes it: the entry has the first message's key. */
function batchOf(keys: string[], isCompressed = false): Buffer {
  const plain = joinBatch(keys.map((partitionKey) => ({ metadata: { properties: [], partitionKey }, payload: Buffer.of(1) })));
  const compression = isCompressed ? { compression: 'ZLIB', uncompressedBytes: plain.length } : {};
  return encodeMessage({
    metadata: { ...metadata, ...compression, partitionKey: keys[0], messagesInBatch: keys.length },
    payload: isCompressed ? deflateSync(plain) : plain,
  });
}

const keysOf = ({ message }) => batchIn(message).map((one) => one.metadata.partitionKey);

t.test('Key_Shared: compressed batches share a key → one consumer gets them, and keys spread again once they are acknowledged', async (t) => {
  const world = await TopicWorld.open();
  const consumers = [await world.consumer({ ...keyShared, consumerName: 'a' }), await world.consumer({ ...keyShared, consumerName: 'b' })];
  await world.publishEntries(...names('k', 20).map((key) => batchOf([key, 'common'], true)));
  t.same(consumers.map(({ deliveries }) => deliveries.length).sort(), [0, 20]);
  for (const { consumer, deliveries } of consumers) consumer.acknowledge(deliveries.splice(0).map(({ entry }) => entry.position));
  await world.publishEntries(...names('k', 20).map((key) => batchOf([key, key])));
  t.ok(consumers.every(({ deliveries }) => deliveries.length > 0));
});

t.test('Key_Shared: random batches while consumers come and go → a key has one holder, keeps its order, and nothing stalls', async (t) => {
  for (let seed = 0; seed < 30; seed++) {
    let drawsCount = 0;
    const below = (count) => mixed(seed * 10_000 + drawsCount++) % count;
    const pick = (list) => list[below(list.length)];
    const world = await TopicWorld.open();
    const consumers = [await world.consumer(keyShared)];
    const lastEntryIds = new Map();
    const acknowledgeOne = ({ consumer, deliveries }) => {
      for (const delivery of deliveries.splice(0, 1)) {
        const { position } = delivery.entry;
        for (const key of new Set(keysOf(delivery))) {
          if (position.entryId < (lastEntryIds.get(key) ?? 0)) throw new Error(`seed ${seed}: ${key} is out of order`);
          lastEntryIds.set(key, position.entryId);
        }
        consumer.acknowledge([position]);
      }
    };
    for (let step = 0; step < 150; step++) {
      const roll = below(20);
      if (roll < 9) await world.publishEntries(batchOf(Array.from({ length: roll < 2 ? 2 : 1 }, () => pick(names('k', 12)))));
      else if (roll < 18) acknowledgeOne(pick(consumers));
      else if (consumers.length < 3) consumers.push(await world.consumer(keyShared));
      else consumers.shift().consumer.close();
      await world.settle();
      const held = consumers.flatMap(({ deliveries }) => [...new Set(deliveries.flatMap(keysOf))]);
      if (new Set(held).size < held.length) throw new Error(`seed ${seed}: a key has two holders`);
    }
    while (consumers.some(({ deliveries }) => deliveries.length > 0)) {
      consumers.forEach(acknowledgeOne);
      await world.settle();
    }
    t.equal(world.topic.stats().subscriptions.s.msgBacklog, 0, `seed ${seed}`);
  }
});
