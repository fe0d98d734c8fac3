import { deflateSync } from 'node:zlib';
import { encodeMessage, joinBatch } from '@daybook/proto';
import t from 'tap';
import { TopicWorld, testTopicName } from '../../features/subscriptions/testing/topic-world.ts';
import { FairBudget } from '../memory/fair-budget.ts';
import { unpack } from './unpack.ts';

function batchOf(count, { fill = 'a', bytes = 10, declared = count } = {}) {
  const one = joinBatch([{ metadata: { properties: [] }, payload: Buffer.alloc(bytes, fill) }]);
  const plain = Buffer.alloc(one.length * count, one);
  const head = { producerName: 'p', sequenceId: 0n, publishTimeMs: 0, properties: [], encryptionKeys: [], replicateTo: [] };
  return { metadata: { ...head, compression: 'ZLIB', uncompressedBytes: plain.length, messagesInBatch: declared }, payload: deflateSync(plain) };
}

t.test('a large entry → one copy for all readers, charged to its tenant until it is unused', async (t) => {
  const world = await TopicWorld.open();
  const memory = new FairBudget(world.clock, 64 << 20);
  const work = { clock: world.clock, owner: 'acme', memory };
  const [one, other] = await Promise.all([unpack(work, batchOf(50_000)), unpack(work, batchOf(50_000))]);
  t.equal(one.batch, other.batch);
  t.equal(unpack(work, batchOf(50_000)).batch, one.batch);
  t.same([one.batch.length, String(one.batch.at(49_999).payload), one.batch.at(50_000)], [50_000, 'aaaaaaaaaa', undefined]);
  t.same(
    [...memory.usage()].map(([tenant, bytes]) => [tenant, Math.round(bytes / 100_000)]),
    [['acme', 10]],
  );
  t.equal(String((await unpack(work, batchOf(50_000, { fill: 'b' }))).batch.at(0).payload), 'bbbbbbbbbb');
  await world.advance(5000);
  t.equal(memory.taken, 0);
});

t.test("many large entries → a tenant keeps only its newest, and leaves another tenant's", async (t) => {
  const { clock } = await TopicWorld.open();
  const memory = new FairBudget(clock, 64 << 20);
  await unpack({ clock, owner: 'other', memory }, batchOf(1, { bytes: 1 << 20 }));
  await Promise.all([...'abc'].map((fill) => unpack({ clock, owner: 'acme', memory }, batchOf(1, { fill, bytes: 9 << 20 }))));
  t.same(Object.fromEntries([...memory.usage()].map(([tenant, bytes]) => [tenant, bytes >> 20])), { other: 1, acme: 9 });
});

t.test('a batch with another count than declared → no batch', async (t) => {
  const { clock } = await TopicWorld.open();
  for (const declared of [5999, 6001, 870_000]) t.equal((await unpack({ clock, owner: 'a' }, batchOf(6000, { declared }))).batch, undefined);
});

async function deadLettersOf(message, acknowledged) {
  const world = await TopicWorld.open();
  const deadLetters = { maxRedeliverCount: 0, topic: testTopicName('dead') };
  const { consumer } = await world.consumer({ type: 'Shared', deadLetters });
  const producer = await world.producer();
  producer.publish(encodeMessage(message), message.metadata);
  await world.settle();
  const [position] = producer.positions;
  consumer.acknowledge([{ ...position, batchIndexes: acknowledged }]);
  consumer.negativeAcknowledge('all', 0);
  await world.advance(5000);
  const { msgInCounter } = (await world.complete(world.other(deadLetters.topic, { create: false }))).stats();
  return { lettersCount: msgInCounter, backlog: world.topic.stats().subscriptions.s.msgBacklog };
}

t.test('a batch too large to split exceeds the redelivery limit → each unacknowledged message is a dead letter', async (t) => {
  const acknowledged = Array.from({ length: 20_000 - 250 }, (_, index) => index + 120);
  t.same(await deadLettersOf(batchOf(20_000), acknowledged), { lettersCount: 250, backlog: 0 });
});

t.test('a corrupt batch exceeds the redelivery limit → it moves once, whole', async (t) => {
  for (const declared of [300, 20_000]) t.same(await deadLettersOf(batchOf(5, { declared }), []), { lettersCount: declared, backlog: 0 });
});
