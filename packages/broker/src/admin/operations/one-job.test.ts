import { encodeMessage, joinBatch, messageIdText, parseTopicName } from '@daybook/proto';
import { parseAnyMessageId } from '@daybook/proto/browser';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { twoBrokers } from '../../front-ends/http/testing/two-brokers.ts';
import { rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { tokenOf } from '../../front-ends/shared/testing/tokens.ts';

const shop = 'persistent/acme/shop';
const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
const single = (key: string, more: object = {}) => ({ payload: Buffer.from(key), partitionKey: key, ...more });
const batch = (keys: string[]) => ({
  payload: joinBatch(keys.map((key) => ({ metadata: { partitionKey: key, properties: [] }, payload: Buffer.from(key) }))),
  messagesInBatch: keys.length,
});
const chunks = [0, 1, 2].map((chunkId) => single('large', { uuid: 'u', chunkId, chunksCount: 3, totalChunkBytes: 15 }));
const shapes = {
  plain: undefined,
  partitioned: [`${shop}/jobs/partitions`, 2],
  scalable: ['scalable/acme/shop/jobs?numInitialSegments=2', undefined],
} as const;

/** The queue is the subscription `keep` of the topic `jobs`. Every request goes to the broker that does not own the topics. */
async function setUp(t, shape: keyof typeof shapes = 'plain', letters = 'jobs-keep-DLQ') {
  const two = await twoBrokers(t);
  const { call } = two;
  if (shapes[shape] !== undefined) await call('PUT', ...shapes[shape]);
  await call('PUT', `${shop}/jobs/subscription/keep`, 'earliest');
  const partition = shape === 'plain' ? -1 : 1;
  const home = shape === 'plain' ? 'jobs' : 'jobs-partition-1';
  const load = (name = home) => two.owner.broker.topics.load(parseTopicName(`acme/shop/${name}`), { create: true });
  let sequenceId = 0n;
  /** Resolves with the id of the last entry, or of its message with this index. */
  const send = async (entries, index = -1, name = home) => {
    const topic = await load(name);
    let storedCount = 0;
    const session = { published: (_first, count) => (storedCount += count), publishFailed() {}, ended() {} };
    const producer = await topic.addProducer({ caller: { role: undefined, address: '' } }, session);
    for (const { payload, ...more } of entries) {
      const metadata = { ...lists, producerName: 'p', sequenceId: sequenceId++, publishTimeMs: 1.7e12, ...more };
      const entry = encodeMessage({ metadata, payload });
      const refusal = producer.refusalOf(entry, metadata);
      if (refusal !== undefined) throw refusal;
      producer.publish(entry, metadata);
    }
    await until(() => storedCount === entries.length);
    producer.close();
    const { ledgerId, entryId } = topic.lastPosition;
    return messageIdText(ledgerId, entryId, partition, index, index < 0 ? 0 : entries.at(-1).messagesInBatch);
  };
  const pathOf = (id: string) => `${shop}/jobs/subscription/keep/jobs/${encodeURIComponent(id)}`;
  const ask = async (method: string, path: string, role?: string) => {
    const { status, json } = await call(method, path, undefined, role);
    return status === 200 ? json.state : `${status} ${json.reason}`;
  };
  const pending = async () => (await call('GET', `${shop}/${letters}/redrive`)).json.pending;
  const consume = () =>
    two.open(`consumer/${shop}/jobs/keep?subscriptionType=Shared&maxRedeliverCount=3&deadLetterTopic=persistent://acme/shop/${letters}`);
  return {
    ...two,
    load,
    send,
    pathOf,
    pending,
    consume,
    show: async (id: string) => (await call('GET', pathOf(id))).json,
    cancel: (id: string) => ask('POST', `${pathOf(id)}/cancel`),
    run: (id: string, role?: string) => ask('POST', `${pathOf(id)}/run`, role),
    backlog: async () =>
      (await call('GET', `${shop}/jobs/subscription/keep/jobs`)).json.jobs.filter(({ state }) => state === 'waiting').map(({ key }) => key),
    replay: () => call('POST', `${shop}/jobs/subscription/keep/resetcursor/0`),
    /** Takes `count` messages, and makes a dead letter of the one with this key. */
    async fail(key: string, count = 1) {
      const worker = await consume();
      const messages = await worker.take(count);
      for (const { messageId, key: own } of messages)
        worker.send(own === key ? { type: 'negativeAcknowledge', messageId, reason: 'declined', isFinal: true } : { messageId });
      await until(async () => (await pending()) > 0, 'the letter');
      await until(async () => (await call('GET', `${shop}/jobs/subscription/keep/jobs`)).json.counts.running === 0);
      worker.socket.close();
      return messages.find((one) => one.key === key);
    },
  };
}

for (const shape of ['plain', 'partitioned', 'scalable'] as const)
  for (const [kind, entries, key, index, count] of [
    ['job', [single('a')], 'a', -1, 1],
    ['batched job', [batch(['x', 'a', 'y'])], 'a', 1, 3],
    ['chunked job', chunks, 'large', -1, 1],
  ] as const)
    t.test(`a ${kind} of a ${shape} topic keeps its id through two redrives, and is then cancelled for good`, async (t) => {
      const { send, fail, show, run, cancel, call, backlog, replay, load } = await setUp(t, shape, 'failed');
      const id = await send(entries, index);
      const reaches = (state: string) => until(async () => (await show(id)).state === state, state);
      t.match(await show(id), { id, state: 'waiting', failures: 0, key, text: key.repeat(entries.length) });
      t.match(await fail(key, count), { messageId: id });
      await reaches('dead');
      t.match(await show(id), { id, reason: 'declined', deadLetterTopic: 'persistent://acme/shop/failed', text: key.repeat(entries.length) });
      if (shape === 'scalable') await call('POST', 'scalable/acme/shop/jobs/split/1');
      t.equal(await run(id), 'dead');
      t.match(await show(id), { id, state: 'waiting' });
      const again = await fail(key);
      t.same([again.jobId, again.messageId === id], [id, false]);
      await reaches('dead');
      const last = await (await load('failed')).storage.examine('latest', 1);
      t.equal(last.message.metadata.properties.find(({ key }) => key === 'FAILED_MESSAGE_ID').value, id);
      t.match(await show(again.messageId), { id, state: 'dead' }, 'the id of a delivery leads to its job');
      t.same(
        [await run(id), await run(id), await cancel(id), await cancel(id), await run(id)],
        ['dead', 'waiting', 'waiting', 'cancelled', 'cancelled'],
      );
      await call('PUT', `${shop}/jobs/unload`);
      await replay();
      t.same(await backlog(), count === 3 ? ['x', 'y'] : []);
      t.match(await show(id), { id, state: 'cancelled' });
    });

t.test('a cancelled letter is not pending, and no redrive moves it, also when the job is trimmed', async (t) => {
  const { send, fail, show, cancel, call, backlog, pending, load } = await setUp(t);
  const letters = `${shop}/jobs-keep-DLQ`;
  const id = await send([single('a', { payload: Buffer.from([0xff]), properties: [{ key: 'p', value: '1' }] })]);
  await call('PUT', `${letters}/subscription/audit`, 'earliest');
  await fail('a');
  await until(async () => (await show(id)).state === 'dead');
  await call('DELETE', `${shop}/jobs/truncate`);
  await call('PUT', `${shop}/jobs/unload`);
  t.equal((await load()).log.ledger(parseAnyMessageId(id).ledgerId), undefined);
  const { state, base64, properties } = await show(id);
  t.same([state, base64, properties], ['dead', '/w==', { p: '1' }]);
  t.same([await cancel(id), await cancel(id), await pending()], ['dead', 'cancelled', 0]);
  await call('PUT', `${letters}/unload`);
  await call('POST', `${letters}/subscription/audit/resetcursor/0`);
  await call('POST', `${letters}/redrive`, { subscription: 'audit' });
  await until(async () => (await call('GET', `${letters}/redrive`)).json.status === 'SUCCESS');
  t.same([(await call('GET', `${letters}/redrive`)).json.moved, await backlog()], [0, []]);
});

for (const move of ['a move to the dead letters', 'a redrive'])
  t.test(`a cancellation wins against ${move} that is in flight`, async (t) => {
    const { send, fail, consume, show, cancel, call, owner, pending, backlog, load } = await setUp(t);
    const id = await send([single('a')]);
    const isRedrive = move === 'a redrive';
    if (isRedrive) await fail('a').then(() => until(async () => (await show(id)).state === 'dead'));
    const { letterbox } = owner.broker.topics;
    const store = letterbox.send.bind(letterbox);
    const [held, released, stored] = [Promise.withResolvers(), Promise.withResolvers(), Promise.withResolvers()];
    letterbox.send = async (...sent) => {
      held.resolve();
      await released.promise;
      stored.resolve(await store(...sent));
    };
    const worker = await consume();
    if (isRedrive) await call('POST', `${shop}/jobs-keep-DLQ/redrive`);
    else worker.send({ type: 'negativeAcknowledge', messageId: (await worker.take(1))[0].messageId, isFinal: true });
    await held.promise;
    t.equal(await cancel(id), 'dead');
    released.resolve();
    await stored.promise;
    await until(async () => (await pending()) === 0, 'no pending letter');
    t.equal((await load(isRedrive ? 'jobs' : 'jobs-keep-DLQ')).log.entriesCount, isRedrive ? 2 : 1, 'the move has arrived');
    await send([single('b')]);
    t.match(await worker.take(1), [{ key: 'b' }]);
    t.same([(await show(id)).state, await backlog()], ['cancelled', []]);
  });

t.test('a delayed or retrying job runs now', async (t) => {
  const { send, consume, show, run } = await setUp(t);
  const deliverAtMs = Date.now() + 3_600_000;
  const id = await send(chunks.map((chunk) => ({ ...chunk, deliverAtMs })));
  const worker = await consume();
  t.same([Date.parse((await show(id)).time), await run(id)], [deliverAtMs, 'delayed']);
  t.match(await worker.take(1), [{ messageId: id }]);
  worker.send({ type: 'negativeAcknowledge', messageId: id, delayMs: 3_600_000 });
  await until(async () => (await show(id)).state === 'retrying');
  t.equal(await run(id), 'retrying');
  t.match(await worker.take(1), [{ messageId: id, redeliveryCount: 1 }]);
});

t.test('a job that the filter rejects does not come back with another filter', async (t) => {
  const { send, cancel, call, backlog, replay } = await setUp(t);
  await call('PUT', `${shop}/jobs/subscription/keep/properties`, { 'daybook.filter': "key = 'a'" });
  t.equal(await cancel(await send([batch(['a', 'b', 'c'])], 1)), 'finished');
  await call('PUT', `${shop}/jobs/subscription/keep/properties`, {});
  await replay();
  t.same(await backlog(), ['a', 'c']);
});

t.test('the id of another queue is unknown, also among trimmed ledgers', async (t) => {
  const { send, cancel, call, show, load } = await setUp(t);
  const older = await send([single('older')], -1, 'orders');
  await call('DELETE', `${shop}/orders/truncate`);
  const own = await send([single('a')]);
  const between = await send([single('between')], -1, 'others');
  await call('PUT', `${shop}/jobs/unload`);
  await send([single('b')]);
  await call('DELETE', `${shop}/jobs/truncate`);
  await call('PUT', `${shop}/jobs/unload`);
  t.ok((await load()).log.lastTrimmed.ledgerId > parseAnyMessageId(between).ledgerId);
  for (const id of [older, between]) t.match(await cancel(id), /^409 .*does not belong/);
  t.same([await cancel(own), await show(own)], ['finished', { id: own, state: 'finished' }]);
});

t.test('a payload is cut between characters, and no producer can give a message the id of a job', async (t) => {
  const { send, show } = await setUp(t);
  const id = await send([single('a', { payload: Buffer.from('€'.repeat(30_000)) })]);
  const { text, size } = await show(id);
  t.same([text, size], ['€'.repeat(21_845), 90_000]);
  await t.rejects(send([single('b', { jobId: id, onlyForSubscription: 'keep' })]), /only a redrive/);
});

t.test('running a dead job needs the right to redrive, and a user may only cancel', async (t) => {
  const { send, fail, show, run, call, other, pathOf, changes } = await setUp(t);
  await call('POST', 'namespaces/acme/shop/permissions/keep', ['consume']);
  const id = await send([single('bob')]);
  t.equal(await run(id, 'keep'), 'waiting');
  t.match(changes.at(-1), { role: 'keep', state: 'waiting', path: /run$/ });
  await fail('bob');
  await until(async () => (await show(id)).state === 'dead');
  t.match(await run(id, 'keep'), /^401/);
  await call('DELETE', `${shop}/jobs/truncate`);
  const asUser = async (name: string, method: string, path: string) => {
    const permissions = [{ topic: 'acme/shop/jobs', actions: ['consume'], subscriptions: ['keep'], filter: `key = '${name}'` }];
    const headers = { authorization: `Bearer ${await tokenOf(name, { daybook: { permissions } })}` };
    const { status, json } = await rest(other.base, method, `/admin/v2/${pathOf(id)}${path}`, undefined, { headers });
    return status === 200 ? json.state : status;
  };
  t.same([await asUser('bob', 'GET', ''), await asUser('bob', 'POST', '/run'), await asUser('ann', 'POST', '/cancel')], [403, 403, 403]);
  t.equal(await asUser('bob', 'POST', '/cancel'), 'dead');
});

t.test('during an upgrade, a cancellation only acknowledges, and a redrive stores nothing that the previous release lacks', async (t) => {
  const { send, fail, cancel, call, owner, other, load, pending } = await setUp(t);
  for (const { broker } of [owner, other]) broker.features.supports = (feature) => feature !== 'jobIds';
  const id = await send([single('a')]);
  t.same([await cancel(id), await cancel(id)], ['waiting', 'finished']);
  await send([single('b')]);
  await fail('b');
  await call('POST', `${shop}/jobs-keep-DLQ/redrive`);
  await until(async () => (await pending()) === 0);
  const { log, storage } = await load();
  const { metadata } = (await storage.examine('latest', 1)).message;
  t.same([metadata.onlyForSubscription, metadata.jobId, log.properties.has('#redriven')], ['keep', undefined, false]);
});
