import { decodeMessageIdText, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../front-ends/shared/testing/tokens.ts';

const base64 = (text: string) => Buffer.from(text).toString('base64');

t.test('dead letters: their topic is served by another broker → they get there over it, each once', async (t) => {
  const near = await frontEndUnderTest(t, { config: withTokens });
  const far = await frontEndUnderTest(t, { config: withTokens, cluster: near.cluster });
  const headers = await as('root');
  // In another bundle than the first topic.
  let dead = 'dead0';
  for (let number = 1; near.broker.topics.bundleOf(parseTopicName(dead)) === near.broker.topics.bundleOf(parseTopicName('t')); number++)
    dead = `dead${number}`;
  await near.broker.topics.create(parseTopicName('t'), new Map());
  await far.broker.topics.create(parseTopicName(dead), new Map());
  const query = `subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0&deadLetterTopic=${dead}`;
  const consumer = await TestClient.open(near.base, `consumer/persistent/public/default/t/s?${query}`, headers);
  const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t', headers);
  const letters = await TestClient.open(far.base, `reader/persistent/public/default/${dead}?messageId=earliest`, headers);
  for (const text of ['a', 'b']) {
    producer.send({ payload: base64(text), key: 'k', properties: { p: 'ü' }, eventTime: '2026-01-31T12:00:00Z' });
    for (let count = 0; count < 2; count++) {
      const [message] = await consumer.take(1);
      t.match(message, { payload: base64(text), redeliveryCount: count });
      consumer.send({ type: 'negativeAcknowledge', messageId: message!.messageId });
    }
    t.match(await letters.take(1), [
      { payload: base64(text), key: 'k', eventTime: '2026-01-31T12:00:00Z', properties: { p: 'ü', REAL_TOPIC: 'persistent://public/default/t' } },
    ]);
  }
  // The next life of the subscription reads there what was moved before.
  await near.broker.topics.unload(parseTopicName('t'), { role: undefined, address: '' });
  producer.send({ payload: base64('c') });
  for (let count = 0; count < 2; count++) {
    const [message] = await consumer.take(1);
    t.match(message, { payload: base64('c'), redeliveryCount: count });
    consumer.send({ type: 'negativeAcknowledge', messageId: message!.messageId });
  }
  t.match(await letters.take(1), [{ payload: base64('c') }]);
  producer.send(['d', 'e', 'f'].map((text) => ({ payload: base64(text) })));
  const batch = await consumer.take(3);
  consumer.send({ messageId: batch[1]!.messageId });
  consumer.send({ type: 'negativeAcknowledge', messageId: batch[0]!.messageId });
  consumer.send({ type: 'negativeAcknowledge', messageId: (await consumer.take(1))[0]!.messageId });
  t.match(await letters.take(1), [{ payload: base64('d') }], 'only the failed message of a batch');
  const { json } = await rest(far.base, 'GET', `/admin/v2/persistent/public/default/${dead}/stats`, undefined, { headers });
  t.match(json, { msgInCounter: 4 });
  const sender = { topicName: 'persistent://public/default/t', subscription: 's' };
  const { messageId } = batch[0]!;
  const { ledgerId, entryId } = decodeMessageIdText(String(messageId));
  const wanted = [`${ledgerId}:${entryId}:0`, `${ledgerId}:${entryId + 1n}`];
  const find = (topic, sender) => near.broker.cluster.at({ name: parseTopicName(topic) }).call('topic', 'findLetters', { sender, wanted });
  t.same(await find(dead, sender), [`${ledgerId}:${entryId}:0`], 'what was moved is found');
  t.same(await find(dead, { ...sender, subscription: 'other' }), []);
  t.same(await find('none', sender), []);
  await find(dead, { ...sender, epoch: 2 });
  await t.rejects(far.broker.topics.letterbox.send(parseTopicName(dead), { ...sender, epoch: 1 }, []), /newer owner/);
  t.same([...near.errors, ...far.errors], []);
});
