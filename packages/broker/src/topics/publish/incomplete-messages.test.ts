import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { TopicWorld, testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import { IncompleteMessages } from './incomplete-messages.ts';

/** "5" is a whole message with that sequence id, and "5.1" the second of its three chunks. */
function metadataOf(send) {
  const [sequenceId, chunkId] = send.split('.').map(Number);
  const chunk = chunkId === undefined ? {} : { uuid: `p-${sequenceId}`, chunkId, chunksCount: 3 };
  return { properties: [], encryptionKeys: [], replicateTo: [], publishTimeMs: 0, producerName: 'p', sequenceId: BigInt(sequenceId), ...chunk };
}

const interruptions = {
  reconnect: async () => {},
  crash: (world) => world.crash(),
  async 'crash after a snapshot'(world) {
    await world.advance(130_000);
    await world.crash();
  },
  async unload(world) {
    await world.complete(world.topic.unload());
    await world.load();
  },
};

/** Sends in parentheses are duplicates. */
const cases = {
  'a complete message is resent': '6.0 6.1 6.2 (6.2) (6.0) (6.1) (6.2)',
  'a later message overtakes the last chunks': '5.0 6 5.1 5.2 (6) (5.1) (5.2)',
  'two messages interleave': '5.0 6.0 6.1 5.1 6.2 5.2 (6.2) (5.2)',
  'a middle chunk is resent': '6.0 6.1 (6.1) 6.2',
  'the producer starts again': '6.0 6.1 6.0 6.1 6.2 (6.2)',
  'the first chunk is missing': '6.1 6.2 6.0 6.1 6.2 (6.2)',
  'a middle chunk is missing': '5.0 5.2 6 5.0 5.1 5.2 (5.2)',
};

for (const [name, expected] of Object.entries(cases)) {
  for (const [interruption, interrupt] of Object.entries(interruptions)) {
    t.test(`${name}, ${interruption} at any point → ${expected}`, async (t) => {
      const sends = expected.match(/[\d.]+/g);
      for (let cut = 0; cut < sends.length; cut++) {
        const world = await TopicWorld.open();
        world.setPolicies({ deduplicationEnabled: true });
        const results = [];
        const published = ({ entryId }, count) =>
          results.push(...sends.slice(results.length, results.length + count).map((send) => (entryId < 0 ? `(${send})` : send)));
        for (const part of [sends.slice(0, cut), sends.slice(cut)]) {
          const producer = await world.complete(world.topic.addProducer({ producerName: 'p', caller: testCaller }, { published }));
          for (const send of part) producer.publish(encodeMessage({ metadata: metadataOf(send), payload: Buffer.of(1) }));
          await world.settle();
          producer.close();
          await interrupt(world);
        }
        t.same(
          [results.join(' '), [...(await world.complete(world.topic.storage.lastSequenceIds()))]],
          [expected, [['p', 6n]]],
          `after ${cut} sends`,
        );
      }
    });
  }
}

t.test('a chunk is in flight → no snapshot counts it', async (t) => {
  const incomplete = new IncompleteMessages();
  incomplete.skip(1);
  for (const send of ['5.0', '6', '5.1', '5.2']) incomplete.submit(metadataOf(send));
  for (const expected of [[], [1n], [1n], [2n], []]) {
    incomplete.confirm(1);
    t.same([...new Map(incomplete.snapshot()).values()], expected);
  }
});

t.test('over 1,000 messages are incomplete → the oldest is forgotten, and does not count', async (t) => {
  const incomplete = new IncompleteMessages();
  for (let i = 0; i <= 1000; i++) for (const chunkId of [0, 1]) incomplete.submit(metadataOf(`${i}.${chunkId}`));
  incomplete.confirm(2002);
  t.same([incomplete.snapshot().length, incomplete.submit(metadataOf('0.2')), incomplete.submit(metadataOf('1.2'))], [1000, false, true]);
});

t.test('several forwarders move the chunks of one message → all are stored, and the snapshot has only producers', async (t) => {
  const world = await TopicWorld.open();
  world.setPolicies({ deduplicationEnabled: true });
  for (const [index, send] of ['5.0', '5.1', '5.1', '5.2'].entries()) {
    const producerName = `daybook.chunks.${index}`;
    const producer = await world.complete(world.topic.addProducer({ producerName, forwards: 'redrive', caller: testCaller }, { published() {} }));
    producer.publish(encodeMessage({ metadata: { ...metadataOf(send), producerName }, payload: Buffer.of(1) }));
    await world.settle();
    producer.close();
  }
  t.equal(world.log.entriesCount, 4);
  await interruptions.unload(world);
  t.same([...world.log.cursors.get('pulsar.dedup').properties], [['daybook.chunks.3', 5n]]);
  t.same([...(await world.complete(world.topic.storage.lastSequenceIds()))], [['daybook.chunks.3', 5n]]);
});
