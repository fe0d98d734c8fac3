import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { origin } from '../../common/contract/backups.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';
import { bucketViolations } from '../../testing/tiered-world.ts';

const name = topicName('orders');
const at = (text) => Object.fromEntries(['ledgerId', 'entryId'].map((key, index) => [key, Number(text.split(':')[index])]));
const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
const entryAt = (text) => ({
  position: at(text),
  payload: encodeMessage({
    payload: Buffer.from(text),
    metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, partitionKey: text, ...lists },
  }),
});
const inView = ['0:7', '1:3'];
const inLog = ['2:0', '2:1', '2:40', '3:1', '5:0', '5:1'];
const all = [...inView, ...inLog];

/** As the command does it, with one entry per request. */
async function restore({ backups }) {
  await backups.beginRestore('one', { clusterName: 'old', records: [], topics: [name.full], nextLedgerId: 6 });
  if ((await backups.beginTopicRestore(name, 'one', { properties: [], lastTrimmed: at('1:3') })).isLoading) {
    let reached = origin;
    for (const entry of all.map(entryAt)) {
      await backups.restoreEntries(name, 'one', { reached, entries: [entry] }, false);
      reached = entry.position;
    }
    await backups.restoreEntries(name, 'one', { reached, entries: [] }, true);
    const cursor = { name: 's', markDelete: at('2:0'), acknowledged: [[at('5:-1'), at('5:0')]], batches: [], properties: [], notes: [] };
    await backups.finishLoad(name, 'one', { cursors: [cursor], sequenceIds: [], isTerminated: false });
  }
  await backups.finishRestore();
}

async function contents({ topics }) {
  const topic = await topics.load(name, { create: false });
  const texts = (await topic.compaction.view.read(origin, { entriesMax: 10, bytesMax: 10_000 })).entries.map(({ entry }) => entry.position);
  for (const { ledgerId, entries } of topic.log.ledgers())
    for (let entryId = 0; entryId < entries; entryId++) {
      const read = await topic.read({ ledgerId, entryId });
      if (read !== undefined) texts.push(String(read.message.payload) === `${ledgerId}:${entryId}` && read.entry.position);
    }
  return { positions: texts, backlog: topic.log.cursors.get('s').backlogMessages };
}

const expected = { positions: all.map(at), backlog: 4 };

t.test('a restore continues after a crash at any write to the metadata', async (t) => {
  let crashesCount = 0;
  for (let isDone = false; !isDone; crashesCount++) {
    const world = new ClusterWorld();
    const first = await world.broker('first:8080');
    first.metadata.diesAtWrite = first.metadata.writesCount + crashesCount + 1;
    void restore(first.broker).then(() => (isDone = true));
    await world.settle(12_000);
    first.crash();
    await world.settle(11_000);
    const { broker } = await world.broker('second:8080');
    if (!isDone)
      await world.complete(restore(broker).catch((error) => (error.code === 'BACKUP_TARGET_NOT_EMPTY' ? undefined : Promise.reject(error))));
    t.same(await world.complete(contents(broker)), expected, `write ${crashesCount + 1}`);
  }
  t.ok(crashesCount > 30);
});

t.test('restored ledgers are offloaded, outlast the orphan sweep, and are trimmed', async (t) => {
  const world = new ClusterWorld();
  world.bucket = new MemoryObjectStore();
  const { broker } = await world.broker('first:8080');
  await world.complete(restore(broker));
  await world.settle(3 * 60 * 60_000);
  t.same(await world.complete(contents(broker)), expected);
  await world.complete(broker.close());

  const second = await world.broker('second:8080', { managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0, managedLedgerOffloadDeletionLagMs: 0 });
  const topic = await world.complete(second.broker.topics.load(name, { create: false }));
  const restored = topic.log.ledgers().slice(0, -1);
  await world.settle(10_000);
  t.equal(world.bucket.objects.size, 3);
  for (const { storedIn } of restored) await t.rejects(world.complete(second.ledgers.metadata(storedIn)), { code: 'LEDGER_NOT_FOUND' });
  t.same(await world.complete(contents(second.broker)), expected);
  topic.log.cursors.get('s').acknowledgeUpTo(at('3:1'));
  topic.compaction.start();
  await world.settle(60_000);
  t.same(topic.log.beforeFirst, at('5:-1'));
  t.equal(world.bucket.objects.size, 1);
  t.same(await world.complete(bucketViolations(world)), []);
});

t.test('a restore refuses positions that descend or lie beyond the ids it has skipped', async (t) => {
  const world = new ClusterWorld();
  const { backups } = (await world.broker('first:8080')).broker;
  await world.complete(backups.beginRestore('one', { clusterName: 'old', records: [], topics: [name.full] }));
  await world.complete(backups.beginTopicRestore(name, 'one', { properties: [] }));
  for (const texts of [['2:1', '2:0'], [`${2 ** 50}:0`], ['2:-1'], ['2:2000000000']]) {
    const page = { reached: origin, entries: texts.map(entryAt) };
    await t.rejects(world.complete(backups.restoreEntries(name, 'one', page, false)), { code: 'BACKUP_INVALID' });
  }
});
