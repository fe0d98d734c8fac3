// Level: integration

import { requireBuild } from '@daybook/runtime/testing';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../shared/testing/front-end-under-test.ts';

requireBuild();

interface TopicRows {
  total: number;
  columns: string[];
  rows: (string | number)[][];
  silent: string[];
}

const stats = '/admin/v2/broker-stats/cluster';

t.test('two brokers, each with topics → any of them tells of all; one falls silent → the rest is told, with its name', async (t) => {
  const cluster = new TestCluster();
  const first = await frontEndUnderTest(t, { cluster });
  const second = await frontEndUnderTest(t, { cluster });
  // By its hash each bundle may go to either: then one of them might have nothing.
  for (const [index, { broker }] of [first, second].entries()) {
    const bundle = ['0x00000000_0x40000000', '0x40000000_0x80000000'][index];
    const moved = await rest(first.base, 'PUT', `/admin/v2/namespaces/public/default/${bundle}/unload?destinationBroker=${broker.brokerId}`);
    t.equal(moved.status, 204);
  }
  const names = Array.from({ length: 12 }, (_, index) => `persistent://public/default/t${String(index).padStart(2, '0')}`);
  for (const name of names) {
    const producer = await TestClient.open(first.base, `producer/${name.replace('://', '/')}`);
    producer.send({ payload: 'eA==' });
    await producer.take(1);
    producer.socket.terminate();
  }
  await rest(first.base, 'PUT', '/admin/v2/persistent/public/default/t03/subscription/s', '"earliest"');
  t.equal((await rest(first.base, 'GET', '/admin/v2/brokers/health')).status, 200);
  const table = async (base: string, query = '') => (await rest(base, 'GET', `${stats}/topics${query}`)).json as TopicRows;
  for (const { base } of [first, second]) {
    const { total, columns, rows, silent } = await table(base);
    t.same([total, rows.map(([name]) => name), silent], [12, names, []]);
    t.same(new Set(rows.map((row) => row[columns.indexOf('broker')])), new Set([first.broker.brokerId, second.broker.brokerId]));
    t.equal(rows[3]?.[columns.indexOf('msgBacklog')], 1);
    t.match(await table(base, '?filter=T1&max=1'), { total: 2, rows: [[names[10]]] });
  }
  const whole = (await rest(second.base, 'GET', stats)).json as { brokers: { namespaces: { metrics: { brk_no_of_topics: number } }[] }[] };
  t.equal(
    whole.brokers.flatMap(({ namespaces }) => namespaces).reduce((sum, { metrics }) => sum + metrics.brk_no_of_topics, 0),
    12,
  );
  t.match(whole, { ledgersMissingCopies: 0, bookies: [{ bookieId: 'b1', state: 'writable', totalBytes: Number }, {}, {}] });

  const bundlesOf = async ({ broker }: { broker: { brokerId: string } }) =>
    Object.keys((await rest(first.base, 'GET', `/admin/v2/brokers/standalone/${broker.brokerId}/ownedNamespaces`)).json as object);
  const shared = [...(await bundlesOf(first)), ...(await bundlesOf(second))].filter((bundle) => bundle.startsWith('public/default/0x')).sort();
  t.same(shared, [...new Set(shared)], 'no bundle is with both');
  t.equal(shared.length, 4);

  await second.frontEnd.close();
  const left = await table(first.base);
  t.same([left.total, left.silent], [12, [second.broker.brokerId]]);
});

t.test('a policy is set here and there → what holds, and who says so', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { maxConsumersPerTopic: 7 } });
  const set = (path: string, value: unknown) => rest(base, 'POST', `/admin/v2/${path}`, JSON.stringify(value));
  const topic = 'persistent/public/default/a';
  await rest(base, 'PUT', `/admin/v2/${topic}`);
  await set('namespaces/public/default/messageTTL', 60);
  await set('namespaces/public/default/maxProducersPerTopic', 5);
  await set(`${topic}/messageTTL`, 30);
  const explained = async (path: string) => {
    const { json } = await rest(base, 'GET', `/admin/v2/${path}/policies/explain`);
    return new Map((json as { name: string }[]).map((policy) => [policy.name, policy]));
  };
  const ofTopic = await explained(topic);
  t.match(ofTopic.get('messageTTL'), { value: 30, from: 'topic', topic: 30, namespace: 60, broker: 0, settings: ['ttlDurationDefaultInSeconds'] });
  t.match(ofTopic.get('maxProducers'), { value: 5, from: 'namespace' });
  t.match(ofTopic.get('maxConsumers'), { value: 7, from: 'broker' });
  const ofNamespace = await explained('namespaces/public/default');
  t.match(ofNamespace.get('messageTTL'), { value: 60, from: 'namespace' });
  t.match(ofNamespace.get('encryptionRequired'), { value: false, from: undefined }, 'it is written into every namespace, and nobody has decided it');
});

t.test('files of the console → with types, kept by browsers when they cannot change, and nobody else’s scripts', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const get = (path: string, headers = {}) => rest(base, 'GET', path, undefined, { headers });
  const page = await get('/console');
  t.match(page, { status: 200, text: /<div id="root">/ });
  t.equal((await get('/console/')).text, page.text.replaceAll('./console/', './'));
  t.match(Object.fromEntries(page.headers), {
    'content-type': /^text\/html/,
    'cache-control': 'no-cache',
    'content-security-policy': /default-src 'none'; script-src 'self';/,
  });
  const script = /src="\.([^"]+\.js)"/.exec(page.text)?.[1] ?? '';
  t.match(Object.fromEntries((await get(script)).headers), { 'content-type': /^text\/javascript/, 'cache-control': /immutable/ });
  const plain = await get(script);
  const compressed = await get(script, { 'accept-encoding': 'gzip' });
  t.ok(Number(compressed.headers.get('content-length')) < Number(plain.headers.get('content-length')) / 2);
  t.equal((await get('/console/../package.json')).status, 404);
  t.equal((await get('/console/assets/none.js')).status, 404);
  t.match(await get('/', { accept: 'text/html,*/*' }), { status: 302 });
  t.match(await get('/'), { status: 200, text: /\/console/ });
});
