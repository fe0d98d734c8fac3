import { paths } from '@daybook/metadata';
import { encodeMessage, inTransaction } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import { coordinatorOf, transactionIdParts } from '../../common/contract/transactions.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';
import { remoteErrors } from './remote/errors.ts';
import { ScriptedRemote } from './testing/scripted-remote.ts';

const name = topicName('t');
const down = remoteErrors.UNREACHABLE('b', 'down');
const numbered = (count: number, prefix = 'm'): string[] => Array.from({ length: count }, (_, index) => `${prefix}${index}`);

function entry(text: string, metadata = {}): Buffer {
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  return encodeMessage({ metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, ...lists, ...metadata }, payload: Buffer.from(text) });
}

async function setUp({ config = {}, remotes = ['b'], bucket = undefined } = {}) {
  const world = new ClusterWorld();
  const remote = new ScriptedRemote();
  const metrics = new Metrics();
  Object.assign(world, { remoteLink: remote, bucket, config: { clusterName: 'a', ...config } });
  const first = await world.broker('one:8080', {}, metrics);
  const site = {
    world,
    remote,
    metrics,
    first,
    broker: first.broker,
    topic: await world.complete(first.broker.topics.load(name, { create: true })),
    get replicator() {
      return site.topic.replication.replicators.get('b');
    },
    get status() {
      return site.topic.replication.statuses()[0];
    },
    async setPolicies(policies: object) {
      await world.complete(site.broker.directory.updateNamespace('public/default', (before) => ({ ...before, ...policies })));
      await world.complete(site.broker.replication.applyLists('public/default', undefined));
    },
    async publish(...messages: (string | Buffer)[]) {
      const producer = await world.producer(site.topic);
      for (const one of messages) producer.producer.publish(typeof one === 'string' ? entry(one) : one);
      await world.queue.run({ until: () => producer.positions.length === messages.length });
      producer.producer.close();
      await world.settle(100);
      return producer.positions;
    },
    /** No client touches the topic. */
    async failOver() {
      world.brokers.at(-1).crash();
      await world.settle(11_000);
      site.broker = (await world.broker(`next-${world.brokers.length}:8080`)).broker;
      await world.settle(5000);
      site.topic = site.broker.topics.loadedAs(name);
    },
    /** The next read returns only once the result is called. */
    delayRead(): () => void {
      const { log } = site.topic;
      const { read } = log;
      let release = (): void => {};
      const released = new Promise<void>((resolve) => (release = resolve));
      log.read = (...args) => {
        log.read = read;
        return read.apply(log, args).then((entries) => released.then(() => entries));
      };
      return release;
    },
  };
  await world.complete(site.broker.directory.createCluster('b', {}));
  await world.complete(site.broker.directory.updateTenant('public', { adminRoles: [], allowedClusters: ['a', 'b'] }));
  await site.setPolicies({ replication_clusters: ['a', ...remotes] });
  await world.settle(100);
  return site;
}

t.test('skip rules: received, local and other clusters’ entries stay; the rest is patched and acknowledged', async (t) => {
  const { publish, remote, topic, replicator } = await setUp();
  const skipped = [{ replicatedFrom: 'c' }, { replicateTo: ['__local__'] }, { replicateTo: ['c'] }].map((fields) => entry('skipped', fields));
  const [{ ledgerId }] = await publish('first', ...skipped, entry('named', { replicateTo: ['c', 'b'], deliverAtMs: 2 ** 42 }), ...skipped);
  t.same(remote.texts, ['first', 'named']);
  t.match(remote.stored[1].metadata, { replicatedFrom: 'a', deliverAtMs: 2 ** 42, properties: [{ value: `${ledgerId}:4` }] });
  t.match([...remote.producerNames], [/^pulsar\.repl\.a-->b@[0-9a-z]+$/]);
  t.same([replicator.cursor.name, replicator.cursor.backlog, topic.subscriptionNames], ['pulsar.repl.b', 0, []]);
  t.match(topic.stats().replication, { b: { connected: true, msgOutCount: 2, replicationBacklog: 0 } });
});

t.test('situation 4: a schema is registered while entries wait and the connection breaks → all arrive in order', async (t) => {
  const { world, broker, publish, remote } = await setUp();
  for (const type of ['STRING', 'INT32']) await world.complete(broker.schemas.add(name, { type, data: '', properties: {} }, 'ALWAYS_COMPATIBLE'));
  remote.registerSchema = ({ type }) => world.clock.sleep(1000).then(() => schemaVersionBytes(type === 'STRING' ? 7n : 8n));
  const typed = (text: string, version: bigint): Buffer => entry(text, { schemaVersion: schemaVersionBytes(version) });
  await publish('m0', typed('m1', 0n), 'm2', typed('m3', 1n));
  await publish(typed('m4', 0n), typed('m5', 99n));
  remote.fail();
  await world.settle(5000);
  t.same(remote.texts, numbered(6));
  t.same(
    remote.stored.map(({ metadata }) => metadata.schemaVersion?.at(-1)),
    [undefined, 7, undefined, 8, 7, undefined],
  );
});

t.test('situation 5: a rewind while a read is in flight → its result is dropped, and the backlog drains in order', async (t) => {
  const { world, publish, remote, delayRead, replicator } = await setUp();
  remote.isHolding = true;
  await publish('m0', 'm1');
  const release = delayRead();
  await publish('m2', 'm3');
  remote.fail();
  remote.isHolding = false;
  await world.settle(1000);
  t.equal(replicator.isConnected, true);
  release();
  await world.settle(1000);
  t.same([remote.texts, replicator.cursor.backlog], [numbered(4), 0]);
});

t.test('situation 6: the remote quota ends producers with a full window, again and again → it resumes with the whole window', async (t) => {
  const site = await setUp({ config: { replicationProducerQueueSize: 8 } });
  const { world, publish, remote, broker } = site;
  remote.isHolding = true;
  await publish(...numbered(30));
  for (let round = 0; round < 3; round++) {
    t.equal(remote.waitingCount, 8);
    remote.confirm(1);
    remote.refusal = remoteErrors.REFUSED('b', 'ProducerBlockedQuotaExceededError', 'full', { cause: 'ProducerBlockedQuotaExceededError' });
    remote.fail();
    await world.settle(20_000);
    t.match(site.status, { state: 'disconnected', cause: { code: 'remote-quota' }, backlog: 29 - round });
    remote.refusal = undefined;
    await world.settle(5000);
  }
  remote.isHolding = false;
  remote.confirm();
  await world.settle(1000);
  t.same([remote.texts, site.status.state, broker.replication.memoryFor('b').taken], [numbered(30), 'caught-up', 0]);
});

t.test('situation 7: received entries leave the backlog while the remote is unreachable', async (t) => {
  const site = await setUp();
  const { world, publish, remote, metrics } = site;
  remote.refusal = down;
  remote.fail();
  await publish(...numbered(2500).map((text) => entry(text, { replicatedFrom: 'b' })));
  await world.settle(1000);
  t.match(site.status, { state: 'disconnected', backlog: 0, cause: { code: 'remote-unreachable' } });
  await publish('local');
  await world.settle(30_000);
  t.match(site.topic.explain().replication, { b: { backlog: 1, reasons: [{ text: /down/ }] } });
  const series = (await world.complete(metrics.text())).match(/^pulsar_replication_(backlog|delay|\w*connected).*remote_cluster="b".*/gm);
  t.same(
    series.map((line) => line.replace(/\{.*\}/, '').slice('pulsar_replication_'.length)),
    ['backlog 1', 'connected_count 0', 'disconnected_count 1', 'delay_in_seconds 30'],
  );
});

t.test('a broker fails with a backlog → the next one drains it without a client, under the same name and without duplicates', async (t) => {
  const site = await setUp();
  site.remote.isHolding = true;
  await site.publish(...numbered(10));
  site.remote.confirm(6);
  site.first.crash();
  site.remote.isHolding = false;
  await site.failOver();
  t.same([site.remote.texts, site.remote.producerNames.size], [numbered(10), 1]);
  t.same(await site.world.complete(site.broker.topics.load(name, { create: false })), site.topic);
  await site.world.complete(site.broker.topics.delete(name, { force: true }));
  await site.world.settle(10_000);
  t.same(await site.world.complete(site.world.brokers.at(-1).store.children(paths.replicatedTopics)), []);
});

t.test('a source that was rolled back below the remote’s position → a new producer name, and nothing is lost', async (t) => {
  const site = await setUp();
  await site.publish('before');
  site.remote.pretendReceived(1_000_000);
  site.remote.refusal = down;
  await site.failOver();
  await site.publish('m0', 'm1');
  await site.failOver();
  site.remote.refusal = undefined;
  await site.world.settle(10_000);
  t.same([site.remote.texts, site.remote.producerNames.size], [['before', 'm0', 'm1'], 2]);
});

t.test('a refused entry pauses the replicator, and is not taken for a duplicate of those stored behind it', async (t) => {
  const site = await setUp();
  const { world, remote } = site;
  remote.isHolding = true;
  await site.publish('refused', 'later');
  remote.refuseOldest();
  await world.settle(5000);
  t.match(site.status, { state: 'paused', backlog: 2, cause: { code: 'entry-refused', text: /too large/ } });
  t.equal(remote.waitingCount, 1);
  remote.isHolding = false;
  await site.failOver();
  t.same(remote.texts, ['later', 'refused', 'later']);
});

t.test('an entry that is too large, or unreadable → paused with its position, until it is skipped', async (t) => {
  const site = await setUp();
  const { world, remote, topic } = site;
  const [, large] = await site.publish('m0', 'x'.repeat(20_000), 'm1');
  await world.settle(20_000);
  t.match(site.status, { state: 'paused', backlog: 2, cause: { code: 'entry-refused', position: `${large.ledgerId}:1` } });
  t.same((await world.complete(topic.storage.peek('pulsar.repl.b', 1))).entry.position, large);
  await world.complete(topic.storage.skip('pulsar.repl.b', large));
  const { read } = topic.log;
  topic.log.read = async (after, limits) => {
    const entries = await read.call(topic.log, after, limits);
    if (entries.some(({ payload }) => payload.includes('damaged'))) throw new Error('bad digest');
    return entries;
  };
  await site.publish('m2', 'damaged', 'm3');
  await world.settle(20_000);
  t.match(site.status, { state: 'paused', backlog: 2, cause: { code: 'entry-unreadable', text: /:4 cannot be read: bad digest/ } });
  await world.complete(topic.storage.skip('pulsar.repl.b', 1));
  await world.settle(100);
  t.same([remote.texts, site.status.state], [numbered(4), 'caught-up']);
});

t.test('transactions: only committed messages cross, as ordinary ones', async (t) => {
  const site = await setUp();
  const { world, broker, remote } = site;
  const call = (method, body) => world.complete(broker.transactions.call(coordinatorOf('0:0'), method, body));
  await world.complete(broker.transactions.coordinatorsCount());
  const kept = await call('begin', {});
  const undone = await call('begin', {});
  await site.publish('m0', inTransaction(entry('m1'), transactionIdParts(kept)), inTransaction(entry('no'), transactionIdParts(undone)), 'm2');
  t.same([remote.texts, site.status.cause.code], [['m0'], 'open-transaction']);
  await call('end', { id: undone, outcome: 'aborted' });
  await call('end', { id: kept, outcome: 'committed' });
  await world.settle(100);
  t.same([remote.texts, site.status.backlog], [numbered(3), 0]);
  t.equal(remote.stored[1].metadata.transactionMostBits, undefined);
});

t.test('a backlog is kept from trimming and inactive deletion, is offloaded, and is read from there', async (t) => {
  const offload = { managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0, managedLedgerOffloadDeletionLagMs: 0 };
  const config = { ...offload, managedLedgerMaxEntriesPerLedger: 5, managedLedgerMinLedgerRolloverTimeMinutes: 0 };
  const { world, remote, publish, topic } = await setUp({ config, bucket: new MemoryObjectStore() });
  remote.refusal = down;
  remote.fail();
  for (const text of numbered(22)) await publish(text);
  await world.settle(300_000);
  t.ok(topic.internalStats().log.ledgers.some(({ offloaded }) => offloaded?.isOnBookies === false));
  remote.refusal = undefined;
  await world.settle(10_000);
  t.same(remote.texts, numbered(22));
  await world.settle(300_000);
  t.equal(topic.state, 'closed', 'caught up, it is an inactive topic');
});

t.test('a delayed message waits for a remote cluster beyond the TTL → it arrives, and those behind it expire', async (t) => {
  const { world, remote, publish, setPolicies } = await setUp();
  remote.refusal = down;
  remote.fail();
  await setPolicies({ message_ttl_in_seconds: 10 });
  const later = entry('later', { deliverAtMs: world.clock.wallMs() + 3_600_000 });
  await publish('before', later, 'behind');
  await world.settle(12_000);
  remote.refusal = undefined;
  await world.settle(60_000);
  t.same(remote.texts, ['later']);
});

t.test('the TTL and the backlog quota count the replicator', async (t) => {
  const site = await setUp();
  const { world, remote, topic } = site;
  remote.refusal = down;
  remote.fail();
  await site.setPolicies({ message_ttl_in_seconds: 10 });
  await site.publish(...numbered(5, 'expired'));
  await world.settle(12_000);
  t.match(topic.stats().replication.b, { replicationBacklog: 0, msgExpiredCount: 5 });
  const quota = (policy: string) => ({ message_ttl_in_seconds: 0, backlog_quota_map: { destination_storage: { limitSize: 2000, policy } } });
  await site.setPolicies(quota('consumer_backlog_eviction'));
  for (let round = 0; round < 10; round++) await site.publish('x'.repeat(1000));
  t.ok(site.status.backlog < 5);
  await site.setPolicies({ backlog_quota_map: {} });
  await site.publish('x'.repeat(2000));
  await site.setPolicies(quota('producer_exception'));
  await t.rejects(world.producer(topic), { code: 'TOPIC_PRODUCER_OVER_QUOTA' });
  remote.refusal = undefined;
  await world.settle(5000);
  await site.publish('accepted');
  t.equal(remote.texts.at(-1), 'accepted');
});

t.test('replicatorDispatchRate paces the entries', async (t) => {
  const site = await setUp();
  await site.setPolicies({ replicatorDispatchRate: { a: { dispatchThrottlingRateInMsg: 10, ratePeriodInSecond: 1 } } });
  await site.publish(...numbered(100));
  await site.world.settle(2950);
  t.same([site.remote.texts.length, site.status.cause.code], [40, 'rate-limited']);
  await site.setPolicies({ replicatorDispatchRate: {} });
  await site.world.settle(100);
  t.same(site.remote.texts, numbered(100));
});

t.test('under a byte rate, entries are read only when they may be sent', async (t) => {
  const site = await setUp();
  await site.setPolicies({ replicatorDispatchRate: { a: { dispatchThrottlingRateInByte: 10_000, ratePeriodInSecond: 1 } } });
  const { log } = site.topic;
  const { read } = log;
  let readCount = 0;
  log.read = async (...args) => {
    const entries = await read.apply(log, args);
    readCount += entries.length;
    return entries;
  };
  await site.publish(...Array(100).fill('x'.repeat(1000)));
  await site.world.settle(10_000);
  t.same([site.remote.texts.length, readCount], [100, 100]);
});

t.test('a marker follows the confirmation of its position, and fails with the connection', async (t) => {
  const { world, remote, publish, replicator } = await setUp();
  const marker = { type: 10, payload: Buffer.from('marker') };
  t.equal(await world.complete(replicator.sendMarker(marker, beforeAll)), true);
  remote.isHolding = true;
  const [, second] = await publish('m0', 'm1');
  const sent = replicator.sendMarker(marker, second);
  t.equal(remote.waitingCount, 2);
  remote.isHolding = false;
  remote.confirm();
  t.same([await world.complete(sent), remote.texts], [true, ['marker', 'm0', 'm1', 'marker']]);
  remote.isHolding = true;
  const lost = replicator.sendMarker(marker, beforeAll);
  remote.fail();
  t.equal(await lost, false);
});

t.test('a cursor goes only when the stored list certainly lacks its cluster', async (t) => {
  const site = await setUp({ remotes: ['b', 'unknown'] });
  const { world, remote, topic, broker } = site;
  remote.isHolding = true;
  await world.complete(topic.createSubscription('s', 'earliest'));
  await site.publish('kept');
  const cursors = (): string[] => [...topic.log.cursors.keys()].sort();
  topic.replication.apply({ remotes: [] });
  await world.complete(topic.replication.settled());
  t.same(cursors(), ['pulsar.repl.b', 's'], 'an outdated copy of the policies');
  await site.setPolicies({ replication_clusters: ['renamed'] });
  t.same(cursors(), ['pulsar.repl.b', 's'], 'a list without this cluster');
  await site.setPolicies({ replication_clusters: ['a'] });
  t.same([cursors(), topic.log.entriesCount, topic.stats().replication], [['s'], 1, {}]);
  await world.complete(broker.topics.unload(name));
  t.equal((await world.complete(broker.topics.load(name, { create: false }))).replication, undefined);
});

t.test('a subscription from an earlier release with the cursor’s name stays a subscription', async (t) => {
  const site = await setUp({ remotes: [] });
  await site.world.complete(site.topic.log.openCursor('pulsar.repl.b', beforeAll));
  await site.publish('earlier');
  await site.setPolicies({ replication_clusters: ['a', 'b'] });
  await site.failOver();
  await site.publish('later');
  t.same([site.remote.texts, site.topic.subscriptionNames, site.replicator.cursor.name], [['later'], ['pulsar.repl.b'], 'pulsar.repl.b+']);
  t.equal(site.topic.stats().subscriptions['pulsar.repl.b'].msgBacklog, 2);
});

t.test('replicationStartAt=earliest sends what an unloaded topic has retained', async (t) => {
  const site = await setUp({ remotes: [], config: { replicationStartAt: 'earliest' } });
  await site.world.complete(site.topic.createSubscription('s', 'earliest'));
  await site.publish('retained');
  await site.world.complete(site.broker.topics.unload(name));
  await site.setPolicies({ replication_clusters: ['a', 'b'] });
  await site.world.settle(5000);
  t.same(site.remote.texts, ['retained']);
});

t.test('only its own tenant and remote cluster make a replicator wait for memory', async (t) => {
  const { broker, publish, remote, world } = await setUp();
  const fill = (cluster, tenant) => {
    const account = broker.replication.memoryFor(cluster).account(tenant);
    account.take(account.available);
    return account;
  };
  fill('b', 'other');
  fill('c', 'public');
  await publish('first');
  const own = fill('b', 'public');
  await publish('second');
  t.same(remote.texts, ['first']);
  own.close();
  await world.settle(100);
  t.same(remote.texts, ['first', 'second']);
});
