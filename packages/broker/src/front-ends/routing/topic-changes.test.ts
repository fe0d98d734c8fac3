// Level: integration

import { decodeMessageIdText, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

const namespace = 'persistent/public/default';
const topic = `${namespace}/t`;
const scalable = 'scalable/public/default/t';
const texts = async (client, count) => (await client.take(count)).map(({ payload }) => atob(payload));

/** Clients connect to the owner of the first partitions or, if `isRemote`, to another broker. */
async function cluster(t, isRemote, { isScalable = false } = {}) {
  const owner = await frontEndUnderTest(t);
  const admin = async (method, path, body) => {
    const { status, text, json } = await rest(owner.base, method, `/admin/v2/${path}`, JSON.stringify(body));
    if (status >= 300) throw new Error(`${method} ${path}: ${text}`);
    return json;
  };
  await (isScalable ? admin('PUT', `${scalable}?numInitialSegments=1`) : admin('PUT', `${topic}/partitions`, 2));
  for (const index of isScalable ? [0] : [0, 1]) await owner.broker.topics.load(parseTopicName(`t-partition-${index}`), { create: true });
  const other = await frontEndUnderTest(t, { cluster: owner.cluster });
  const [near, far] = isRemote ? [other, owner] : [owner, other];
  const open = (path, broker = near) => TestClient.open(broker.base, path);
  const publish = async (name, text) => {
    const producer = await open(`producer/${name}`);
    producer.send({ payload: btoa(text) });
    return (await producer.take(1))[0].messageId;
  };
  return { admin, open, publish, far, stats: (name) => admin('GET', `${name}/stats`) };
}

for (const isRemote of [false, true]) {
  const where = isRemote ? 'remote' : 'local';

  t.test(`${where}: a producer waits for partition 0 → it holds no other, and later gets the added ones too`, async (t) => {
    const { admin, open, far, stats } = await cluster(t, isRemote);
    const leader = await open(`producer/${topic}-partition-0?accessMode=Exclusive`, far);
    const standby = await open(`producer/${topic}?accessMode=WaitForExclusive`);
    standby.send({ payload: '' });
    await admin('POST', `${topic}/partitions`, 4);
    const others = await Promise.all([1, 3].map((index) => open(`producer/${topic}-partition-${index}?accessMode=Exclusive`, far)));
    for (const { socket } of [leader, ...others]) socket.close();
    t.match(await standby.take(1), [{ result: 'ok' }]);
    t.match((await stats(`${topic}-partition-3`)).publishers, [{ accessMode: 'WaitForExclusive' }]);
  });

  t.test(`${where}: a topic of one partition grows while a producer waits → its queued messages use the new count`, async (t) => {
    const { admin, open } = await cluster(t, isRemote);
    const name = `${namespace}/single`;
    await admin('PUT', `${name}/partitions`, 1);
    const leader = await open(`producer/${name}?accessMode=Exclusive&topicEpochs=new`);
    const standby = await open(`producer/${name}?accessMode=WaitForExclusive`);
    standby.send({ payload: '', key: 'a' });
    await admin('POST', `${name}/partitions`, 2);
    await leader.take(2);
    leader.socket.close();
    t.equal(decodeMessageIdText((await standby.take(1))[0].messageId).partition, 1);
  });

  t.test(`${where}: a seek names a deleted topic → refused, and the remaining topic keeps its backlog`, async (t) => {
    const { admin, open, publish, stats } = await cluster(t, isRemote);
    const consumer = await open('../v3/consumer/s?topics=a,b');
    await publish(`${namespace}/a`, 'a');
    const messageId = await publish(`${namespace}/b`, 'b');
    await consumer.take(2);
    await admin('DELETE', `${namespace}/b?force=true`);
    // The response follows the owner's report of the deletion.
    consumer.send({ type: 'isEndOfTopic' });
    await consumer.take(1);
    consumer.send({ type: 'seek', messageId, topic: 'b' });
    t.match(await consumer.end(), { code: 4008 });
    t.equal((await stats(`${namespace}/a`)).subscriptions.s.msgBacklog, 1);
  });

  t.test(`${where}: a seek names a listed topic that has delivered nothing → it moves that topic`, async (t) => {
    const { open, publish } = await cluster(t, isRemote);
    await open(`consumer/${namespace}/b/keep`);
    const messageId = await publish(`${namespace}/b`, 'b');
    const consumer = await open('../v3/consumer/s?topics=a,b');
    consumer.send({ type: 'seek', messageId, topic: 'persistent://public/default/b' });
    t.ok((await consumer.take(2)).some(({ payload }) => payload === btoa('b')));
  });

  t.test(`${where}: the subscription is deleted on one listed topic → the consumer stays on the other`, async (t) => {
    const { admin, open, publish } = await cluster(t, isRemote);
    const consumer = await open('../v3/consumer/s?topics=a,b');
    await admin('DELETE', `${namespace}/a/subscription/s?force=true`);
    await publish(`${namespace}/b`, 'b');
    t.same(await texts(consumer, 1), ['b']);
  });

  t.test(`${where}: another consumer is on one partition → unsubscribing drops nothing`, async (t) => {
    const { open, publish, stats } = await cluster(t, isRemote);
    const consumer = await open(`consumer/${topic}/s?subscriptionType=Shared`);
    await open(`consumer/${topic}-partition-1/s?subscriptionType=Shared`);
    await publish(`${topic}-partition-0`, 'a');
    consumer.send({ type: 'unsubscribe' });
    t.match(await consumer.end(), { code: 4008, reason: /active connected consumers/ });
    t.equal((await stats(`${topic}-partition-0`)).subscriptions.s?.msgBacklog, 1);
  });

  t.test(`${where}: a consumer unsubscribes and closes at once → the subscription is deleted`, async (t) => {
    const { open, stats } = await cluster(t, isRemote);
    const consumer = await open(`consumer/${topic}/s`);
    consumer.send({ type: 'unsubscribe' });
    consumer.socket.close();
    const subscriptions = () => Promise.all([0, 1].map(async (index) => (await stats(`${topic}-partition-${index}`)).subscriptions));
    await until(async () => (await subscriptions()).every(({ s }) => !s?.consumers.length));
    t.same(await subscriptions(), [{}, {}]);
  });

  t.test(`${where}: the subscription is deleted on one partition → the consumer is closed`, async (t) => {
    const { admin, open } = await cluster(t, isRemote);
    const consumer = await open(`consumer/${topic}/s`);
    await admin('DELETE', `${topic}-partition-0/subscription/s?force=true`);
    t.match(await consumer.end(), { code: 4405 });
  });

  t.test(`${where}: a reader resumes at "latest" and an id in a sealed segment → it gets all later messages`, async (t) => {
    const { admin, open, publish } = await cluster(t, isRemote, { isScalable: true });
    await open(`consumer/${topic}/keep`);
    const messageId = await publish(topic, 'a');
    await publish(topic, 'b');
    await admin('POST', `${scalable}/split/0`);
    await publish(topic, 'c');
    t.same(await texts(await open(`reader/${topic}?messageId=latest,${encodeURIComponent(messageId)}`), 2), ['b', 'c']);
  });

  t.test(`${where}: a non-durable consumer holds a message of a sealed segment → it can have it redelivered`, async (t) => {
    const { admin, open, publish } = await cluster(t, isRemote, { isScalable: true });
    await open(`consumer/${topic}/keep`);
    const consumer = await open(`consumer/${topic}/s?subscriptionMode=NonDurable`);
    const messageId = await publish(topic, 'a');
    await admin('POST', `${scalable}/split/0`);
    await publish(topic, 'b');
    t.same(await texts(consumer, 2), ['a', 'b']);
    consumer.send({ type: 'negativeAcknowledge', messageId, delayMs: 0 });
    t.same(await texts(consumer, 1), ['a']);
  });
}
