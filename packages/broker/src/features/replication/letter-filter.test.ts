// Level: integration

import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TestClient } from '../../front-ends/shared/testing/index.ts';
import { type TestMessage, testClusters } from './testing/test-clusters.ts';

const { a, b, c } = await testClusters(t, ['a', 'b', 'c']);
await a.replicateTo('b', 'c');
for (const [topic, clusters] of Object.entries({ local: ['a'], pair: ['a', 'b'] })) {
  await a.topic(topic);
  await a.admin('POST', `persistent/geo/shop/${topic}/replication`, clusters);
}
const from = (topic: string) => [{ key: 'REAL_TOPIC', value: `persistent://${topic}` }];

async function remoteTexts(topic: string): Promise<string[][]> {
  for (const remote of ['b', 'c']) await a.reaches(topic, remote);
  return [await b.texts(topic), await c.texts(topic)];
}

async function deadLetter(topic: string, ...messages: TestMessage[]): Promise<void> {
  const query = 'subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=1';
  const consumer = await TestClient.open(a.server.base, `consumer/persistent/geo/shop/${topic}/s?${query}`);
  consumer.socket.on('message', (frame) => consumer.send({ type: 'negativeAcknowledge', messageId: JSON.parse(String(frame)).messageId }));
  await a.publish(topic, ...messages);
  const { subscriptions } = await a.topic(topic);
  await until(() => subscriptions.get('s').cursor.backlog === 0, 'the dead letters are stored');
  consumer.socket.terminate();
}

t.test("the broker's dead letters reach the clusters that their originals could, also after a redrive", async (t) => {
  await deadLetter('pair', 'all', { payload: 'only c', replicateTo: ['c'] }, { payload: 'marked', replicateTo: ['__local__'] });
  t.same(await remoteTexts('pair-s-DLQ'), [['all'], []]);
  await deadLetter('local', 'secret');
  t.same(await remoteTexts('local-s-DLQ'), [[], []]);
  await a.admin('DELETE', 'persistent/geo/shop/local/replication');
  await (await a.topic('local-s-DLQ')).deadLetters.redrive({ mayLeaveTenant: false });
  await until(async () => (await a.texts('local')).length === 2, 'the redrive');
  t.same(await remoteTexts('local'), [[], []]);
});

t.test("a client's retry letters, and their dead letters, follow the original topic's list", async (t) => {
  const letters = ['geo/shop/pair', 'geo/shop/everywhere', 'public/default/unreplicated', 'unknown/here/foreign'];
  await deadLetter('mixed-RETRY', ...letters.map((topic) => ({ payload: topic.split('/')[2], properties: from(topic) })));
  for (const topic of ['mixed-RETRY', 'mixed-RETRY-s-DLQ'])
    t.same(
      (await remoteTexts(topic)).map((texts) => texts.sort().join()),
      ['everywhere,foreign,pair', 'everywhere,foreign'],
    );
});
