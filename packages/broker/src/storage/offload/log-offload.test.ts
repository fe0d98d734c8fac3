import { paths } from '@daybook/metadata';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import { publishAll, storedTexts } from '../../testing/lifecycle-clients.ts';
import { bucketViolations, ledgerKeys } from '../../testing/tiered-world.ts';
import { MemoryObjectStore } from './objects/testing/memory-store.ts';
import { OffloadRecords } from './offload-records.ts';

const name = topicName('orders');
const texts = ['a', 'b', 'c', 'd'];
const cleanupMs = 17 * 60_000;

/** A topic with a subscription and two closed ledgers of two messages each. */
class Shop {
  world = new ClusterWorld();
  bucket = new MemoryObjectStore();

  static async open(config = {}, { isFolder = false } = {}) {
    const shop = new Shop();
    shop.bucket.isFolder = isFolder;
    const { world } = shop;
    world.bucket = shop.bucket;
    world.config = {
      managedLedgerMaxEntriesPerLedger: 2,
      managedLedgerMinLedgerRolloverTimeMinutes: 0,
      managedLedgerOffloadDeletionLagMs: 0,
      ...config,
    };
    await shop.start();
    await shop.load();
    await world.complete(shop.topic.createSubscription('s', 'earliest'));
    await shop.publish(...texts);
    return shop;
  }
  async start() {
    this.node = await this.world.broker(`broker-${this.world.brokers.length}:8080`);
  }
  async load() {
    this.topic = await this.world.complete(this.node.broker.topics.load(name, { create: true }));
  }
  async replaceBroker() {
    this.node.crash();
    await this.world.settle(11_000);
    await this.start();
  }
  async publish(...some) {
    const { world } = this;
    for (const text of some)
      await world.complete(publishAll(this.topic, [text], world.clock, { chance: () => false })).then(() => world.settle(1500));
  }
  async offload(request = { before: Infinity }) {
    await this.world.complete(this.topic.storage.startOffload(request, testCaller));
    await this.world.settle(2000);
  }
  async setPolicy(field, value) {
    await this.world.complete(this.topic.setPolicy(field, value));
    await this.world.settle(2000);
  }
  /** Runs `act` before the nth request from now, which waits for it. */
  atRequest(number, act) {
    let count = 0;
    this.bucket.fault = async (operation) => (operation !== 'probe' && ++count === number ? act() : undefined);
    return () => count >= number;
  }
  get status() {
    return this.topic.storage.log.offload.status;
  }
  /** Where each closed ledger really is. */
  async tiers() {
    const tierOf = async ({ ledgerId, offloaded }) => {
      const isOnBookies = await this.node.ledgers.metadata(ledgerId).catch(() => false);
      return `${isOnBookies ? 'B' : ''}${this.bucket.objects.has(offloaded?.key) ? 'O' : ''}`;
    };
    return (await this.world.complete(Promise.all(this.topic.internalStats().log.ledgers.slice(0, -1).map(tierOf)))).join(' ');
  }
  async outcome() {
    const { world } = this;
    return {
      tiers: await this.tiers(),
      texts: await world.complete(storedTexts(this.topic)),
      violations: await world.complete(bucketViolations(world)),
    };
  }
}
const moved = { tiers: 'O O', texts, violations: [] };

t.test('by size, by age and on request → the right ledgers move, and leave the bookies after the lag', async (t) => {
  const shop = await Shop.open({ managedLedgerOffloadDeletionLagMs: 100_000 });
  const bytes = shop.status.bookieBytes;
  t.equal(await shop.tiers(), 'B B');
  await shop.setPolicy('offload_policies', { managedLedgerOffloadThresholdInBytes: bytes - 1, managedLedgerOffloadThresholdInSeconds: 60 });
  t.equal(await shop.tiers(), 'BO B');
  await shop.world.settle(60_000);
  t.equal(await shop.tiers(), 'BO BO');
  await shop.world.settle(105_000);
  t.same(await shop.outcome(), moved);
  t.match(shop.status, { status: 'SUCCESS', bookieBytes: 0, offloadedBytes: bytes, pendingBytes: 0 });
  await shop.publish('e');
  await shop.offload();
  t.equal(await shop.tiers(), 'O O', 'the open ledger stays');
  await shop.offload({ before: Infinity, keepBytes: 0 });
  t.equal(await shop.tiers(), 'O O BO');
});

const interruptions = {
  'kill -9 at a metadata write': (shop, step) => {
    const { metadata } = shop.node;
    metadata.diesAtWrite = metadata.writesCount + step;
    return () => metadata.isDead;
  },
  'kill -9 at a bucket request': (shop, step) => shop.atRequest(step, () => shop.node.crash()),
  'a lost response': (shop, step) => shop.atRequest(step, () => 'unanswered'),
  'a request that arrives a minute late': (shop, step) => shop.atRequest(step, () => shop.world.clock.sleep(60_000)),
};
const sequels = {
  'another broker': (shop) => shop.replaceBroker(),
  'a reload beside the old uploader': (shop) =>
    shop.node.metadata.isDead ? shop.replaceBroker() : shop.world.complete(shop.node.broker.topics.unload(name)),
};
for (const [what, interrupt] of Object.entries(interruptions)) {
  for (const [then, goOn] of Object.entries(sequels).slice(0, what.startsWith('kill') ? 1 : 2)) {
    t.test(`${what} at each step, then ${then} → nothing lost, nothing orphaned`, async (t) => {
      for (let step = 1; ; step++) {
        const shop = await Shop.open();
        const hasHappened = interrupt(shop, step);
        await shop.offload({ before: shop.topic.lastPosition.ledgerId });
        if (!hasHappened()) return t.ok(step > 5);
        await goOn(shop);
        await shop.load();
        await shop.offload();
        await shop.world.settle(11 * 60_000);
        t.same(await shop.outcome(), moved, `step ${step}`);
      }
    });
  }
}

t.test('a former owner records an attempt after the takeover and exits → the leader removes it once the ledger is offloaded', async (t) => {
  const shop = await Shop.open();
  const { world, node, topic } = shop;
  const [{ ledgerId }] = topic.internalStats().log.ledgers;
  const records = new OffloadRecords(node.store, 'public/default/persistent/orders');
  await world.complete(records.write({ id: `${ledgerId}-late`, state: 'uploading', atMs: world.clock.wallMs() }));
  shop.atRequest(2, () => world.clock.sleep(cleanupMs));
  await shop.offload();
  await world.settle(cleanupMs + 5000);
  t.match(shop.status, { status: 'SUCCESS', lastFailureMs: 0 }, "the present owner's slow upload is left alone");
  await world.settle(2 * cleanupMs);
  t.same(await shop.outcome(), moved);
});

const removals = {
  deletion: (shop) => shop.node.broker.topics.delete(name, { force: true }),
  trimming: (shop) => shop.topic.storage.truncate(testCaller),
};
for (const [what, remove] of Object.entries(removals)) {
  t.test(`${what} at each step of the second upload, with a crash at every other → an empty bucket`, async (t) => {
    for (let step = 10; step <= 18; step++) {
      const shop = await Shop.open();
      const hasHappened = shop.atRequest(step, () => shop.world.clock.sleep(30_000));
      await shop.offload();
      t.ok(hasHappened());
      await shop.world.queue.complete(remove(shop), { withinMs: 1000 });
      if (step % 2 === 0) await shop.replaceBroker();
      await shop.world.settle(cleanupMs);
      t.same([...shop.bucket.objects.keys(), ...(await shop.world.complete(bucketViolations(shop.world)))], []);
    }
  });
}

t.test('an unreachable bucket → a deduplicated topic loads and accepts messages, and offloading resumes', async (t) => {
  const shop = await Shop.open({ brokerDeduplicationEnabled: true, managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0 });
  await shop.world.settle(2000);
  t.equal(await shop.tiers(), 'O O');
  shop.bucket.fault = () => 'refused';
  await shop.replaceBroker();
  await shop.load();
  await t.resolves(shop.publish('e', 'f', 'g'));
  t.match(shop.topic.explain().publishing.at(-1), { code: 'offload', text: /refused/ });
  shop.bucket.fault = () => undefined;
  await shop.world.settle(31_000);
  t.same([await shop.tiers(), shop.status.status], ['O O O', 'SUCCESS']);
});

const damages = {
  missing: (objects, key) => objects.delete(key),
  corrupt: (objects, key) => objects.set(key, Buffer.from(objects.get(key)).fill(7, 20, 24)),
};
for (const [what, damage] of Object.entries(damages)) {
  t.test(`a ${what} object → delivery stops there, explain says why, and restoring it resumes`, async (t) => {
    const shop = await Shop.open();
    await shop.offload();
    const [key, bytes] = [...shop.bucket.objects][0];
    damage(shop.bucket.objects, key);
    await shop.world.settle(5000);
    const consumer = await shop.world.consumer(shop.topic);
    await shop.world.settle(5000);
    t.same(consumer.texts, []);
    t.match(shop.topic.explainSubscription('s').reasons[0], { code: 'storage', text: `${key} is ${what}`, wayOut: /tiered storage/ });
    shop.bucket.objects.set(key, bytes);
    await shop.world.settle(30_000);
    t.same(consumer.texts, texts);
  });

  t.test(`an object that is ${what} before its verification or during the lag → uploaded again, without any client`, async (t) => {
    const shop = await Shop.open({ managedLedgerOffloadDeletionLagMs: 120_000 });
    const damageFirst = () => void damage(shop.bucket.objects, [...shop.bucket.objects.keys()][0]);
    shop.atRequest(6, damageFirst);
    await shop.setPolicy('offload_policies', { managedLedgerOffloadThresholdInBytes: 0 });
    await shop.world.settle(5000);
    t.match(shop.world.warnings, [{ fields: { error: { message: what } } }]);
    damageFirst();
    await shop.replaceBroker();
    await shop.world.settle(cleanupMs);
    await shop.load();
    t.same(await shop.outcome(), moved);
  });
}

for (const [state, skewMs] of [
  ['copied', 0],
  ['releasing', 0],
  ['releasing', 86_400_000],
]) {
  t.test(
    `a ${state} object with a clock skew of ${skewMs} ms is corrupt, and its bookie copy incomplete → both stay until the object is restored`,
    async (t) => {
      const shop = await Shop.open({ managedLedgerOffloadDeletionLagMs: 120_000 });
      const { world, bucket } = shop;
      await shop.offload();
      const [key, bytes] = [...bucket.objects][0];
      damages.corrupt(bucket.objects, key);
      const { ledgerId } = shop.topic.log.ledgers()[0];
      for (const bookie of world.bookies.bookies.values()) bookie.forget(ledgerId, 1);
      shop.node.crash();
      await world.settle(120_000);
      await shop.start();
      const records = new OffloadRecords(shop.node.store, shop.topic.log.name);
      await records.load(await shop.node.store.children(paths.offloadedLog(shop.topic.log.name)));
      const record = records.completeOf(ledgerId);
      await records.write({ ...record, state, atMs: record.atMs + skewMs });
      await shop.load();
      await world.settle(cleanupMs);
      await shop.load();
      t.match([await shop.tiers(), shop.status], [/^BO /, { status: 'ERROR', lastError: `${key} is corrupt` }]);
      bucket.objects.set(key, bytes);
      await world.settle(cleanupMs);
      await shop.load();
      t.same(await shop.outcome(), moved);
    },
  );
}

t.test('retention by time → removes objects without reading them', async (t) => {
  const shop = await Shop.open({ defaultRetentionTimeInMinutes: 5, defaultRetentionSizeInMB: -1 });
  await shop.offload();
  await shop.world.complete(shop.topic.storage.skip('s', 'all', testCaller));
  shop.bucket.fault = (operation) => (operation === 'get' ? 'refused' : undefined);
  await shop.world.settle(7 * 60_000);
  t.same([shop.bucket.objects.size, shop.world.warnings], [0, []]);
});

t.test('a broker without a driver → offloads nothing, and names the setting when it needs an object', async (t) => {
  const shop = await Shop.open({ managedLedgerOffloadThresholdInSeconds: 0 });
  await shop.world.settle(2000);
  shop.world.bucket = undefined;
  await shop.replaceBroker();
  await shop.load();
  await shop.publish('e', 'f', 'g');
  t.equal(await shop.tiers(), 'O O B');
  await t.rejects(shop.world.complete(storedTexts(shop.topic)), /managedLedgerOffloadDriver/);
});

t.test('a rate limit → the upload takes its time, and a second request is refused meanwhile', async (t) => {
  const shop = await Shop.open({ managedLedgerOffloadMaxBytesPerSecond: 10 });
  const neededMs = shop.status.bookieBytes * 100;
  await shop.offload();
  await shop.world.settle(neededMs * 0.8 - 2000);
  await t.rejects(shop.offload(), /already in progress/);
  await shop.world.settle(neededMs * 0.2);
  t.equal(shop.status.status, 'SUCCESS');
});

const wrongTarget = /not this cluster's offload target.* memory\/(ledgers\/target-\S+)$/;
const automatic = { managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0 };
/** A shop whose first two ledgers have left the bookies. An unmarked folder is what release 0.3.0 left. */
async function offloadedShop(kind, config = {}) {
  const shop = await Shop.open({ ...automatic, ...config }, { isFolder: kind === 'folder' });
  await shop.world.settle(2000);
  if (kind === 'unmarked folder') {
    await shop.world.complete(shop.node.store.delete(paths.offloadTarget, 'any'));
    shop.bucket.isFolder = true;
  }
  return shop;
}

for (const kind of ['bucket', 'folder', 'unmarked folder']) {
  t.test(`a swapped ${kind} → nothing is written, released or forgotten until it is back`, async (t) => {
    const shop = await offloadedShop(kind);
    shop.bucket.isSwapped = true;
    await shop.replaceBroker();
    await shop.load();
    await shop.publish('e', 'f');
    await shop.world.settle(60_000);
    t.same([await shop.tiers(), shop.bucket.objects.size], ['  B', 0]);
    t.match(shop.status, { status: 'ERROR', lastError: wrongTarget });
    shop.bucket.isSwapped = false;
    await shop.world.settle(40_000);
    t.same(await shop.outcome(), { tiers: 'O O O', texts: [...texts, 'e', 'f'], violations: [] });
    t.equal(shop.bucket.objects.size, kind === 'bucket' ? 3 : 4, 'a folder has one marker');
  });

  t.test(`a ${kind} that is swapped during the deletion lag → the bookie copies stay, and so do the objects' records`, async (t) => {
    const shop = await offloadedShop(kind, { managedLedgerOffloadDeletionLagMs: 100_000 });
    const keys = ledgerKeys(shop.bucket);
    shop.bucket.isSwapped = true;
    await shop.replaceBroker();
    await shop.load();
    await shop.world.settle(cleanupMs);
    t.same([await shop.tiers(), shop.bucket.objects.size], ['B B', 0]);
    shop.bucket.isSwapped = false;
    await shop.world.settle(40_000);
    t.same([await shop.outcome(), ledgerKeys(shop.bucket)], [moved, keys]);
  });

  t.test(`a ${kind} that is lost for good → creating the marker that the error names resumes offloading`, async (t) => {
    const shop = await offloadedShop(kind);
    shop.bucket.objects.clear();
    await shop.replaceBroker();
    await shop.load();
    await shop.publish('e', 'f');
    await shop.world.settle(5000);
    shop.bucket.objects.set(wrongTarget.exec(shop.status.lastError)[1], Buffer.alloc(0));
    await shop.world.settle(40_000);
    t.same([await shop.tiers(), shop.status.status], ['  O', 'SUCCESS']);
  });
}

for (const kind of ['bucket', 'folder']) {
  t.test(`a ${kind} that is swapped at each request of an offload → nothing lost, nothing orphaned`, async (t) => {
    for (let step = 1; ; step++) {
      const shop = await offloadedShop(kind);
      let count = 0;
      shop.bucket.fault = () => {
        if (++count === step) shop.bucket.isSwapped = true;
      };
      await shop.publish('e', 'f');
      await shop.world.settle(60_000);
      if (count < step) return t.ok(step > 10);
      shop.bucket.isSwapped = false;
      await shop.world.settle(cleanupMs);
      t.same(await shop.outcome(), { tiers: 'O O O', texts: [...texts, 'e', 'f'], violations: [] }, `step ${step}`);
    }
  });
}

t.test('a topic is deleted while its folder is unmounted → its objects are removed later; an emptied folder is still recognized', async (t) => {
  const shop = await offloadedShop('folder');
  shop.bucket.isSwapped = true;
  await shop.world.complete(shop.node.broker.topics.delete(name, { force: true }));
  await shop.world.settle(cleanupMs);
  shop.bucket.isSwapped = false;
  t.equal(ledgerKeys(shop.bucket).length, 2);
  await shop.world.settle(cleanupMs);
  t.same(ledgerKeys(shop.bucket), []);
  shop.bucket.isSwapped = true;
  await shop.load();
  await shop.world.complete(shop.topic.createSubscription('s', 'earliest'));
  await shop.publish('e', 'f');
  await shop.world.settle(5000);
  t.equal(await shop.tiers(), 'B');
});

t.test('a bucket that has lost one of four objects → still recognized; two of four → not', async (t) => {
  for (const [lostCount, status] of [
    [1, 'SUCCESS'],
    [2, 'ERROR'],
  ]) {
    const shop = await offloadedShop('bucket');
    await shop.publish('e', 'f', 'g', 'h');
    await shop.world.settle(2000);
    for (const key of ledgerKeys(shop.bucket).slice(0, lostCount)) shop.bucket.objects.delete(key);
    await shop.replaceBroker();
    await shop.load();
    await shop.publish('i', 'j');
    await shop.world.settle(5000);
    t.equal(shop.status.status, status);
  }
});
