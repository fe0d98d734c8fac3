import { paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { readRecord } from '../../cluster/policies/records.ts';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../../front-ends/shared/testing/front-end-under-test.ts';

const topics = '/admin/v2/persistent/public/default';
const forever = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };

/** Two brokers that own half of the namespace each. */
async function twoBrokers(test: Parameters<typeof frontEndUnderTest>[0]) {
  const cluster = new TestCluster();
  const brokers = [await frontEndUnderTest(test, { cluster }), await frontEndUnderTest(test, { cluster })] as const;
  const [{ base, store }] = brokers;
  const bundles = ['0x00000000_0x40000000', '0x40000000_0x80000000', '0x80000000_0xc0000000', '0xc0000000_0xffffffff'];
  for (const [index, bundle] of bundles.entries())
    await rest(base, 'PUT', `/admin/v2/namespaces/public/default/${bundle}/unload?destinationBroker=${brokers[index % 2]?.broker.brokerId}`);
  const call = async (method: string, path: string, body?: unknown): Promise<unknown> => {
    const { status, json } = await rest(base, method, `${topics}/${path}`, body === undefined ? undefined : JSON.stringify(body));
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${JSON.stringify(json)}`);
    return json ?? null;
  };
  const ofPartitions = (count: number, policy: string) =>
    Promise.all(Array.from({ length: count }, (_, index) => call('GET', `t-partition-${index}/${policy}`)));
  const record = async () => (await readRecord(store, paths.partitionedTopic(parseTopicName('t'))))?.record;
  return { brokers, base, call, ofPartitions, record, store };
}

t.test('a policy of a partitioned topic → one write, no partition loaded; it survives the deletion of partition 0 and growth', async (t) => {
  const { brokers, call, ofPartitions } = await twoBrokers(t);
  await call('PUT', 't/partitions', 2);
  await call('POST', 't/retention', forever);
  t.strictSame(
    brokers.flatMap(({ broker }) => broker.topics.loaded()),
    [],
  );
  await call('PUT', 't/subscription/s');
  await call('POST', 't/partitions', 4);
  t.strictSame(await ofPartitions(4, 'retention'), [forever, forever, forever, forever]);
  t.strictSame(await call('GET', 't-partition-3/subscriptions'), ['s']);
  t.hasStrict(((await call('GET', 't/policies/explain')) as object[])[0], { name: 'retention', from: 'topic', value: forever });
});

t.test('a change → applies to the loaded partitions of both brokers before the response', async (t) => {
  const { brokers, call, ofPartitions } = await twoBrokers(t);
  await call('PUT', 't/partitions', 8);
  await ofPartitions(8, 'maxProducers');
  for (const limit of [3, 4]) {
    await call('POST', 't/maxProducers', limit);
    for (const { broker } of brokers)
      t.strictSame([...new Set(broker.topics.loaded().map(({ effectivePolicies }) => effectivePolicies?.max_producers_per_topic))], [limit]);
  }
});

t.test('a partition that loads beside a loaded topic of its namespace → keeps its messages and has its limits at once', async (t) => {
  const { base, brokers, call } = await twoBrokers(t);
  for (let index = 0; index < 8; index++) await call('PUT', `other${index}`);
  await call('PUT', 't/partitions', 1);
  await call('POST', 't/retention', forever);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t-partition-0');
  producer.send({ payload: 'eA==' });
  await producer.take(1);
  producer.socket.terminate();
  await call('PUT', 't-partition-0/unload');
  await call('POST', 't/maxProducers', 1);
  const name = parseTopicName('t-partition-0');
  const { broker } = brokers[(await brokers[0].broker.owner(name)).isSelf ? 0 : 1];
  const topic = await broker.topics.load(name, { create: false });
  t.match(topic.effectivePolicies, { retention_policies: forever, max_producers_per_topic: 1 });
  await call('POST', 't/trim');
  t.match(await call('GET', 't-partition-0/internalStats'), { numberOfEntries: 1 });
});

t.test('a policy of one partition → applies until the topic changes that policy, also while the partition is unloaded', async (t) => {
  const { call, ofPartitions } = await twoBrokers(t);
  await call('PUT', 't/partitions', 2);
  await call('POST', 't/messageTTL', 60);
  await call('POST', 't-partition-1/messageTTL', 5);
  await call('POST', 't-partition-1/backlogQuota', { limitSize: 9, policy: 'producer_exception' });
  await call('POST', 't/backlogQuota?backlogQuotaType=message_age', { limitTime: 7, policy: 'producer_exception' });
  t.strictSame(await ofPartitions(2, 'messageTTL'), [60, 5]);
  t.strictSame(
    (await ofPartitions(2, 'backlogQuotaMap')).map((quotas) => Object.keys(quotas as object).sort()),
    [['message_age'], ['destination_storage', 'message_age']],
  );
  await call('PUT', 't/unload');
  await call('POST', 't/messageTTL', 60);
  t.strictSame(await ofPartitions(2, 'messageTTL'), [60, 60]);
  await call('DELETE', 't/policies');
  t.strictSame(await ofPartitions(2, 'backlogQuotaMap'), [{}, {}]);
  await call('POST', 't-partition-0/messageTTL', 5);
  await call('POST', 't-partition-0/maxProducers', 5);
  t.strictSame(await ofPartitions(2, 'messageTTL'), [5, null]);
});

for (const [step, method, path, body] of [
  ['the topic grows', 'POST', 't/partitions', 4],
  ['another policy is set', 'POST', 't/maxConsumers', 4],
] as const) {
  t.test(`policies that release 0.3.0 stored on the partitions, then ${step} → moved to the record`, async (t) => {
    const { call, ofPartitions, record, store } = await twoBrokers(t);
    await store.put(paths.partitionedTopic(parseTopicName('t')), Buffer.from('{"partitions":3,"deleted":false}'), 'absent');
    for (const index of [0, 1, 2]) await call('POST', `t-partition-${index}/retention`, forever);
    await call('POST', 't-partition-1/messageTTL', 5);
    t.notOk((await record()).policies);
    await call(method, path, body);
    t.match(await record(), { policies: { retention_policies: forever } });
    await call('POST', 't/partitions', 4);
    t.strictSame(await ofPartitions(4, 'retention'), [forever, forever, forever, forever]);
    t.strictSame(await ofPartitions(4, 'messageTTL'), [null, 5, null, null]);
    await call('PUT', 't/unload');
    await call('DELETE', 't/retention');
    t.strictSame(await ofPartitions(4, 'retention'), [null, null, null, null], 'the old copies do not return');
  });
}

t.test('a backup → has the policies with each partition, and none in the record', async (t) => {
  const { brokers, call } = await twoBrokers(t);
  await call('PUT', 't/partitions', 1);
  await call('POST', 't/messageTTL', 60);
  const name = parseTopicName('t-partition-0');
  const { backups } = brokers[(await brokers[0].broker.owner(name)).isSelf ? 0 : 1].broker;
  t.equal(new Map((await backups.end(name)).properties).get('#policies'), '{"message_ttl_in_seconds":60}');
  t.equal(new Map((await backups.definitions()).records).get(paths.partitionedTopic(parseTopicName('t'))), '{"partitions":1,"deleted":false}');
});
