// Level: integration

import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from './testing/front-end-under-test.ts';

const namespace = '/admin/v2/namespaces/public/default';
const topic = '/admin/v2/persistent/public/default/t';

t.test('limits over the wire: one too many → refused at once with its status; the largest message of a topic is obeyed', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { maxProducersPerTopic: 1 } });
  const set = async (path: string, value: unknown) => t.equal((await rest(base, 'POST', path, JSON.stringify(value))).status, 204, path);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  await t.rejects(TestClient.open(base, 'producer/persistent/public/default/t'), { message: /refused with 409: .*reached max producers limit/ });
  await set(`${namespace}/maxSubscriptionsPerTopic`, 1);
  await set(`${topic}/maxConsumers`, 1);
  await set(`${topic}/maxMessageSize`, 4);
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s');
  await t.rejects(TestClient.open(base, 'consumer/persistent/public/default/t/s2'), { message: /refused with 409: .*reached max consumers limit/ });
  consumer.socket.close();
  await consumer.end();
  await t.rejects(TestClient.open(base, 'consumer/persistent/public/default/t/s2'), {
    message: /refused with 409: .*maximum number of subscriptions/,
  });
  t.equal((await rest(base, 'PUT', `${topic}/subscription/s2`)).status, 409);
  producer.send({ payload: 'AAAAAAA=', context: 'five bytes' });
  producer.send({ payload: 'AAAAAA==', context: 'four' });
  t.match(await producer.take(2), [{ result: 'send-error:8', context: 'five bytes', errorMsg: /limit of 4 bytes/ }, { result: 'ok' }]);

  await set(`${namespace}/maxTopicsPerNamespace`, 2);
  await TestClient.open(base, 'producer/persistent/public/default/second');
  await t.rejects(TestClient.open(base, 'producer/persistent/public/default/third'), {
    message: /refused with 409: .*maximum number of topics in namespace/,
  });
  const create = (path: string, body?: string) => rest(base, 'PUT', `/admin/v2/persistent/public/default/${path}`, body);
  const refusal = { status: 412, json: { reason: /maximum number of topics/ } };
  t.match(await create('third'), refusal);
  await set(`${namespace}/maxTopicsPerNamespace`, 5);
  t.match(await create('p/partitions', '4'), refusal, 'each partition counts');
  t.equal((await create('p/partitions', '2')).status, 204);
  t.match(await rest(base, 'POST', '/admin/v2/persistent/public/default/p/partitions', '4'), refusal);
  t.equal((await rest(base, 'POST', '/admin/v2/persistent/public/default/p/partitions', '3')).status, 204);
});

t.test('?applied=true → what holds: the word of the topic, else of its namespace, else the setting of the broker', async (t) => {
  const { base } = await frontEndUnderTest(t, {
    config: { maxConsumersPerTopic: 7, defaultRetentionTimeInMinutes: 5, defaultRetentionSizeInMB: -1 },
  });
  await rest(base, 'PUT', topic);
  const applied = async (policy: string) => (await rest(base, 'GET', `${topic}/${policy}?applied=true`)).json;
  t.equal((await rest(base, 'GET', `${topic}/maxConsumers`)).text, '', 'nobody said it here');
  t.equal(await applied('maxConsumers'), 7);
  t.same(await applied('retention'), { retentionTimeInMinutes: 5, retentionSizeInMB: -1 });
  t.same(await applied('subscriptionTypesEnabled'), ['Exclusive', 'Shared', 'Failover', 'Key_Shared']);
  await rest(base, 'POST', `${namespace}/maxConsumersPerTopic`, '5');
  t.equal(await applied('maxConsumers'), 5);
  await rest(base, 'POST', `${topic}/maxConsumers`, '0');
  t.equal(await applied('maxConsumers'), 0);
  await rest(base, 'DELETE', `${topic}/maxConsumers`);
  t.equal(await applied('maxConsumers'), 5);
});

t.test('persistence → already the first message lies on as many bookies as its policy says, and a change holds soon', async (t) => {
  const { base } = await frontEndUnderTest(t, {});
  const quorums = (ensemble: number, write: number, ack: number) =>
    JSON.stringify({ bookkeeperEnsemble: ensemble, bookkeeperWriteQuorum: write, bookkeeperAckQuorum: ack, managedLedgerMaxMarkDeleteRate: 0 });
  const sizes = async () => {
    const { json } = await rest(base, 'GET', `${topic}/internalStats?metadata=true`);
    return /ensembleSize=(\d), writeQuorumSize=(\d), ackQuorumSize=(\d)/
      .exec((json as { ledgers: { metadata: string }[] }).ledgers.at(-1)?.metadata ?? '')
      ?.slice(1)
      .map(Number);
  };
  t.equal((await rest(base, 'POST', `${namespace}/persistence`, quorums(3, 3, 2))).status, 204);
  await rest(base, 'PUT', topic);
  t.same(await sizes(), [3, 3, 2]);
  t.equal((await rest(base, 'POST', `${topic}/persistence`, quorums(1, 1, 1))).status, 204);
  for (let attempt = 0; attempt < 50 && (await sizes())?.[0] !== 1; attempt++) await new Promise((resolve) => setTimeout(resolve, 100));
  t.same(await sizes(), [1, 1, 1]);
});

t.test('bookieAffinity → the messages of a namespace lie on bookies of its groups; a change holds soon', async (t) => {
  const { base } = await frontEndUnderTest(t, {});
  for (const [bookie, group] of Object.entries({ b1: 'one', b2: 'two', b3: 'two' }))
    t.equal((await rest(base, 'PUT', `/admin/v2/bookies/racks-info/${bookie}?group=${group}`, '{"rack": "/rack"}')).status, 204);
  const prefer = (groups: object) => rest(base, 'POST', `${namespace}/persistence/bookieAffinity`, JSON.stringify(groups));
  const two = JSON.stringify({ bookkeeperEnsemble: 2, bookkeeperWriteQuorum: 2, bookkeeperAckQuorum: 1, managedLedgerMaxMarkDeleteRate: 0 });
  await rest(base, 'POST', `${namespace}/persistence`, two);
  t.equal((await prefer({ bookkeeperAffinityGroupPrimary: 5 })).status, 400);
  t.equal((await prefer({ bookkeeperAffinityGroupPrimary: 'two', bookkeeperAffinityGroupSecondary: 'one' })).status, 204);
  await rest(base, 'PUT', topic);
  const bookies = async () => {
    const { json } = await rest(base, 'GET', `${topic}/internalStats?metadata=true`);
    return /ensembles={0=\[(.*?)\]/.exec((json as { ledgers: { metadata: string }[] }).ledgers.at(-1)?.metadata ?? '')?.[1];
  };
  t.match(await bookies(), /^b[23], b[23]$/);
  t.equal((await prefer({ bookkeeperAffinityGroupPrimary: 'one' })).status, 204);
  for (let attempt = 0; attempt < 50 && (await bookies()) !== 'b1'; attempt++) await new Promise((resolve) => setTimeout(resolve, 100));
  t.equal(await bookies(), 'b1', 'fewer than asked for, but no others');
});

t.test('delayedDelivery: longer than allowed → that message alone is refused', async (t) => {
  const { base } = await frontEndUnderTest(t, {});
  const delays = JSON.stringify({ active: true, tickTime: 1000, maxDeliveryDelayInMillis: 5000 });
  t.equal((await rest(base, 'POST', `${namespace}/delayedDelivery`, delays)).status, 204);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  producer.send({ payload: '', deliverAfterMs: 6000, context: 'long' });
  producer.send({ payload: '', deliverAfterMs: 4000, context: 'short' });
  t.match(await producer.take(2), [{ result: 'send-error:8', context: 'long', errorMsg: /delivery delay of 5000 milliseconds/ }, { result: 'ok' }]);
});

t.test('resource groups → all topics of their namespaces share the rates; a change holds at once, also for who waits', async (t) => {
  const { base } = await frontEndUnderTest(t, {});
  const group = '/admin/v2/resourcegroups/small';
  const limit = (publishRateInMsgs: number) => rest(base, 'PUT', group, JSON.stringify({ publishRateInMsgs }));
  await limit(1);
  t.equal((await rest(base, 'POST', `${namespace}/resourcegroup/small`)).status, 204);
  const producers = await Promise.all(['one', 'two'].map((name) => TestClient.open(base, `producer/persistent/public/default/${name}`)));
  const why = async () => JSON.stringify((await rest(base, 'GET', '/admin/v2/persistent/public/default/one/explain')).json);
  for (const producer of producers) for (let number = 0; number < 15; number++) producer.send({ payload: '' });
  for (let attempt = 0; attempt < 50 && !/resource group/.test(await why()); attempt++) await new Promise((resolve) => setTimeout(resolve, 20));
  t.match(await why(), /the publish rate limit of the resource group is reached/);
  await limit(100_000);
  // At the old rate, these receipts would take 30 s, which is longer than `take` waits.
  const receipts = await Promise.all(producers.map((producer) => producer.take(15)));
  t.same(
    receipts.flat().map(({ result }) => result),
    Array(30).fill('ok'),
  );
});
