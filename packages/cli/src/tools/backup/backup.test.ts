import assert from 'node:assert/strict';
import { inflateSync } from 'node:zlib';
import { tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { MemoryObjectStore } from '@daybook/broker/testing';
import { Client } from '@daybook/client';
import { batchIn, decodeMessage, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { BrokerCalls } from './broker-calls.ts';
import { summaryOf } from './catalog.ts';
import { expireBackups } from './expiry.ts';
import { Repository, segmentsOf } from './repository.ts';
import { restoreBackup, verifyBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { batch, entry, namespace, openTransaction, silent, site, take, topics, until, variedEntries } from './testing/site.ts';

async function setUp(t, config = {}, token = undefined) {
  const from = await site(t, config, token);
  const to = await site(t, { ...config, clusterName: 'other' }, token);
  const store = new MemoryObjectStore();
  const parts = { repository: new Repository(store, 'some/prefix'), progress: silent };
  const backUp = (options = {}) => takeBackup({ ...parts, calls: from.calls, ...options });
  const restore = (options = {}) => restoreBackup({ ...parts, calls: to.calls, ...options });
  return { from, to, store, parts, backUp, restore };
}

const entries = (...texts) => texts.map((text) => entry(text));

t.test('entries, acknowledgements, deduplication and termination are restored', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.publish('varied', variedEntries);
  await from.admin.post(`${topics}/varied/terminate`);
  await from.admin.put(`${topics}/acks/partitions`, 2);
  const consumer = await from.client.consumer('acks', 'a b/ü', { type: 'Shared' });
  const wide = Array.from({ length: 70 }, (_, index) => `w${index}`);
  await from.publish('acks-partition-0', [...entries('0', '1', '2'), batch('3', '4', '5'), batch(...wide)]);
  await from.moveAndTrim('acks-partition-1');
  await from.publish('acks-partition-1', [...entries('6', '7'), batch('8', '9'), entry('later', { deliverAtMs: 2 ** 43 })]);
  const pending = ['1', '4', '6', '8', 'w63', 'w65'];
  for (const message of await take(80, consumer)) if (!pending.includes(message.text)) message.ack();
  await consumer.close();
  await from.admin.put(`${topics}/once/subscription/s`);
  await from.admin.put(`${topics}/once/subscription/s/properties`, { team: 'a' });
  await from.admin.post(`${topics}/once/deduplicationEnabled`, true);
  await from.publish('once', [entry('first', { sequenceId: 7n })]);
  await from.admin.post(`${topics}/once/subscription/s/skip_all`);
  await from.moveAndTrim('once');
  await backUp();
  await restore();
  t.same(await to.stored('varied'), variedEntries);
  await t.rejects(to.publish('varied', entries('x')), { code: 'TOPIC_TERMINATED' });
  t.same((await to.backlog(6, 'acks', 'a b/ü')).sort(), pending);
  await to.publish('once', [entry('first', { sequenceId: 7n }), entry('second', { sequenceId: 8n })]);
  t.same(await to.read(1, 'once'), ['second']);
  t.same(await to.admin.get(`${topics}/once/subscription/s/properties`), { team: 'a' });
  await t.rejects(restore(), /the target is not empty \(this backup has already been restored/);
});

t.test('restored tenants, namespaces and topics get new incarnations', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put('tenants/shop', { allowedClusters: ['standalone'] });
  await from.admin.put('namespaces/shop/eu');
  await from.admin.put('persistent/shop/eu/parts/partitions', 2);
  await from.admin.put('persistent/shop/eu/plain');
  await backUp();
  await restore();
  const incarnationsAt = async ({ broker, load }) => [
    await broker.directory.incarnationOf('shop'),
    await broker.directory.incarnationOf('shop/eu'),
    (await broker.partitionedTopics.find(parseTopicName('shop/eu/parts'))).incarnation,
    (await load('shop/eu/plain')).log.properties.get('#incarnation'),
  ];
  const all = [...(await incarnationsAt(from)), ...(await incarnationsAt(to))];
  t.equal(new Set(all.filter(Boolean)).size, 8);
});

t.test('more than 10,000 acknowledgement holes and partly acknowledged batches', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  await from.publish('a', Array(21_000).fill(batch('x', 'y')));
  const { log } = await from.load('a');
  for (let at = log.next(log.beforeFirst), left = 10_500; left > 0; left--, at = log.next(log.next(at))) {
    log.cursors.get('s').acknowledge(at);
    log.cursors.get('s').acknowledgePart(log.next(at), [0], 2);
  }
  await backUp();
  await restore();
  t.equal((await to.admin.get(`${topics}/a/stats`)).subscriptions.s.msgBacklog, 10_500);
  const { storage, lastPosition } = await to.load('a');
  t.same(storage.acknowledgedInBatch('s', lastPosition, 2), [0]);
});

t.test('definitions move to a cluster of another name, and only for a superuser', async (t) => {
  const { from, to, store, backUp, restore } = await setUp(t, withTokens, await tokenOf('root'));
  await from.admin.put('tenants/shop', { adminRoles: ['boss'], allowedClusters: ['standalone'] });
  await from.admin.put('namespaces/shop/eu');
  await from.admin.put('persistent/shop/eu/a', { owner: 'me' });
  await from.admin.put('persistent/shop/eu/b');
  await from.admin.put('non-persistent/shop/eu/live/partitions', 3);
  await from.admin.post('namespaces/shop/eu/maxTopicsPerNamespace', 1);
  await from.admin.post('namespaces/shop/eu/publishRate', { publishThrottlingRateInMsg: 1, publishThrottlingRateInByte: -1 });
  await from.admin.post('persistent/shop/eu/a/permissions/app', ['produce']);
  await from.admin.post('persistent/shop/eu/a/maxProducers', 3);
  await (await from.load('shop/eu/a')).setPolicy('offload_policies', { s3ManagedLedgerOffloadCredentialSecret: 'hunter2' });
  await from.admin.post('schemas/shop/eu/a/schema', { type: 'STRING' });
  await from.admin.delete('schemas/shop/eu/a/schema');
  await from.admin.post('schemas/shop/eu/a/schema', { type: 'INT32' });
  const boss = { token: await tokenOf('boss'), retryFor: 0 };
  await t.rejects(backUp({ calls: new BrokerCalls({ ...boss, url: from.url }) }), { status: 401 });
  await backUp();
  t.notOk(Buffer.concat([...store.objects.values()]).includes('hunter2'));
  await t.rejects(restore({ calls: new BrokerCalls({ ...boss, url: to.url }) }), { status: 401 });
  await restore();
  const ofTopic = ['', '/a/properties', '/a/permissions', '/a/maxProducers'].map((path) => `persistent/shop/eu${path}`);
  for (const path of [...ofTopic, 'non-persistent/shop/eu/live/partitions', 'schemas/shop/eu/a/schema/0', 'schemas/shop/eu/a/schemas'])
    t.strictSame(await to.admin.get(path), await from.admin.get(path), path);
  for (const path of ['clusters', 'tenants/shop', 'namespaces/shop/eu'])
    t.equal(JSON.stringify(await to.admin.get(path)), JSON.stringify(await from.admin.get(path)).replaceAll('standalone', 'other'));
});

for (const [what, scope] of Object.entries({ 'the cluster': undefined, 'one namespace': { namespace: 'shop/eu' } })) {
  t.test(`a topic that is revoked for a user stays revoked after a restore of ${what}`, async (t) => {
    const { from, to, backUp, restore } = await setUp(t, withTokens, await tokenOf('root'));
    await from.admin.put('tenants/shop', { allowedClusters: ['standalone'] });
    await from.admin.put('namespaces/shop/eu');
    for (const room of ['closed', 'open']) await from.admin.put(`persistent/shop/eu/${room}`);
    await from.admin.put('tenants/shop/revokedUsers/ann/topics/eu/closed');
    await backUp();
    await restore({ scope });
    const token = await tokenOf('ann', { daybook: { permissions: [{ topic: 'shop/eu/*', actions: ['consume'] }] } });
    const ann = new Client({ url: to.url, token });
    t.teardown(() => ann.close());
    await t.rejects(ann.reader('shop/eu/closed').ready(), { status: 403, message: /an admin has revoked/ });
    await ann.reader('shop/eu/open');
    t.same(await to.admin.get('tenants/shop/revokedUsers/ann/topics'), ['shop/eu/closed']);
  });
}

t.test('a compacted topic keeps the keys of trimmed ledgers, and deleted keys stay deleted', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.publish('table', [batch('gone=0', 'a=1', 'b=2'), batch('gone=', 'b=3'), entry('4', { partitionKey: 'c' })]);
  const compact = async () => {
    await from.admin.put(`${topics}/table/compaction`);
    await until(async () => (await from.admin.get(`${topics}/table/compaction`)).status === 'SUCCESS');
    await from.moveAndTrim('table');
  };
  await compact();
  t.same(await from.stored('table'), []);
  await from.admin.put(`${topics}/table/subscription/s`);
  from.calls.at(/isCompacted=true/, () => from.publish('table', [batch('c=5')]).then(compact));
  await backUp();
  await restore();
  t.same(await to.read(3, 'table', true), ['1', '3', '5']);
  t.same(await to.backlog(1, 'table', 's'), ['5']);
});

t.test('a restored compacted subscription misses no key of a batch, and no tombstone', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const compact = async () => {
    await from.admin.put(`${topics}/table/compaction`);
    await until(async () => (await from.admin.get(`${topics}/table/compaction`)).status === 'SUCCESS');
    await from.moveAndTrim('table');
  };
  const read = async (site, lastKey) => {
    const seen = [];
    const deliver = (deliveries) => {
      for (const { entry, message, acknowledgedIndexes } of deliveries)
        for (const [index, { metadata, payload }] of batchIn({ ...message, payload: inflateSync(message.payload) }).entries())
          if (!acknowledgedIndexes.includes(index)) seen.push({ text: `${metadata.partitionKey}=${payload}`, position: entry.position });
    };
    const options = { subscription: 's', type: 'Exclusive', isDurable: true, initial: 'earliest', isCompacted: true, ackTimeoutMs: 0 };
    const session = { deliver, isWritable: true, ended: () => {} };
    const consumer = await (await site.load('table')).subscribe(
      { ...options, caller: { role: undefined, address: '' }, flow: { kind: 'window', size: 100 } },
      session,
    );
    await until(async () => seen.at(-1)?.text.startsWith(lastKey));
    return { seen, consumer };
  };
  await from.publish('table', [batch('gone=1'), batch('a=1', 'b=1', 'c=1'), batch('a=2')]);
  await compact();
  const { seen, consumer } = await read(from, 'a=2');
  consumer.acknowledge([seen[0].position]);
  consumer.close();
  await from.publish('table', [batch('gone=', 'z=1')]);
  await compact();
  await backUp();
  await restore();
  t.same(
    (await read(to, 'z')).seen.map(({ text }) => text),
    ['b=1', 'c=1', 'a=2', 'gone=', 'z=1'],
  );
});

t.test('a restored job keeps its count, its reason and its retry delay', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const consumer = await from.client.consumer('work', 's', { type: 'Shared', retryDelayMs: 600_000 });
  await from.publish('work', entries('poison'));
  void consumer.run(() => assert.fail('busy'), { onError: () => {} });
  const jobsOf = async ({ admin }) => (await admin.get(`${topics}/work/subscription/s/jobs`)).jobs;
  await until(async () => (await jobsOf(from))[0]?.state === 'retrying');
  await backUp();
  await restore();
  t.match(await jobsOf(to), [{ state: 'retrying', reason: /busy/ }]);
});

t.test('restored dead letters can be redriven', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const consumer = await from.client.consumer('work', 's', { type: 'Shared', retryDelayMs: 0, deadLetters: { maxRetries: 1, topic: 'failed' } });
  await from.publish('work', entries('poison'));
  void consumer.run(() => assert.fail(), { onError: () => {} });
  await until(async () => (await from.admin.get(`${topics}/work/stats`)).subscriptions.s.msgBacklog === 0);
  await backUp();
  await restore();
  t.match(await to.admin.get(`${topics}/failed/redrive`), { pending: 1 });
  await to.admin.post(`${topics}/failed/redrive`, {});
  t.same(await to.backlog(1, 'work', 's'), ['poison']);
});

t.test('backups are read-committed, and a later one has what has committed since', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  await (await openTransaction(from.client, 'a', 'committed'))(true);
  await (await openTransaction(from.client, 'a', 'aborted'))(false);
  const end = await openTransaction(from.client, 'a', 'open');
  await from.publish('a', entries('plain'));
  from.calls.at(/entries/, () => end(true));
  t.equal((await backUp()).manifest.topics.length, 1);
  await restore();
  t.same(await to.admin.get('persistent/pulsar/system'), []);
  t.equal(decodeMessage((await to.stored('a'))[0]).metadata.transactionLeastBits, undefined);
  await (await openTransaction(to.client, 'a', 'new'))(false);
  await to.moveAndTrim('a');
  t.same(await to.backlog(2, 'a', 's'), ['committed', 'plain']);
  await backUp();
  const later = await site(t);
  await restore({ calls: later.calls });
  t.same(await later.backlog(3, 'a', 's'), ['committed', 'open', 'plain']);
});

t.test('a backup waits for a commit that has not reached the topic', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const end = await openTransaction(from.client, 'a', 'decided');
  const { participant } = (await from.load('a')).transactions;
  const complete = participant.complete.bind(participant);
  await new Promise((decided) => {
    participant.complete = (body) => new Promise((go) => decided(from.calls.at(/\/end\?/, () => setTimeout(go, 200)))).then(() => complete(body));
    void end(true);
  });
  await backUp();
  await restore();
  t.same(await to.read(1, 'a'), ['decided']);
});

t.test('topics are consumed, moved, deleted and truncated during a backup', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  await from.publish('a', entries('1', '2'));
  from.calls.at(/entries/, () => from.admin.post(`${topics}/a/subscription/s/skip_all`).then(() => from.moveAndTrim('a')));
  await backUp();
  await restore();
  t.same(await to.backlog(2, 'a', 's'), ['1', '2']);
  await from.admin.post(`${topics}/a/trim`);
  t.same(await from.stored('a'), [], 'the hold is released');
  await from.publish('a', entries('3'));
  from.calls.at(/entries/, () => from.admin.delete(`${topics}/a/truncate`));
  await t.rejects(backUp(), /deleted before they could be copied/);
  await from.publish('a', entries('4'));
  from.calls.at(/entries/, () => from.admin.delete(`${topics}/a`));
  t.same((await backUp()).manifest.topics, []);
});

t.test('a message that passes through a new topic during a backup is not lost between topics', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  for (const topic of ['in', 'out']) await from.admin.put(`${topics}/${topic}/subscription/s`);
  await from.publish('in', entries('job'));
  const forward = (source, target) => from.publish(target, entries('job')).then(() => from.admin.post(`${topics}/${source}/subscription/s/skip_all`));
  from.calls.at(/in\/start/, async () => {
    await from.admin.put(`${topics}/new/subscription/s`);
    await forward('in', 'new');
    from.calls.at(/new\/start/, () => forward('new', 'out'));
  });
  await backUp();
  await restore();
  t.same([await to.backlog(0, 'in', 's'), await to.backlog(1, 'new', 's'), await to.backlog(1, 'out', 's')], [[], ['job'], ['job']]);
});

t.test('incremental backups copy only new entries, and pruning keeps what they share', async (t) => {
  const { from, to, store, parts, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  await from.publish('a', entries('trimmed'));
  await from.moveAndTrim('a');
  await from.publish('a', entries('1'));
  await from.publish('again', entries('old'));
  await backUp();
  await from.admin.post(`${topics}/a/subscription/s/skip/1`);
  await from.moveAndTrim('a');
  await from.publish('a', entries('2'));
  await from.admin.delete(`${topics}/again`);
  await from.publish('again', entries('new'));
  t.equal((await backUp()).copiedBytes, Buffer.concat(entries('2', 'new')).length + 2 * 30, 'two entries with their stamps');
  await from.publish('a', entries('3'));
  store.fault = (operation, key) => (operation === 'complete' && key.includes('manifests') ? 'refused' : undefined);
  await t.rejects(backUp(), { code: 'OBJECT_STORE_FAILED' });
  store.fault = () => undefined;
  const { manifest, copiedBytes } = await backUp();
  t.equal(copiedBytes, 0, 'the interrupted backup is continued');
  store.objects.set('some/prefix/data/0-foreign', Buffer.alloc(1));
  t.equal((await expireBackups(parts.repository, summaryOf(manifest), 1)).deletedCount, 2);
  t.equal(store.objects.size, segmentsOf(manifest).length + 2);
  await restore();
  t.same([await to.read(3, 'a'), await to.read(1, 'again')], [['1', '2', '3'], ['new']]);
});

t.test('a damaged or incomplete backup is refused before anything is written', async (t) => {
  const { from, to, store, parts, backUp, restore } = await setUp(t);
  await from.admin.put('namespaces/public/more');
  await from.publish('a', entries('1'));
  await backUp();
  for (const [key, whole] of [...store.objects]) {
    for (const damaged of [whole.subarray(0, -1), Buffer.alloc(0), Buffer.from(whole).fill(whole[20] ^ 1, 20, 21)]) {
      store.objects.set(key, damaged);
      await t.rejects(restore(), { code: 'BACKUP_DAMAGED' });
    }
    store.objects.delete(key);
    await t.rejects(restore(), { code: key.includes('manifests') ? 'BACKUP_NOT_FOUND' : 'BACKUP_DAMAGED' });
    store.objects.set(key, whole);
  }
  t.same([await to.admin.get('namespaces/public'), await to.admin.get(topics)], [['public/default'], []]);
  store.objects.delete([...store.objects.keys()][0]);
  await backUp();
  await t.resolves(verifyBackup(parts), 'the next backup does not build on a missing object');
});

t.test('an interrupted restore continues, and meanwhile neither policies nor clients touch the topic', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const large = Array.from({ length: 7 }, (_, index) => entry(Buffer.alloc(1024 * 1024, index)));
  await from.publish('a', large.slice(0, 1));
  await from.calls.onTopic('PUT', 'a', 'holds/test');
  await from.moveAndTrim('a');
  await from.publish('a', large.slice(1));
  await from.admin.post(`${namespace}/deduplication`, true);
  await from.admin.post(`${namespace}/encryptionRequired`, true);
  await from.admin.post(`${topics}/a/maxMessageSize`, 10);
  const { id } = (await backUp({ segmentBytes: 1 })).manifest;
  to.calls.at(/entries/, () => assert.fail('interrupted'), 3);
  await t.rejects(restore(), /interrupted/);
  await t.rejects(to.publish('a', entries('x')), /closed until a restore/);
  await to.admin.put(`${topics}/a/unload`);
  await (await to.load('a')).log.trim();
  t.ok((await to.admin.get(`${topics}/a/stats`)).storageSize > 0);
  await backUp();
  await t.rejects(restore(), /unfinished restore/);
  await t.rejects(backUp({ calls: to.calls }), /unfinished restore/);
  to.calls.at(/restore$/, () => assert.fail('interrupted'));
  await t.rejects(restore({ id }), /interrupted/);
  await restore({ id });
  await to.moveAndTrim('a');
  t.ok(Buffer.concat(await to.stored('a')).equals(Buffer.concat(large)));
});

t.test('a backup warns of an unfinished import', async (t) => {
  const { from, backUp } = await setUp(t);
  await from.publish('a', entries('x'));
  await from.calls.onTopic('PUT', 'a', 'load/import');
  const warnings = [];
  await backUp({ progress: { tell() {}, warn: (text) => warnings.push(text) } });
  t.match(warnings, [/import into .*a is unfinished/]);
});
