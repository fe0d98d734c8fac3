import { BookiePool } from '@daybook/ledger';
import { createLedgerRecords, paths } from '@daybook/metadata';
import { declareRollback, publishReport, renewReport } from '@daybook/metadata/internal';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { Grants } from '../../cluster/policies/grants.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';
import { ledgerKeys } from '../../testing/tiered-world.ts';
import { reconcile } from './reconcile.ts';

const namespace = 'public/default';

async function setUp({ bucket, instanceId = 'this' } = {}) {
  const world = new ClusterWorld(instanceId.length);
  const { clock } = world;
  const { tree } = world.tree;
  const store = world.tree.openSession({ clock, sessionTimeoutMs: 1e12 });
  await world.complete(store.put(paths.instanceId, Buffer.from(instanceId), 'any'));
  world.bucket = bucket;
  world.config = { managedLedgerOffloadDeletionLagMs: 0 };
  let { broker } = await world.broker('a:8080');
  const load = (name) => world.complete(broker.topics.load(topicName(name), { create: true }));
  const recordsNow = async () => {
    const ids = await Array.fromAsync(createLedgerRecords(store).list());
    return new Map(await Promise.all(ids.map(async (id) => [id, (await store.get(paths.ledger(id))).value.toString('base64')])));
  };
  return {
    world,
    load,
    get broker() {
      return broker;
    },
    async publish(name, ...texts) {
      const session = await world.producer(await load(name));
      await world.publish(session, ...texts);
      session.producer.close();
    },
    async offload(name) {
      const topic = await load(name);
      await world.complete(topic.setPolicy('offload_policies', { managedLedgerOffloadThresholdInBytes: 0 }));
      await world.complete(topic.log.roll());
      await world.settle(30_000);
    },
    async backlog(name, subscription) {
      const session = await world.consumer(await load(name), { subscription });
      session.consumer.permit(100);
      await world.settle(2000);
      return session.texts;
    },
    /** Returns the step that loses the metadata, puts this copy in its place and reconciles it. The bookies have collected all they could. */
    async copyMetadata() {
      const copy = Array.from(tree.entries(), ([path, node]) => [path, { ...node }]);
      const known = await world.complete(recordsNow());
      return async () => {
        const records = await world.complete(recordsNow());
        await world.complete(broker.close());
        const deleted = [...known.keys()].filter((ledgerId) => !records.has(ledgerId));
        for (const bookie of world.bookies.bookies.values()) for (const id of deleted) for (let at = 0; at < 100; at++) bookie.forget(id, at);
        for (const path of Array.from(tree.entries(), ([path]) => path).reverse()) tree.restoreDelete(path);
        for (const [path, { value, version, owner }] of copy) if (owner === 0) tree.restore(path, value, version);
        for (const [path, { nextSequence }] of copy) tree.restoreSequence(path, nextSequence);
        await world.complete(declareRollback(store, 'a test'));
        const { registry } = world.bookies;
        const ledgers = [
          ...Array.from(records, ([ledgerId, record]) => ({ ledgerId, record })),
          ...deleted.map((ledgerId) => ({ ledgerId, isCollected: true })),
        ];
        for (const { bookieId } of registry.list()) await world.complete(publishReport(store, bookieId, { ledgerIdMax: 1000, ledgers }));
        const watch = store.watch(paths.rollback.rollCall, () => registry.list().map(({ bookieId }) => renewReport(store, bookieId)));
        const bookies = new BookiePool({ clock, registry, connect: ({ bookieId }) => world.bookies.bookie(bookieId).connect() });
        const result = await world.complete(reconcile({ store, registry, bookies, clock, random: world.queue.random.fork('reconcile') }));
        watch.stop();
        const start = async () => {
          ({ broker } = await world.start('a:8080'));
        };
        return { ...result, start };
      };
    },
  };
}

t.test('ledgers have moved to tiered storage since the copy → they return to old and new topics, and expire like others', async (t) => {
  const bucket = new MemoryObjectStore();
  const site = await setUp({ bucket });
  const { world, load, publish, offload, backlog } = site;
  await world.complete((await load('old')).createSubscription('s', 'earliest'));
  await publish('old', 'known');
  const rollBack = await site.copyMetadata();
  await publish('old', 'same ledger');
  await offload('old');
  await publish('old', 'next ledger');
  await offload('old');
  await publish('old', 'on the bookies');
  await world.complete(site.broker.partitionedTopics.create(topicName('new'), 2, new Map(), { role: undefined, address: '' }));
  await world.complete((await load('new-partition-1')).createSubscription('s', 'earliest'));
  await publish('new-partition-1', 'only there');
  await offload('new-partition-1');
  t.equal(ledgerKeys(bucket).length, 3);
  const { start } = await rollBack();

  bucket.fault = async () => 'refused';
  let isStarted = false;
  const starting = start().then(() => (isStarted = true));
  await world.settle(60_000);
  t.notOk(isStarted, 'no broker serves while the bucket cannot be read');
  bucket.fault = async () => undefined;
  await world.complete(starting);
  await publish('old', 'afterwards');
  t.same(await backlog('old', 's'), ['known', 'same ledger', 'next ledger', 'on the bookies', 'afterwards']);
  t.same(await backlog('new-partition-1', 'recovered'), ['only there']);
  t.match(await world.complete(site.broker.partitionedTopics.find(topicName('new'))), { partitions: 2 });
  await world.complete((await load('old')).storage.truncate({ role: undefined, address: '' }));
  await world.settle(30_000);
  t.equal(ledgerKeys(bucket).length, 1);
});

t.test('an object has expired since the copy, and another cluster uses the bucket → neither is part of the topic', async (t) => {
  const bucket = new MemoryObjectStore();
  const other = await setUp({ bucket, instanceId: 'other' });
  const site = await setUp({ bucket });
  for (const one of [other, site]) await one.world.complete((await one.load('t')).createSubscription('s', 'earliest'));
  for (const text of ['expired', 'kept', 'kept too', 'and this', 'and that']) {
    await site.publish('t', text);
    await site.offload('t');
  }
  const rollBack = await site.copyMetadata();
  for (let count = 0; count < 8; count++) {
    await other.publish('t', 'foreign');
    await other.offload('t');
  }
  await site.world.complete((await site.load('t')).storage.skip('s', 1));
  await site.world.settle(120_000);
  t.equal(ledgerKeys(bucket).length, 12);
  await site.world.complete((await rollBack()).start());
  t.same(await site.backlog('t', 's'), ['kept', 'kept too', 'and this', 'and that']);
});

for (const isInterrupted of [false, true])
  t.test(
    `rights have been taken away since the copy${isInterrupted ? ', by a broker that never copied them' : ''} → none returns, and the others stay`,
    async (t) => {
      const site = await setUp();
      const { world } = site;
      const { directory } = site.broker;
      const run = (promise) => world.complete(promise);
      const change = (name, act) => run(directory.updateNamespace(name, (policies) => act(new Grants(policies), policies)));
      const onTopic = (name, topic, role, actions) => {
        const full = `persistent://${name}/${topic}`;
        return run(directory.updateTopicGrants(name, [{ topic: full }], (policies) => new Grants(policies).withOnTopic(full, role, actions)));
      };
      const both = ['produce', 'consume'];
      const allowedClusters = [site.broker.clusterName];
      for (const tenant of ['acme', 'gone']) await run(directory.createTenant(tenant, { adminRoles: ['stays', 'leaves'], allowedClusters }));
      await run(directory.createNamespace('acme/again', {}));
      for (const role of ['stays', 'leaves', 'narrower']) {
        for (const name of [namespace, 'acme/again']) await change(name, (grants) => grants.withInNamespace(role, both));
        for (const name of [namespace, 'acme/again']) await onTopic(name, 't', role, both);
      }
      await site.publish('deleted', 'message');
      await onTopic(namespace, 'deleted', 'stays', both);
      const rollBack = await site.copyMetadata();

      if (isInterrupted) site.broker.revocationCopies.update = async () => {};
      await run(directory.updateTenant('acme', { adminRoles: ['stays', 'new'], allowedClusters }));
      await run(directory.deleteTenant('gone'));
      await run(directory.deleteNamespace('acme/again'));
      await run(directory.createNamespace('acme/again', {}));
      await change(namespace, (grants) => grants.withInNamespace('leaves', undefined));
      await change(namespace, (grants) => grants.withInNamespace('narrower', ['produce']));
      await change(namespace, (grants) => grants.withSubscription('billing', ['stays']));
      await change(namespace, (_, policies) => ({ ...policies, subscription_auth_mode: 'Prefix' }));
      // These move the grants on topics to shards.
      for (let index = 0; index < 100; index++) await onTopic(namespace, `other-${index}`, 'new', both);
      await onTopic(namespace, 't', 'leaves', undefined);
      await onTopic(namespace, 't', 'narrower', ['produce']);
      await run(site.broker.topics.delete(topicName('deleted'), { force: true }));
      if (isInterrupted) await run(site.broker.revocationCopies.updateAll());
      const { revocations, start } = await rollBack();
      await run(start());

      const after = site.broker.directory;
      const kept = { stays: both, narrower: ['produce'] };
      t.same((await run(after.tenant('acme'))).adminRoles, ['stays']);
      t.same((await run(after.tenant('gone'))).adminRoles, []);
      const policies = await run(after.namespace(namespace));
      t.same(policies.auth_policies, {
        namespace_auth: kept,
        destination_auth: { [`persistent://${namespace}/t`]: kept },
        subscription_auth_roles: { billing: ['stays'] },
      });
      t.equal(policies.subscription_auth_mode, 'Prefix');
      t.notOk(new Grants(await run(after.namespace('acme/again'))).hasAny);
      t.ok(revocations.includes(`consume of the role "narrower" in ${namespace}`));
    },
  );
