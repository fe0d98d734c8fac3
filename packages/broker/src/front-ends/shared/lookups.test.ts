import t from 'tap';
import { RawClient } from '../binary/testing/raw-client.ts';
import { frontEndUnderTest, rest } from './testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from './testing/tokens.ts';

const coordinators = 'persistent://pulsar/system/transaction_coordinator_assign';
const pathOf = (topic: string): string => topic.replace('://', '/');
const refused = 'refused';

/** Each lookup of one role over HTTP and over the binary protocol. */
async function bothWays(test: Parameters<typeof frontEndUnderTest>[0], role: string) {
  const listeners = {
    inner: { brokerServiceUrl: 'pulsar://a:1' },
    outer: { brokerServiceUrl: 'pulsar://b:1', brokerServiceUrlTls: 'pulsar+ssl://b:2' },
  };
  const { base, frontEnd, broker } = await frontEndUnderTest(test, { binary: { port: 0 }, config: withTokens });
  await broker.brokers.advertise({ own: frontEnd.binary.urls, listeners });
  const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl as string);
  await client.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf(role)) });
  const get = async (path: string, more = {}) => {
    const { status, json } = await rest(base, 'GET', path, undefined, { headers: { ...(await as(role)), ...more } });
    return (status === 200 ? json : {}) as Record<string, unknown>;
  };
  const ask = async (...request: Parameters<RawClient['ask']>) => {
    const command = (await client.ask(...request)).command as Record<string, unknown>;
    return command.error === undefined ? command : {};
  };
  return {
    admin: async (method: string, path: string, body?: unknown) =>
      rest(base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers: await as('root') }),
    partitions: async (topic: string, mayCreate = true) => [
      (await get(`/admin/v2/${pathOf(topic)}/partitions?checkAllowAutoCreation=${mayCreate}`)).partitions ?? refused,
      (await ask('PARTITIONED_METADATA', { topic, requestId: 1n, metadataAutoCreationEnabled: mayCreate })).partitions ?? refused,
    ],
    urls: async (topic: string, name = '') => {
      const path = `/lookup/v2/topic/${pathOf(topic)}`;
      const overHttp = [await get(`${path}?listenerName=${name}`), await get(path, { 'X-Pulsar-ListenerName': name })];
      const { brokerServiceUrl, brokerServiceUrlTls } = await ask('LOOKUP', { topic, requestId: 1n, advertisedListenerName: name });
      return [...overHttp, { brokerUrl: brokerServiceUrl, brokerUrlTls: brokerServiceUrlTls }].map((one) =>
        `${one.brokerUrl ?? refused} ${one.brokerUrlTls ?? ''}`.trim(),
      );
    },
    topics: async (namespace: string, mode: 'PERSISTENT' | 'NON_PERSISTENT' | 'ALL') => [
      await get(`/admin/v2/namespaces/${namespace}/topics?mode=${mode}`),
      (await ask('GET_TOPICS_OF_NAMESPACE', { namespace, mode, requestId: 1n })).topics ?? [],
    ],
  };
}

const twice = <T>(value: T): T[] => [value, value];

t.test('a role without grants → finds the transaction coordinators both ways, and no other topic', async (t) => {
  const { partitions, urls } = await bothWays(t, 'app');
  t.strictSame(await partitions(coordinators), twice(1));
  t.strictSame(new Set(await urls(`${coordinators}-partition-0`)), new Set(['pulsar://a:1']));
  t.strictSame(await partitions('persistent://pulsar/system/other'), twice(refused));
  t.strictSame(new Set(await urls('persistent://public/default/t')), new Set([refused]));
});

t.test('partitions, listeners and topic lists → the same over HTTP as over the binary protocol', async (t) => {
  const { admin, partitions, urls, topics } = await bothWays(t, 'root');
  const topic = 'persistent://public/default/t';
  const live = 'non-persistent://public/default/n';
  await admin('PUT', pathOf(live));
  t.strictSame(await partitions(topic, false), twice(refused));
  t.strictSame(await partitions(topic), twice(0));
  t.strictSame(await partitions('persistent://public/missing/t'), twice(refused));
  await admin('POST', 'namespaces/public/default/autoTopicCreation', {
    allowAutoTopicCreation: true,
    topicType: 'partitioned',
    defaultNumPartitions: 2,
  });
  t.strictSame(await partitions(topic), twice(2));
  t.strictSame(new Set(await urls(topic, 'outer')), new Set(['pulsar://b:1 pulsar+ssl://b:2']));
  t.strictSame(new Set(await urls(topic, 'unknown')), new Set([refused]));
  const stored = [`${topic}-partition-0`, `${topic}-partition-1`];
  t.strictSame(await topics('public/default', 'PERSISTENT'), twice(stored));
  t.strictSame(await topics('public/default', 'NON_PERSISTENT'), twice([live]));
  t.strictSame(await topics('public/default', 'ALL'), twice([live, ...stored]));
  await partitions(coordinators);
  t.strictSame(await topics('pulsar/system', 'ALL'), twice([]));
});
