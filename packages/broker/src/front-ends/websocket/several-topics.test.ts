import { LedgerIds } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../shared/testing/front-end-under-test.ts';

const namespace = '/admin/v2/persistent/public/default';
const text = (frame: Record<string, unknown>) => Buffer.from(String(frame.payload), 'base64').toString();

async function publish(base: string, topic: string, words: string): Promise<void> {
  const producer = await TestClient.open(base, `producer/persistent/public/default/${topic}`);
  producer.send({ payload: Buffer.from(words).toString('base64') });
  await producer.take(1);
  producer.socket.terminate();
}

t.test('a list of topics → one socket for all, plain and partitioned, at two brokers; acknowledgements find their way', async (t) => {
  const cluster = new TestCluster();
  const a = await frontEndUnderTest(t, { cluster });
  const b = await frontEndUnderTest(t, { cluster });
  await rest(a.base, 'PUT', `${namespace}/p/partitions`, '3');
  const topics = ['x', 'public/default/y', 'persistent://public/default/p'].map(encodeURIComponent).join(',');
  const consumer = await TestClient.open(a.base, `../v3/consumer/s?topics=${topics}&subscriptionType=Shared&topicNames=true`);
  for (const topic of ['x', 'y', 'p']) await publish(b.base, topic, topic);
  const got = await consumer.take(3);
  t.same(got.map(text).sort(), ['p', 'x', 'y']);
  for (const frame of got) t.equal(frame.topic, `persistent://public/default/${text(frame)}`);
  for (const { messageId } of got) consumer.send({ messageId });
  await consumer.settled();
  const backlogOf = async (topic: string) => {
    const { json } = await rest(a.base, 'GET', `${namespace}/${topic}`);
    return (json as { subscriptions: { s: { msgBacklog: number } } }).subscriptions.s.msgBacklog;
  };
  for (const path of ['x/stats', 'y/stats', 'p/partitioned-stats']) {
    let backlog = await backlogOf(path);
    for (let tries = 0; tries < 100 && backlog > 0; tries++) backlog = await backlogOf(path);
    t.equal(backlog, 0, path);
  }
});

t.test('a pattern → what matches now, and what is made later', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (const topic of ['order-1', 'invoice-1']) await rest(base, 'PUT', `${namespace}/${topic}`);
  const pattern = encodeURIComponent('persistent://public/default/order-.*');
  const consumer = await TestClient.open(base, `../v3/consumer/s?topicsPattern=${pattern}`);
  for (const topic of ['invoice-1', 'order-1', 'order-2', 'my-order-3']) await publish(base, topic, topic);
  t.same((await consumer.take(2)).map(text).sort(), ['order-1', 'order-2']);
  await rest(base, 'DELETE', `${namespace}/order-1?force=true`);
  await rest(base, 'DELETE', `${namespace}/order-2?force=true`);
  await rest(base, 'PUT', `${namespace}/order-4/partitions`, '2');
  await publish(base, 'order-4', 'order-4');
  t.same((await consumer.take(1)).map(text), ['order-4']);
});

t.test('a pattern that starts at the latest message → a topic that is younger than the subscription from its start', async (t) => {
  const { base, broker, store } = await frontEndUnderTest(t);
  const backdate = async (topic: string, ageMs: number) => {
    const { storage } = await broker.topics.load(parseTopicName(topic), { create: false });
    await storage.log.setProperties((all) => all.set('#created', String(Date.now() - ageMs)));
  };
  const open = (pattern: string) =>
    TestClient.open(
      base,
      `../v3/consumer/s?subscriptionType=Shared&subscriptionInitialPosition=Latest&topicsPattern=persistent://public/default/${pattern}`,
    );
  for (const topic of ['order-1', 'old']) await publish(base, topic, 'too early');
  // Its broker's clock is ahead.
  await backdate('old', -120_000);
  // These bookies count their ledgers outside the metadata store.
  const newest = (await broker.topics.load(parseTopicName('old'), { create: false })).lastPosition.ledgerId;
  for (const ids = new LedgerIds(store); (await ids.nextMin()) <= newest;) await ids.next();
  (await open('order-.*')).socket.terminate();
  await rest(base, 'PUT', `${namespace}/order-3/partitions`, '2');
  await rest(base, 'PUT', '/admin/v2/scalable/public/default/order-4');
  for (const topic of ['order-2', 'order-3', 'order-4']) await publish(base, topic, topic);
  // Its broker's clock is behind.
  await backdate('order-2', 3_600_000);
  const consumer = await open('o.*');
  t.same((await consumer.take(3)).map(text).sort(), ['order-2', 'order-3', 'order-4']);
  await publish(base, 'old', 'new');
  t.same((await consumer.take(1)).map(text), ['new']);
});

t.test('a v3 path that cannot be taken → 400 with what is wrong', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (const [path, body] of [
    ['s', /Should set topics or topicsPattern/],
    ['s?topics=a&topicsPattern=b', /Topics must be null/],
    ['s?topics=a%2Fb', /Invalid query params/],
    ['s?topicsPattern=%28', /topicsPattern cannot be used/],
    // Would take longer than the world has existed.
    ['s?topicsPattern=%28%3F%3Da%29%28a%2B%29%2Bb', /topicsPattern cannot be used/],
  ] as const) {
    if (path.includes('2Bb')) await rest(base, 'PUT', `${namespace}/${'a'.repeat(60)}`);
    t.match(await TestClient.open(base, `../v3/consumer/${path}`).catch((error: unknown) => error), { status: 400, body }, path);
  }
});
