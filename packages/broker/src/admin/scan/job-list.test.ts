import { deflateRawSync } from 'node:zlib';
import { encodeMessage, joinBatch, messageIdText, parseTopicName } from '@daybook/proto';
import { parseAnyMessageId } from '@daybook/proto/browser';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { pruned } from '../../common/rules/segment-layout.ts';
import { twoBrokers } from '../../front-ends/http/testing/two-brokers.ts';
import { rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { tokenOf } from '../../front-ends/shared/testing/tokens.ts';

const shop = 'persistent/acme/shop';
const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
const none = { running: 0, retrying: 0, waiting: 0, delayed: 0, dead: 0, cancelled: 0 };
const hourMs = 3_600_000;

const single = (key: string, more: object = {}) => ({ payload: Buffer.from(key), partitionKey: key, ...more });
const batch = (keys: string[]) => ({
  payload: joinBatch(keys.map((key) => ({ metadata: { partitionKey: key, properties: [] }, payload: Buffer.from(key) }))),
  messagesInBatch: keys.length,
});
const chunk = (chunkId: number) => single('large', { uuid: 'u', chunkId, chunksCount: 3, totalChunkBytes: 15 });
const cancelPath = (id: string, topic = 'orders', subscription = 'keep') =>
  `${shop}/${topic}/subscription/${subscription}/jobs/${encodeURIComponent(id)}/cancel`;

/** Every request goes to the broker that does not own the topics. */
async function setUp(t) {
  const two = await twoBrokers(t);
  let sequenceId = 0n;
  const load = (name = 'orders') => two.owner.broker.topics.load(parseTopicName(`acme/shop/${name}`), { create: false });
  /** Stores entries exactly as given, and resolves with the position of the last. */
  const store = async (entries: { payload: Buffer }[], name = 'orders') => {
    const topic = await load(name);
    let storedCount = 0;
    const session = { published: (_first, count) => (storedCount += count), publishFailed() {}, ended() {} };
    const producer = await topic.addProducer({ caller: { role: undefined, address: '' } }, session);
    for (const { payload, ...more } of entries) {
      const metadata = { ...lists, producerName: 'p', sequenceId: sequenceId++, publishTimeMs: 1.7e12 + Number(sequenceId), ...more };
      producer.publish(encodeMessage({ metadata, payload }), metadata);
    }
    await until(() => storedCount === entries.length);
    producer.close();
    return topic.lastPosition;
  };
  const list = async (query = '', topic = 'orders') => (await two.call('GET', `${shop}/${topic}/subscription/keep/jobs?${query}`)).json;
  const cancel = async (id: string, topic?: string, role?: string) => {
    const { status, json } = await two.call('POST', cancelPath(id, topic), undefined, role);
    return status === 200 ? json.state : `${status} ${json.reason}`;
  };
  const consume = (query: string) => two.open(`consumer/${shop}/orders/keep?subscriptionType=Shared&consumerName=worker&${query}`);
  return { ...two, load, store, list, cancel, consume };
}

const statesOf = ({ jobs }): string[] => jobs.map(({ key, state }) => `${key} ${state}`);

t.test('jobs are counted and listed by message, and cancelled one by one', async (t) => {
  const { store, list, cancel, consume, call, changes } = await setUp(t);
  const deliverAtMs = Date.now() + hourMs;
  await store([
    single('later', { deliverAtMs }),
    single('a'),
    chunk(0),
    batch(['b', 'c', 'd']),
    chunk(1),
    chunk(2),
    single('due', { deliverAtMs: 1 }),
  ]);
  const idle = await list();
  t.same([idle.counts, idle.lowerBounds], [{ ...none, waiting: 6, delayed: 1 }, []], 'without a consumer');
  const ids = Object.fromEntries(idle.jobs.map(({ key, id }) => [key, id]));
  const [delayed] = (await list('state=delayed')).jobs;
  t.same([delayed.key, Date.parse(delayed.time), delayed.failures], ['later', deliverAtMs, 0]);
  t.same(statesOf(await list('count=2')), ['a waiting', 'b waiting']);

  for (const key of ['c', 'large', 'later']) t.same([await cancel(ids[key]), await cancel(ids[key])], ['waiting', 'cancelled'], key);
  t.match(changes.at(-2), { role: 'root', state: 'waiting', path: /jobs\/.+\/cancel$/ });
  await call('PUT', `${shop}/orders/unload`);
  t.same(statesOf(await list()), ['a waiting', 'b waiting', 'd waiting', 'due waiting'], 'a cancellation is stored');

  const worker = await consume('receiverQueueSize=1');
  t.match(await worker.take(1), [{ messageId: ids.a }]);
  t.match((await list()).jobs[0], { id: ids.a, state: 'running', consumer: 'worker' });
  t.same([await cancel(ids.a), await cancel(ids.due)], ['running', 'waiting']);
  await until(async () => (await list()).counts.running === 2);
  t.same(statesOf(await list()), ['b running', 'd running']);
  t.same([await cancel(ids.b), await cancel(ids.d)], ['running', 'running']);
  t.match((await call('GET', `${shop}/orders/stats`)).json, { subscriptions: { keep: { msgBacklog: 0 } } }, 'no chunk is left');
});

t.test('a retrying job has its failures, its reason and the time of its next try', async (t) => {
  const { store, list, cancel, consume } = await setUp(t);
  await store([batch(['a', 'b'])]);
  const worker = await consume(`negativeAckRedeliveryDelay=${hourMs}`);
  const [{ messageId }] = await worker.take(2);
  worker.send({ type: 'negativeAcknowledge', messageId, reason: 'card declined' });
  await until(async () => (await list()).counts.running < 2);
  const { counts, jobs } = await list('state=retrying');
  t.same(counts, { ...none, running: 1, retrying: 1 });
  t.match(jobs, [{ id: messageId, key: 'a', failures: 1, reason: 'card declined' }]);
  t.ok(Math.abs(Date.parse(jobs[0]?.time) - Date.now() - hourMs) < 60_000);
  t.equal(await cancel(messageId), 'waiting');
  t.same(statesOf(await list()), ['b running']);
});

t.test('a long backlog gives lower bounds, and hides no running job', async (t) => {
  const { store, list, consume, load } = await setUp(t);
  await store(Array(10_500).fill(single('later', { deliverAtMs: Date.now() + hourMs })));
  const last = await store([single('a')]);
  await (await consume('receiverQueueSize=1')).take(1, 30_000);
  await store([single('b')]);
  const long = await list('count=1');
  t.same([long.counts, long.lowerBounds, statesOf(long)], [{ ...none, running: 1, delayed: 10_000 }, ['waiting', 'delayed'], ['a running']]);
  const topic = await load();
  const { cursor } = topic.subscriptions.get('keep');
  cursor.acknowledgeUnread(topic.log.next(cursor.markDelete), topic.log.previous(last));
  const short = await list();
  t.same([short.counts, short.lowerBounds], [{ ...none, running: 1, waiting: 1, delayed: 1 }, []], 'acknowledged entries cost nothing');
});

/** The keys on each page. */
async function pagesOf(list, query: string, topic?: string): Promise<string[][]> {
  const pages: string[][] = [];
  for (let after = ''; after !== undefined;) {
    const { jobs, next } = await list(`${query}&after=${after}`, topic);
    pages.push(jobs.map(({ key }) => key));
    after = next;
  }
  return pages;
}

t.test('pages have every job once, also within a batch and while earlier jobs finish', async (t) => {
  const { store, list, cancel, consume, call } = await setUp(t);
  await store([single('a'), single('later', { deliverAtMs: Date.now() + hourMs }), batch(['b', 'c', 'd', 'e']), chunk(0), chunk(1), chunk(2)]);
  await (await consume('receiverQueueSize=1')).take(1);
  t.same(await pagesOf(list, 'count=2'), [['a', 'b'], ['c', 'd'], ['e', 'large'], ['later']]);
  t.same(await pagesOf(list, 'count=5&state=waiting'), [['b', 'c', 'd', 'e', 'large']], 'no empty page follows a full one');
  const { jobs, next } = await list('count=2&state=waiting');
  for (const { id } of jobs) await cancel(id);
  t.same(statesOf(await list(`state=waiting&after=${next}`)), ['d waiting', 'e waiting', 'large waiting']);
  t.same(await pagesOf(list, 'count=1&state=cancelled'), [['b'], ['c']]);
  const forged = (value: unknown) => `after=${deflateRawSync(JSON.stringify(value)).toString('base64url')}`;
  for (const query of ['after=x', forged([['waiting', [['p', [1, -1, 0]]]]]), forged([['__proto__', null]]), `search=${'x'.repeat(1001)}`])
    t.match(await call('GET', `${shop}/orders/subscription/keep/jobs?${query}`), { status: 400, text: /after must|search must/ });
  t.same((await list(forged([['waiting', [['persistent://acme/shop/orders', [2 ** 50, 0, 0]]]]]))).jobs.length, 2, 'a place beyond the end');
});

t.test('a search matches the id, key, whole payload and reason, and a job has the start of its payload', async (t) => {
  const { store, list, consume } = await setUp(t);
  const long = Buffer.from(`a${'ü'.repeat(500)} Needle`);
  const { ledgerId, entryId } = await store([single('long', { payload: long }), single('bytes', { payload: Buffer.of(255, 0) }), batch(['x', 'y'])]);
  const worker = await consume(`pullMode=true&negativeAckRedeliveryDelay=${hourMs}`);
  worker.send({ type: 'permit', permitMessages: 1 });
  const [{ messageId }] = await worker.take(1);
  worker.send({ type: 'negativeAcknowledge', messageId, reason: 'card declined' });
  await until(async () => (await list()).counts.retrying === 1);
  const { jobs } = await list();
  t.match(jobs, [{ text: `a${'ü'.repeat(127)}`, size: long.length }, { base64: '/wA=', text: undefined, size: 2 }, { text: 'x' }]);
  const found = { nEEdle: ['long'], DECLINED: ['long'], byt: ['bytes'], [jobs[3].id]: ['y'], [`${ledgerId}:${entryId}`]: ['x', 'y'], '.*': [] };
  for (const [search, keys] of Object.entries(found)) t.same(await pagesOf(list, `search=${encodeURIComponent(search)}`), [keys], search);
  t.match((await list('search=nothing')).counts, { retrying: 1, waiting: 3 }, 'the counts ignore it');
});

t.test('pages and searches reach the end of long partitions, whose producers have any clocks', async (t) => {
  const { store, list, call } = await setUp(t);
  await call('PUT', `${shop}/parts/partitions`, 20);
  await call('PUT', `${shop}/parts/subscription/keep`, 'earliest');
  const keys = Array.from({ length: 1200 }, (_, index) => `job ${index}`);
  await store([batch(keys.slice(0, 1100)), single('needle 1')], 'parts-partition-3');
  await store(
    [...keys.slice(1100).map((key, index) => single(key, { publishTimeMs: 1e12 + ((index * 7919) % 100) * 1e10 })), single('needle 2')],
    'parts-partition-7',
  );
  const all = (await pagesOf(list, 'count=170', 'parts')).flat();
  t.same(all.toSorted(), [...keys, 'needle 1', 'needle 2'].sort());
  t.same(await pagesOf(list, 'search=needle', 'parts'), [['needle 2'], [], ['needle 1']], 'each request reads 500 messages of a partition');
});

t.test('dead jobs are those of this subscription, for a role that may read their topic', async (t) => {
  const { store, list, call, open, cancel } = await setUp(t);
  await call('PUT', `${shop}/orders/subscription/other`, 'earliest');
  await call('PUT', `${shop}/failed/partitions`, 2);
  await store([single('a'), single('b')]);
  const ids = (await list()).jobs.map(({ id }) => id);
  for (const name of ['keep', 'other']) {
    const query = 'subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0&deadLetterTopic=acme/shop/failed';
    const worker = await open(`consumer/${shop}/orders/${name}?${query}`);
    for (let count = 0; count < 4; count++)
      worker.send({ type: 'negativeAcknowledge', messageId: (await worker.take(1))[0].messageId, reason: name });
  }
  await until(async () => (await call('GET', `${shop}/failed/redrive`)).json.pending === 4 && (await list()).jobs.length === 0);
  t.same((await list()).counts, { ...none, dead: 2 });
  t.same((await pagesOf(list, 'state=dead&count=1')).flat().sort(), ['a', 'b']);
  t.match((await list(`state=dead&search=${encodeURIComponent(ids[1])}`)).jobs, [{ id: ids[1], state: 'dead', text: 'b', reason: 'keep' }]);
  t.equal(await cancel(ids[0]), 'dead');
  t.same((await list()).counts, { ...none, dead: 1, cancelled: 1 });

  await call('POST', `${shop}/orders/permissions/api`, ['consume']);
  const asApi = (query: string) => call('GET', `${shop}/orders/subscription/keep/jobs?${query}`, undefined, 'api');
  t.same(Object.keys((await asApi('')).json.counts), ['running', 'retrying', 'waiting', 'delayed', 'cancelled']);
  t.equal((await asApi('state=dead')).status, 403);
  await call('POST', `${shop}/failed/permissions/api`, ['consume']);
  t.same(statesOf((await asApi('state=dead')).json), ['b dead']);
});

t.test('a replay opens dead jobs again → each job is counted and listed once, also after a second failure', async (t) => {
  const { store, list, call, consume } = await setUp(t);
  await call('PUT', `${shop}/failed/partitions`, 2);
  await store([single('a'), batch(['b', 'c'])]);
  const failAll = async (reason, lettersCount) => {
    const worker = await consume('maxRedeliverCount=1&negativeAckRedeliveryDelay=0&deadLetterTopic=acme/shop/failed');
    for (let count = 0; count < 6; count++) worker.send({ type: 'negativeAcknowledge', messageId: (await worker.take(1))[0].messageId, reason });
    await until(async () => (await call('GET', `${shop}/failed/redrive`)).json.pending === lettersCount && (await list()).jobs.length === 0);
    worker.socket.close();
    await until(async () => (await call('GET', `${shop}/orders/stats`)).json.subscriptions.keep.consumers.length === 0);
  };
  await failAll('first', 3);
  await call('POST', `${shop}/orders/subscription/keep/resetcursor/0`);
  t.same((await list()).counts, { ...none, waiting: 3 });
  t.same((await list('state=dead')).jobs, []);
  await failAll('second', 6);
  t.same((await list()).counts, { ...none, dead: 3 });
  t.same((await pagesOf(list, 'state=dead&count=1')).flat().sort(), ['a', 'b', 'c']);
  t.same(new Set((await list('state=dead')).jobs.map(({ reason }) => reason)), new Set(['second']));
});

t.test('only what the subscription would receive is a job', async (t) => {
  const { store, list, cancel, call } = await setUp(t);
  await call('PUT', `${shop}/orders/subscription/keep/properties`, { 'daybook.filter': "key = 'a'" });
  const mixed = await store([batch(['a', 'b'])]);
  const foreign = await store([single('a', { onlyForSubscription: 'other' })]);
  t.same(statesOf(await list()), ['a waiting']);
  t.same([await cancel(`${mixed.ledgerId}:${mixed.entryId}:1`), await cancel(`${foreign.ledgerId}:${foreign.entryId}`)], ['finished', 'finished']);
});

for (const [shape, path, body] of [
  ['partitioned', `${shop}/parts/partitions`, 3],
  ['scalable', 'scalable/acme/shop/parts?numInitialSegments=3', undefined],
])
  t.test(`a ${shape} topic has one list, and takes every form of an id`, async (t) => {
    const { store, list, cancel, call } = await setUp(t);
    await call('PUT', path, body);
    await call('PUT', `${shop}/parts/subscription/keep`, 'earliest');
    for (const partition of [2, 0, 1, 2]) await store([single(`in ${partition}`)], `parts-partition-${partition}`);
    if (shape === 'scalable') t.equal((await call('POST', 'scalable/acme/shop/parts/split/2')).status, 204);
    const all = await list('', 'parts');
    t.same([all.counts.waiting, all.jobs.map(({ key }) => key)], [4, ['in 2', 'in 0', 'in 1', 'in 2']]);
    const [, b, c, d] = all.jobs.map(({ id }) => parseAnyMessageId(id));
    t.match(await cancel(messageIdText(b.ledgerId, b.entryId, 1, -1, 0), 'parts'), /^409 .*does not belong/, 'another partition');
    t.match(await cancel(messageIdText(999_999, 0, 7, -1, 0), 'parts'), /^409 .*does not belong/, 'no such partition');
    const forms = [all.jobs[0].id, `${b.ledgerId}:${b.entryId}`, `${c.ledgerId}:${c.entryId}:1`, `${d.ledgerId}:${d.entryId}:2:-1`];
    for (const id of forms) t.same([await cancel(id, 'parts'), await cancel(id, 'parts')], ['waiting', 'cancelled'], id);
    t.same((await list('', 'parts')).counts, { ...none, cancelled: 4 });
  });

t.test('a job of a pruned segment is finished', async (t) => {
  const { store, cancel, call, owner } = await setUp(t);
  await call('PUT', 'scalable/acme/shop/parts');
  await call('PUT', `${shop}/parts/subscription/keep`, 'earliest');
  const { ledgerId, entryId } = await store([single('a')], 'parts-partition-0');
  await call('POST', 'scalable/acme/shop/parts/split/0');
  const name = parseTopicName('acme/shop/parts');
  const { incarnation } = await owner.broker.partitionedTopics.find(name);
  await owner.broker.partitionedTopics.changeLayout({ name, incarnation }, (layout) => pruned(layout, 0));
  await until(async () => (await call('GET', 'scalable/acme/shop/parts')).json.segments[0] === undefined);
  for (const id of [messageIdText(ledgerId, entryId, 0, -1, 0), `${ledgerId}:${entryId}:0`]) t.equal(await cancel(id, 'parts'), 'finished', id);
  t.match(await cancel(messageIdText(ledgerId, entryId, 3, -1, 0), 'parts'), /^409/);
});

t.test('a trimmed job is finished, and a wrong request names its cause', async (t) => {
  const { store, cancel, call, load } = await setUp(t);
  const old = await store([single('old')]);
  await call('POST', `${shop}/orders/subscription/keep/skip_all`);
  await call('DELETE', `${shop}/orders/truncate`);
  await call('PUT', `${shop}/orders/unload`);
  t.equal((await load()).log.ledger(old.ledgerId), undefined);
  t.equal(await cancel(`${old.ledgerId}:${old.entryId}`), 'finished');

  const { ledgerId } = await store([batch(['a', 'b']), chunk(0)]);
  const refusals = {
    nonsense: /^400 The job must be a message id/,
    [`@${ledgerId}:0:-1:0`]: /^400 .*A cursor/,
    [messageIdText(-1, -1, -1, -1, 0)]: /^400 .*duplicate/,
    [`${ledgerId}:0`]: /^400 .*index from 0 to 1/,
    [`${ledgerId}:0:2`]: /^400 .*index from 0 to 1/,
    [`${ledgerId}:1`]: /^400 .*is a chunk/,
    [`${ledgerId}:2`]: /^409 .*does not belong/,
    [`${ledgerId + 1000}:0`]: /^409 .*does not belong/,
  };
  for (const [id, refusal] of Object.entries(refusals)) t.match(await cancel(id), refusal, id);
  t.match(await cancel(`${ledgerId}:0:0`, 'missing'), /^404 .*missing/);
  const jobs = `${shop}/orders/subscription/keep/jobs`;
  t.match(await call('POST', cancelPath(`${old.ledgerId}:0`, 'orders', 'nobody')), { status: 404, text: /nobody/ });
  t.match(await call('GET', `${shop}/orders/subscription/nobody/jobs`), { status: 404, text: /nobody/ });
  t.match(await call('GET', `non-${jobs}`), { status: 405 });
  for (const query of ['state=done', 'count=1001', 'count=x']) t.match(await call('GET', `${jobs}?${query}`), { status: 400 }, query);
  t.match((await call('GET', jobs)).json, { counts: { waiting: 2 } }, 'nothing was cancelled');
});

t.test('a role cancels only where it may skip, and a user only within its token', async (t) => {
  const { store, list, cancel, call, other, consume } = await setUp(t);
  await call('POST', 'namespaces/acme/shop/permissions/api', ['consume']);
  await call('POST', 'namespaces/acme/shop/permissions/sender', ['produce']);
  await (await consume('pullMode=true')).settled();
  await store([single('x'), batch(['bob', 'ann']), single('bob')]);
  const [x, bobs, anns, bobsSingle] = (await list()).jobs.map(({ id }) => id);
  t.match(await cancel(x, 'orders', 'sender'), /^401/);
  t.match(await cancel(x, 'orders', 'api'), /^403 .*neither created nor consumed/);
  await call('POST', 'namespaces/acme/shop/permissions/subscription/keep', ['api']);
  t.equal(await cancel(x, 'orders', 'api'), 'waiting', 'a role that was granted the subscription');
  const asAnn = async (method: string, path: string, permission: object) => {
    const permissions = [{ topic: 'acme/shop/orders', actions: ['consume'], subscriptions: ['keep'], filter: "key = 'ann'", ...permission }];
    const headers = { authorization: `Bearer ${await tokenOf('ann', { daybook: { permissions } })}` };
    const { status, json } = await rest(other.base, method, `/admin/v2/${path}`, undefined, { headers });
    return status === 200 ? json.state : status;
  };
  t.equal(await asAnn('POST', cancelPath(anns), { subscriptions: ['{role}'] }), 403);
  t.equal(await asAnn('POST', cancelPath(anns), { topic: 'acme/shop/other' }), 403);
  for (const id of [bobs, bobsSingle]) t.equal(await asAnn('POST', cancelPath(id), {}), 403);
  t.equal(await asAnn('GET', `${shop}/orders/subscription/keep/jobs`, {}), 403);
  t.equal(await asAnn('POST', cancelPath(anns), {}), 'waiting');
  t.same(statesOf(await list()), ['bob waiting', 'bob waiting']);
});
