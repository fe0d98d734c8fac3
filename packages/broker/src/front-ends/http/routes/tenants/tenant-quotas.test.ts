// Level: integration

import { MessageEncoder, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { RawClient } from '../../../binary/testing/raw-client.ts';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../../../shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../../../shared/testing/tokens.ts';

const shop = 'persistent/acme/shop';
const tenant = { adminRoles: ['admin'], allowedClusters: ['standalone'] };
const payload = Buffer.alloc(1000).toString('base64');

/** Two brokers. REST and WebSocket clients use the one that does not own `acme/shop`, and Pulsar's clients the owner. */
async function setUp(t, quotas?: object) {
  const options = { cluster: new TestCluster(), config: { ...withTokens, defaultNumberOfNamespaceBundles: 1 }, binary: { port: 0 } };
  const owner = await frontEndUnderTest(t, options);
  let { base } = owner;
  const call = async (method: string, path: string, body?: unknown, role = 'root') =>
    rest(base, method, `/admin/v2/${path}`.replace('/admin/v2//', '/'), body === undefined ? undefined : JSON.stringify(body), {
      headers: await as(role),
    });
  await call('PUT', 'tenants/acme', tenant);
  await call('PUT', 'namespaces/acme/shop');
  await call('PUT', `${shop}/orders/subscription/s`, 'earliest');
  if (quotas !== undefined) t.equal((await call('PUT', 'tenants/acme/quotas', quotas)).status, 204);
  const other = await frontEndUnderTest(t, options);
  base = other.base;
  const binary = new RawClient(`pulsar://127.0.0.1:${owner.frontEnd.binary.server.address().port}`);
  t.teardown(() => binary.socket.destroy());
  await binary.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf('admin')) });
  const ask = async (type: string, command: object) => (await binary.ask(type, { requestId: 1n, ...command })).command;
  return {
    call,
    binary,
    ask,
    owner,
    produce: (topic: string, producerId = 0n) => ask('PRODUCER', { topic: `acme/shop/${topic}`, producerId }),
    subscribe: (subscription: string) => ask('SUBSCRIBE', { topic: 'acme/shop/orders', subscription, subType: 'Shared', consumerId: 0n }),
    publish: (topic: string) => call('POST', `/topics/${shop}/${topic}`, { messages: [{ payload: 'x' }] }, 'admin'),
    async open(path: string, at = base) {
      const client = await TestClient.open(at, path, await as('admin'));
      t.teardown(() => client.socket.terminate());
      return client;
    },
  };
}

const refusal = (quota: string) => new RegExp(`Tenant acme has reached its quota of .*\\(${quota}\\)`);

t.test("only superusers change quotas, which the tenant's admins may read", async (t) => {
  const { call, owner } = await setUp(t, { maxTopics: 5, maxConnections: 0 });
  const path = 'tenants/acme/quotas';
  for (const method of ['PUT', 'DELETE']) t.match(await call(method, path, {}, 'admin'), { status: 401 });
  for (const one of [path, 'tenants/acme/usage']) t.match(await call('GET', one, undefined, 'stranger'), { status: 403 });
  for (const bad of [{ maxTopic: 1 }, { maxTopics: -1 }, { maxTopics: 1.5 }, { maxTopics: 'many' }, { maxTopics: null }, { maxTopics: 1e30 }])
    t.match(await call('PUT', path, bad), { status: 400, text: /maxTopic/ }, JSON.stringify(bad));
  for (const bad of [undefined, null, [], 5]) t.equal((await call('PUT', path, bad)).status, 400);
  t.equal((await call('PUT', 'tenants/nobody/quotas', {})).status, 404);
  t.equal((await call('PUT', 'tenants/pulsar/quotas', { maxTopics: 1 })).status, 412);
  await call('POST', 'tenants/acme', tenant);
  t.same((await call('GET', path, undefined, 'admin')).json, { maxTopics: 5, maxConnections: 0 });
  t.match((await call('GET', 'tenants/acme/usage', undefined, 'admin')).json, {
    maxTopics: { used: 1, limit: 5 },
    maxSubscriptions: { used: 1, limit: 0 },
  });
  t.match(JSON.stringify(await owner.broker.backups.definitions()), /tenant-quotas\/acme.*maxTopics/);
  await call('PUT', path, { maxNamespaces: 1 });
  t.same((await call('GET', path)).json, { maxNamespaces: 1 });
  t.match(await call('PUT', 'namespaces/acme/more', undefined, 'admin'), { status: 412, text: refusal('maxNamespaces') });
  await call('DELETE', path);
  t.equal((await call('PUT', 'namespaces/acme/more', undefined, 'admin')).status, 204);

  await call('PUT', 'tenants/brief', tenant);
  await call('PUT', 'tenants/brief/quotas', { maxTopics: 1 });
  await call('DELETE', 'tenants/brief');
  await call('PUT', 'tenants/brief', tenant);
  t.same((await call('GET', 'tenants/brief/quotas')).json, {});
});

t.test("a tenant's admin cannot leave a resource group", async (t) => {
  const { call } = await setUp(t);
  const groupOfNew = async (namespace: string, role: string) => {
    await call('PUT', `namespaces/${namespace}`, undefined, role);
    return (await call('GET', `namespaces/${namespace}`)).json.resource_group_name;
  };
  await call('PUT', 'tenants/small', tenant);
  await call('PUT', 'resourcegroups/slow', { publishRateInMsgs: 1 });
  t.equal(await groupOfNew('small/one', 'admin'), undefined);
  await call('POST', 'namespaces/small/one/resourcegroup/slow');
  t.equal(await groupOfNew('small/two', 'admin'), 'slow');
  for (const name of ['one', 'two']) t.equal((await call('DELETE', `namespaces/small/${name}`, undefined, 'admin')).status, 204);
  await call('POST', 'tenants/small', tenant);
  t.equal(await groupOfNew('small/three', 'admin'), 'slow');
  t.equal(await groupOfNew('small/four', 'root'), undefined);
});

t.test('maxTopics and maxSubscriptions on each front end', async (t) => {
  const { call, open, produce, subscribe, publish } = await setUp(t, { maxTopics: 1, maxSubscriptions: 1 });
  const topics = refusal('maxTopics');
  const subscriptions = refusal('maxSubscriptions');
  t.match(await produce('new'), { error: 'NotAllowedError', message: topics });
  t.match(await subscribe('new'), { error: 'NotAllowedError', message: subscriptions });
  for (const path of [`producer/${shop}/new`, 'producer/non-persistent/acme/shop/new']) await t.rejects(open(path), { status: 409, body: topics });
  for (const path of [`consumer/${shop}/orders/new`, `reader/${shop}/orders`]) await t.rejects(open(path), { status: 409, body: subscriptions });
  t.match(await publish('new'), { status: 412, text: topics });
  t.match(await call('PUT', `${shop}/new/partitions`, 2, 'admin'), { status: 412, text: topics });
  t.match(await call('PUT', `${shop}/orders/subscription/new`, 'earliest', 'admin'), { status: 412, text: subscriptions });
  t.same(
    (await call('GET', `${shop}/orders/explain`)).json.publishing.flatMap(({ quota }) => quota ?? []),
    ['maxSubscriptions'],
  );

  const consumer = await open(`consumer/${shop}/orders/s?subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0`);
  consumer.socket.on('message', (data) => consumer.send({ type: 'negativeAcknowledge', messageId: JSON.parse(data).messageId }));
  t.equal((await publish('orders')).status, 200);
  await until(async () => topics.test((await call('GET', `${shop}/orders/subscription/s/explain`)).text));
});

t.test('maxSubscriptions refuses a subscription of a partitioned topic on all partitions or none', async (t) => {
  const { call } = await setUp(t, { maxSubscriptions: 6 });
  await call('PUT', `${shop}/wide/partitions`, 3);
  const create = (name: string, topic = 'wide') => call('PUT', `${shop}/${topic}/subscription/${name}`, 'earliest');
  const stored = () => Promise.all([0, 1, 2].map(async (index) => (await call('GET', `${shop}/wide-partition-${index}/subscriptions`)).json.sort()));
  await create('old', 'wide-partition-1');
  const statuses = (await Promise.all([create('a'), create('b')])).map(({ status }) => status);
  t.same([...statuses].sort(), [204, 412]);
  const winner = statuses[0] === 204 ? 'a' : 'b';
  t.match(await create('old'), { status: 412, text: /would exceed .*maxSubscriptions.* it has 5, and the request adds 2/ });
  t.same(await stored(), [[winner], [winner, 'old'], [winner]]);
  t.equal((await create(winner)).status, 409);
  await call('PUT', 'tenants/acme/quotas', { maxSubscriptions: 7 });
  await call('DELETE', `${shop}/orders/subscription/s`);
  t.equal((await create('old')).status, 204);
});

t.test('maxConnections on each front end', async (t) => {
  const { call, open, produce, subscribe, publish, ask } = await setUp(t, { maxConnections: 1 });
  const text = refusal('maxConnections');
  t.equal((await publish('orders')).status, 200);
  t.equal((await produce('orders')).error, undefined);
  for (const refused of [await produce('orders', 1n), await subscribe('s')]) t.match(refused, { error: 'NotAllowedError', message: text });
  for (const path of [`producer/${shop}/orders`, `consumer/${shop}/orders/s`, `reader/${shop}/orders`])
    await t.rejects(open(path), { status: 409, body: text });
  t.match(await publish('orders'), { status: 412, text });
  t.match(await call('GET', `${shop}/orders/subscription/s/explain`), { text });
  t.match((await call('GET', 'tenants/acme/usage')).json, { maxConnections: { used: 1, limit: 1 } });
  await ask('CLOSE_PRODUCER', { producerId: 0n });
  await open(`producer/${shop}/orders`);
});

t.test('connected WebSocket clients follow an unload and new partitions above the quotas, and are counted', async (t) => {
  for (const isRelayed of [false, true]) {
    const { call, open, owner } = await setUp(t);
    const at = isRelayed ? undefined : owner.base;
    await call('PUT', `${shop}/wide/partitions`, 1);
    const receivers = [await open(`consumer/${shop}/wide/s`, at), await open(`reader/${shop}/wide`, at)];
    const producer = await open(`producer/${shop}/wide?messageRoutingMode=RoundRobinPartition`, at);
    const connected = (count: number) => until(async () => (await call('GET', 'tenants/acme/usage')).json.maxConnections.used === count);
    const limit = async (quotas: object) => {
      await call('PUT', 'tenants/acme/quotas', quotas);
      await owner.broker.quotas.currentAccount('acme');
    };
    const exchange = async () => {
      for (const _ of [0, 1]) producer.send({ payload });
      t.match(await producer.take(2), [{ result: 'ok' }, { result: 'ok' }]);
      for (const one of receivers) t.match(await one.take(2), [{ payload }, { payload }]);
    };
    await limit({ maxConnections: 1, maxSubscriptions: 1 });
    await call('PUT', `${shop}/wide/unload`);
    await connected(3);
    await exchange();
    await limit({ maxConnections: 1 });
    await call('POST', `${shop}/wide/partitions`, 2);
    await connected(6);
    await exchange();
    await t.rejects(open(`producer/${shop}/orders`, at), { status: 409 });

    await limit({ maxStoredBytes: 1 });
    await call('PUT', `${shop}/wide/unload`);
    await connected(6);
    producer.send({ payload });
    t.match(await producer.take(1), [{ result: 'send-error:8', errorMsg: refusal('maxStoredBytes') }]);
  }
});

t.test('maxStoredBytes on each front end', async (t) => {
  const { call, open, produce, publish, binary, owner } = await setUp(t, { maxStoredBytes: 500 });
  const text = refusal('maxStoredBytes');
  await call('PUT', `${shop}/imported`);
  await produce('orders');
  const producer = await open(`producer/${shop}/orders`);
  for (const expected of [{ result: 'ok' }, { result: 'send-error:8', errorMsg: text }]) {
    producer.send({ payload });
    t.match(await producer.take(1), [expected]);
  }
  const entry = new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.from('x') });
  t.equal((await binary.ask('SEND', { producerId: 0n, sequenceId: 0n }, entry)).type, 'CLOSE_PRODUCER');
  t.match(await produce('orders'), { error: 'ProducerBlockedQuotaExceededException', message: text });
  await t.rejects(open(`producer/${shop}/orders`), { status: 503, body: text });
  t.match(await publish('orders'), { status: 503, text });
  const { backups } = owner.broker;
  const imported = parseTopicName('acme/shop/imported');
  await backups.beginLoad(imported, 'import');
  await t.rejects(backups.append(imported, 'import', 0, [Buffer.from(entry)]), { message: text });
  t.match((await call('GET', `${shop}/orders/explain`)).json.publishing, [{ code: 'tenant-quota', quota: 'maxStoredBytes', text }]);

  const consumer = await open(`consumer/${shop}/orders/s`);
  consumer.send({ messageId: (await consumer.take(1))[0].messageId });
  await until(async () => (await publish('orders')).status === 200);
});

t.test('maxSchemaVersions on each front end', async (t) => {
  const { call, ask } = await setUp(t, { maxSchemaVersions: 1 });
  const text = /\(maxSchemaVersions\).*without force/;
  const upload = (topic: string) => call('POST', `schemas/acme/${topic}/schema`, { type: 'STRING', schema: '', properties: {} }, 'admin');
  const schemaOf = (type: string) => ({ name: 's', type, schemaData: Buffer.alloc(0), properties: [] });
  const produce = (type: string) => ask('PRODUCER', { topic: 'acme/shop/orders', producerId: 0n, schema: schemaOf(type) });
  t.equal((await upload('missing/unused')).status, 404);
  t.equal((await upload('shop/unused')).status, 200);
  t.match(await upload('shop/orders'), { status: 412, text });
  t.match(await produce('STRING'), { error: 'NotAllowedError', message: text });
  t.match(await produce('NONE'), { producerName: String }, 'plain bytes need no version');
  t.match(await ask('GET_OR_CREATE_SCHEMA', { topic: 'acme/shop/orders', schema: schemaOf('STRING') }), {
    error: 'NotAllowedError',
    message: text,
  });
  const consumer = { topic: 'acme/shop/orders', subscription: 's', subType: 'Shared', consumerId: 0n, schema: schemaOf('STRING') };
  t.equal((await ask('SUBSCRIBE', consumer)).error, undefined);
  const valueSchema = JSON.stringify({ name: '', type: 'STRING', schema: '', properties: {} });
  t.match(await call('POST', `/topics/${shop}/orders`, { valueSchema, messages: [{ payload: 'x' }] }, 'admin'), { status: 412, text });
  t.match((await call('GET', 'tenants/acme/usage')).json, { maxSchemaVersions: { used: 1, limit: 1 } });
});

t.test('maxOpenTransactions on both protocols', async (t) => {
  const { open, ask } = await setUp(t, { maxOpenTransactions: 1 });
  const text = refusal('maxOpenTransactions');
  const transactions = await open('transactions');
  const enlist = async () => ask('ADD_PARTITION_TO_TXN', { ...(await ask('NEW_TXN', {})), partitions: ['acme/shop/orders'] });
  t.equal((await enlist()).error, undefined);
  t.match(await enlist(), { error: 'NotAllowedError', message: text });
  transactions.send({ type: 'begin' });
  const [{ txnId }] = await transactions.take(1);
  const producer = await open(`producer/${shop}/orders`);
  producer.send({ payload, txnId });
  t.match(await producer.take(1), [{ errorMsg: text }]);
});

t.test("the tenant's publish rate holds back each front end, whatever the policies say", async (t) => {
  const { call, open, produce, publish, binary } = await setUp(t);
  await call('POST', 'namespaces/acme/shop/publishRate', { publishThrottlingRateInMsg: 1_000_000 }, 'admin');
  const producer = await open(`producer/${shop}/orders`);
  await produce('orders');
  const entry = new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.alloc(1000) });
  const explain = async () => (await call('GET', `${shop}/orders/explain`)).json.publishing[0];
  for (const send of [
    () => publish('orders'),
    () => producer.send({ payload }),
    () => binary.send('SEND', { producerId: 0n, sequenceId: 0n }, entry),
  ]) {
    await call('PUT', 'tenants/acme/quotas', { publishRateInBytes: 1 });
    await send();
    await until(async () => (await explain()).quota === 'publishRateInBytes');
    await call('DELETE', 'tenants/acme/quotas');
    t.match(await explain(), { code: 'taking' });
  }
});
