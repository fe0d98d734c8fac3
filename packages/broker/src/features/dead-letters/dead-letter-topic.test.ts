import { setTimeout as sleep } from 'node:timers/promises';
import { decodeMessage, MessageEncoder, parseTopicName } from '@daybook/proto';
import t, { type Test } from 'tap';
import { origin } from '../../common/contract/backups.ts';
import { RawClient } from '../../front-ends/binary/testing/raw-client.ts';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../front-ends/shared/testing/tokens.ts';

const topics = 'persistent/public/default';
const entryOf = (bytes = 1) => new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: Date.now(), payload: Buffer.alloc(bytes) });

async function started(t: Test) {
  const { base, broker, frontEnd } = await frontEndUnderTest(t, { config: withTokens, binary: { port: 0 } });
  const admin = async (method: string, path: string, body?: unknown) => {
    const answer = await rest(base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers: await as('root') });
    if (answer.status >= 300) throw new Error(`${path}: ${answer.text}`);
    return answer.json;
  };
  await admin('POST', 'namespaces/public/default/messageTTL', 3600);
  await admin('POST', 'namespaces/public/default/permissions/writer', ['produce']);
  await admin('POST', 'namespaces/public/default/permissions/worker', ['produce', 'consume']);
  const load = (name: string) => broker.topics.load(parseTopicName(name), { create: true });
  return {
    base,
    admin,
    load,
    async publish(role: string, topic: string, producerName?: string) {
      const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl as string);
      await client.connect({ authMethodName: 'token', authData: Buffer.from((await as(role)).authorization.slice('Bearer '.length)) });
      await client.ask('PRODUCER', { topic, producerId: 1n, requestId: 1n, producerName });
      t.equal((await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf())).type, 'SEND_RECEIPT');
      await client.ask('CLOSE_PRODUCER', { producerId: 1n, requestId: 2n });
      client.socket.destroy();
    },
    deadLetter: (target: string, topic = 'source', subscription = 's', bytes = 1) =>
      broker.topics.letterbox.send(parseTopicName(target), { topicName: parseTopicName(topic).full, subscription }, [
        { position: origin, message: decodeMessage(entryOf(bytes)) },
      ]),
    /** The same before and after an unload. */
    async expectState(name: string, expected: { pending: number; expires: boolean }) {
      for (const when of ['loaded', 'reloaded']) {
        const topic = await load(name);
        await topic.policiesApplied();
        t.same({ pending: topic.deadLetters.pendingCount, expires: topic.deletionRules.ttlMs !== undefined }, expected, `${name}, ${when}`);
        await admin('PUT', `${topics}/${name}/unload`);
      }
    },
  };
}

t.test("a producer named …-DLQ → keeps its letters in an empty topic that it may consume, and never lifts the namespace's TTL", async (t) => {
  const { publish, expectState } = await started(t);
  await publish('worker', 'failed', 'p-DLQ');
  await expectState('failed', { pending: 1, expires: true });
  await publish('writer', 'orders', 'p-DLQ');
  await expectState('orders', { pending: 0, expires: true });
  await publish('worker', 'busy');
  await publish('worker', 'busy', 'p-DLQ');
  await expectState('busy', { pending: 0, expires: true });
  await publish('writer', 'orders-s-DLQ');
  await expectState('orders-s-DLQ', { pending: 1, expires: false });
});

t.test("a consumer names its own dead-letter topic → exempt from the namespace's TTL only while it has nothing else", async (t) => {
  const { admin, publish, deadLetter, expectState } = await started(t);
  await deadLetter('failed');
  await deadLetter('failed');
  await expectState('failed', { pending: 2, expires: false });
  await publish('writer', 'failed');
  await expectState('failed', { pending: 3, expires: true });
  await publish('writer', 'busy');
  await deadLetter('busy');
  await expectState('busy', { pending: 2, expires: true });
  await publish('writer', 'retained');
  await admin('POST', `${topics}/retained/retention`, { retentionTimeInMinutes: 60, retentionSizeInMB: 10 });
  await deadLetter('retained');
  await expectState('retained', { pending: 0, expires: true });
});

t.test('two subscriptions have the same default dead-letter topic → neither writes into the letters of the other', async (t) => {
  const { base, admin, deadLetter } = await started(t);
  const subscribe = async (role: string, path: string) =>
    (await TestClient.open(base, `consumer/${topics}/${path}?subscriptionType=Shared&maxRedeliverCount=1`, await as(role))).socket.terminate();
  await admin('PUT', `${topics}/orders`);
  await admin('PUT', `${topics}/orders-eu`);
  await admin('PUT', `${topics}/orders-us-west/partitions`, 2);
  await admin('POST', `${topics}/orders/permissions/guest`, ['consume']);
  await admin('POST', `${topics}/orders-eu/permissions/europe`, ['consume']);
  for (const subscription of ['eu-billing', 'us-west-billing']) await t.rejects(subscribe('guest', `orders/${subscription}`), { status: 403 });
  for (const subscription of ['asia-billing', '-a--b-']) await subscribe('guest', `orders/${subscription}`);
  await subscribe('europe', 'orders-eu/billing');
  await subscribe('worker', 'orders/eu-billing');
  await deadLetter('orders-eu-billing-DLQ', 'orders', 'eu-billing');
  await t.rejects(deadLetter('orders-eu-billing-DLQ', 'orders-eu', 'billing'), { code: 'TOPIC_DEAD_LETTERS_TAKEN' });
  await deadLetter('orders-eu-billing-DLQ', 'orders', 'eu-billing');
});

t.test('a redrive meets a letter that the topic refuses → skips only that one, and repeats none', async (t) => {
  const { admin, load, deadLetter } = await started(t);
  await admin('PUT', `${topics}/source/subscription/s`);
  await admin('POST', `${topics}/source/maxMessageSize`, 10);
  for (const bytes of [1, 11, 1]) await deadLetter('source-s-DLQ', 'source', 's', bytes);
  await admin('POST', `${topics}/source-s-DLQ/redrive`);
  const { deadLetters } = await load('source-s-DLQ');
  for (let tries = 0; tries < 1000 && deadLetters.status.status === 'RUNNING'; tries++) await sleep(10);
  t.match(deadLetters.status, { status: 'SUCCESS', moved: 2, skipped: 1, pending: 1, lastError: /limit of 10 bytes/ });
  t.equal((await load('source')).stats().msgInCounter, 2);
});
