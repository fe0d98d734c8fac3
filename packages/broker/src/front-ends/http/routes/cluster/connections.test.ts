import { once } from 'node:events';
import { Agent } from 'node:http';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { coordinatorOf, coordinatorsTopic } from '../../../../common/contract/transactions.ts';
import { RawClient } from '../../../binary/testing/raw-client.ts';
import { rest } from '../../../shared/testing/front-end-under-test.ts';
import { as, tokenOf } from '../../../shared/testing/tokens.ts';
import { twoBrokers } from '../../testing/two-brokers.ts';

const topic = 'persistent://acme/shop/orders';

t.test('connections of each protocol, through a second broker → listed once, closed one by one, and audited', async (t) => {
  const { owner, other, call, open, changes } = await twoBrokers(t);
  const socket = await open('consumer/persistent/acme/shop/orders/keep?consumerName=web-1');
  const binary = new RawClient(other.frontEnd.binary.urls.brokerServiceUrl);
  t.teardown(() => binary.socket.destroy());
  const proxyToBrokerUrl = owner.frontEnd.binary.urls.brokerServiceUrl.replace('pulsar://', '');
  await binary.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf('admin')), proxyToBrokerUrl });
  await binary.ask('PRODUCER', { requestId: 1n, topic, producerId: 0n, producerName: 'till-1' });
  await binary.ask('SUBSCRIBE', { requestId: 2n, topic, subscription: 'audit', subType: 'Shared', consumerId: 0n });
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  await rest(owner.base, 'GET', '/admin/v2/namespaces/acme', undefined, { agent, headers: await as('admin') });

  const list = async (query: string) => (await call('GET', `connections?${query}`)).json;
  const { total, connections, silent } = await list('filter=ADMIN');
  const relayed = { broker: owner.base, through: other.base, role: 'admin' };
  t.same([total, silent], [3, []]);
  t.match(connections, [
    { ...relayed, protocol: 'websocket', uses: [{ kind: 'consumer', topic, subscription: 'keep', name: 'web-1' }] },
    { ...relayed, protocol: 'binary', address: `127.0.0.1:${binary.socket.localPort}`, clientVersion: 'raw', usesCount: 2 },
    { broker: owner.base, protocol: 'rest', usesCount: 0 },
  ]);
  const [named] = (await list('filter=till-1')).connections;
  t.same([named.usesCount, named.uses], [2, [{ kind: 'producer', topic, name: 'till-1' }]]);
  t.equal((await list('filter=orders&protocol=websocket')).total, 1);

  const paths = connections.map(({ broker, id }) => `connections/${broker}/${id}`);
  t.equal((await call('GET', 'connections', undefined, 'admin')).status, 401);
  t.equal((await call('DELETE', paths[0], undefined, 'admin')).status, 401);
  t.equal((await call('DELETE', paths[0])).status, 204);
  t.same(await socket.end(), { code: 1012, reason: 'an operator has closed this connection' });
  t.match(await binary.ask('PING', {}), { type: 'PONG' }, 'the others stay');
  const httpClosed = once(Object.values(agent.freeSockets)[0][0], 'close');
  for (const path of paths.slice(1)) t.equal((await call('DELETE', path)).status, 204);
  await Promise.all([binary.closed, httpClosed]);
  t.match(
    changes.filter(({ clientRole }) => clientRole),
    ['websocket', 'binary', 'rest'].map((clientProtocol) => ({ role: 'root', clientRole: 'admin', clientProtocol })),
  );

  const again = await open('consumer/persistent/acme/shop/orders/keep');
  t.match(await call('DELETE', paths[0]), { status: 404, text: /already closed/ });
  await again.settled();
  t.match(await call('DELETE', 'connections/unknown/1'), { status: 404, text: /not a live broker/ });
});

t.test('unfinished transactions → listed by any broker, which creates no coordinator for it', async (t) => {
  const { owner, call } = await twoBrokers(t);
  const { transactions, partitionedTopics } = owner.broker;
  const path = '/admin/v3/transactions/unfinished';
  t.match((await call('GET', path)).json, { total: 0, transactions: { length: 0 }, silent: { length: 0 } });
  t.equal(await partitionedTopics.find(coordinatorsTopic), undefined);
  await transactions.coordinatorsCount();
  const id = await transactions.call(coordinatorOf('0:0'), 'begin', { role: 'admin', timeoutMs: 60_000 });
  await transactions.call(coordinatorOf(id), 'enlist', { id, role: 'admin', topic });
  t.match((await call('GET', path)).json, { total: 1, transactions: [{ id, role: 'admin', timeoutMs: 60_000, participants: [{ topic }] }] });
  t.equal((await call('GET', path, undefined, 'admin')).status, 401);
});

t.test("a tenant's admin → learns its rights, and lists its own topics only", async (t) => {
  const { call, changes } = await twoBrokers(t);
  await call('PUT', 'tenants/acme2', { adminRoles: [], allowedClusters: ['standalone'] });
  await call('PUT', 'namespaces/acme2/acme');
  await call('PUT', 'persistent/acme2/acme/secret/subscription/s');
  await call('PUT', 'persistent/acme/shop/clicks/partitions', 2);
  await call('POST', 'persistent/acme/shop/orders/permissions/till', ['produce']);
  t.match(changes.at(-1), { role: 'root', path: /permissions\/till$/, permissions: 'produce' });
  const get = async (path: string, role: string) => (await call('GET', path, undefined, role)).json;
  const { rows, silent } = await get('tenants/acme/topics?mergePartitions=true', 'admin');
  t.same([rows.map(([name]) => name), silent], [['persistent://acme/shop/clicks', topic], []]);
  t.equal((await call('GET', 'tenants/acme2/topics', undefined, 'admin')).status, 403);
  t.same((await get('/console/settings', 'admin')).access, { role: 'admin', isSuperuser: false, tenants: ['acme'] });
  t.same((await get('/console/settings', 'root')).access, { role: 'root', isSuperuser: true, tenants: [] });
  t.same(await get('/console/rights/persistent/acme/shop/orders', 'till'), { mayProduce: true, mayConsume: false, isAdmin: false });
});

t.test('pending dead letters → counted in the topic list, whether or not their topic is loaded', async (t) => {
  const { owner, call, open } = await twoBrokers(t);
  const consumer = await open('consumer/persistent/acme/shop/orders/keep?subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0');
  consumer.socket.on('message', (data) => consumer.send({ type: 'negativeAcknowledge', messageId: JSON.parse(data).messageId }));
  await call('POST', '/topics/persistent/acme/shop/orders', { messages: [{ payload: 'a' }, { payload: 'b' }] });
  const pending = async () => {
    const { columns, rows } = (await call('GET', 'tenants/acme/topics?filter=DLQ&mergePartitions=true')).json;
    return rows[0]?.[columns.indexOf('deadLetters')];
  };
  await until(async () => (await pending()) === 2);
  consumer.socket.close();
  await call('PUT', 'persistent/acme/shop/orders-keep-DLQ/unload');
  await owner.broker.topics.idleBacklogs.readAll(new AbortController().signal);
  t.equal(await pending(), 2);
  t.notOk(owner.broker.topics.served().some(({ name }) => name.full.endsWith('DLQ')));
});
