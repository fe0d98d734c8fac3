import { paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld } from '../../cluster/ownership/testing/cluster-world.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';

const minuteMs = 60_000;

async function setUp(brokerId = 'b:1', world = new ClusterWorld()) {
  const leader = await world.broker('a:1');
  await world.settle();
  const other = await world.broker(brokerId);
  for (let count = 0; count < 3; count++) await world.complete(other.broker.checkHealth());
  return { world, leader, other };
}

async function remains({ store, ledgers }) {
  const found = [];
  for (const path of [`${paths.managedLedgers}/pulsar`, paths.deletedLogs, paths.offloadedLogs]) found.push(...(await store.children(path)));
  for await (const ledgerId of ledgers.list()) found.push(ledgerId);
  return found;
}

for (const brokerId of ['b:1', '[fd00::1]:8080']) {
  t.test(`the health-check topic of ${brokerId} stays while it runs, and is deleted after it has departed`, async (t) => {
    const { world, leader, other } = await setUp(brokerId);
    await world.settle(15 * minuteMs);
    other.crash();
    await world.settle(4 * minuteMs);
    t.equal((await world.complete(remains(leader))).length, 2, 'a namespace and a ledger');
    await world.settle(7 * minuteMs);
    t.same(await world.complete(remains(leader)), []);
  });
}

t.test('offloaded ledgers are deleted too', async (t) => {
  const world = new ClusterWorld();
  world.bucket = new MemoryObjectStore();
  world.config = {
    managedLedgerMaxEntriesPerLedger: 2,
    managedLedgerMinLedgerRolloverTimeMinutes: 0,
    managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0,
    defaultRetentionTimeInMinutes: -1,
    defaultRetentionSizeInMB: -1,
  };
  const { leader, other } = await setUp('b:1', world);
  await world.settle(5000);
  t.equal(world.bucket.objects.size, 1);
  other.crash();
  await world.settle(11 * minuteMs);
  t.same([await world.complete(remains(leader)), world.bucket.objects.size], [[], 0]);
});

t.test('a broker that was only cut off is healthy again, and keeps the other topics of its namespace', async (t) => {
  const { world, leader, other } = await setUp();
  await world.complete(other.broker.topics.load(parseTopicName('pulsar/b:1/other'), { create: true }));
  other.store.suspend();
  await world.settle(11 * minuteMs);
  t.same(await leader.store.children(paths.topicsOfNamespace('pulsar/b:1')), ['other']);
  other.store.resume();
  await world.settle(1000);
  await t.resolves(world.complete(other.broker.checkHealth()));
});

t.test('the next leader completes a deletion that was interrupted at any write', async (t) => {
  for (let write = 1; ; write++) {
    const { world, leader, other } = await setUp();
    other.crash();
    await world.settle(5.5 * minuteMs);
    leader.metadata.diesAtWrite = leader.metadata.writesCount + write;
    await world.settle(minuteMs);
    if (!leader.metadata.isDead) {
      t.ok(write > 5);
      return;
    }
    const next = await world.broker('c:1');
    await world.settle(7 * minuteMs);
    t.same(await world.complete(remains(next)), [], `write ${write}`);
  }
});

t.test('a topic that cannot be deleted does not block the others', async (t) => {
  const { world, leader, other } = await setUp('c:1');
  await leader.store.put(`${paths.topicsOfNamespace('pulsar/b:1')}/healthcheck`, Buffer.of(255), 'absent');
  other.crash();
  await world.settle(11 * minuteMs);
  t.same(await leader.store.children(`${paths.managedLedgers}/pulsar`), ['b:1']);
});
