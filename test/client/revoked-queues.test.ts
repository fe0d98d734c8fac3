import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { securedBrokers, userToken } from './users.ts';

const { root, admin, near, far, clientOf } = await securedBrokers(t);
const permissions = [{ topic: 'room-*', actions: ['produce', 'consume'], subscriptions: ['{role}'] }];
const revoke = (user) => admin.put(`tenants/public/revokedUsers/${user}`);
const statsOf = (topic) => admin.get(`persistent/public/default/${topic}/stats`);
const texts = Array.from({ length: 500 }, (_, index) => `${index}`);

const senders = {
  async socket(token, topic) {
    const producer = await clientOf(token).producer(topic, { isBatching: false });
    await Promise.allSettled(texts.map((text) => producer.send(text)));
  },
  async request(token, topic) {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const body = JSON.stringify({ messages: texts.map((payload) => ({ payload })) });
    await fetch(`http://${near.base}/topics/persistent/public/default/${topic}`, { method: 'POST', headers, body });
  },
};

for (const [user, send] of Object.entries(senders)) {
  t.test(`a user is revoked while the messages of its ${user} wait for its rate limit → no more are stored`, async (t) => {
    const topic = `room-${user}`;
    await root.producer(topic).ready();
    const sending = send(await userToken(user, permissions, { messagesPerSecond: 20 }), topic);
    await until(async () => (await statsOf(topic)).msgInCounter > 25, 'the limit applies');
    await revoke(user);
    await sending;
    await until(async () => (await statsOf(topic)).publishers.length === 1, "the owner has closed the user's producer");
    t.ok((await statsOf(topic)).msgInCounter < 200);
  });
}

t.test('a user is revoked while its read marks wait for their turn → only those that have begun are made', async (t) => {
  await root.producer('room-marks').sendAll(texts.slice(0, 100));
  const inbox = await clientOf(await userToken('marks', permissions)).inbox('room-marks', { last: 100 });
  const messages = [];
  while (messages.length < 100) messages.push(await inbox.receive());
  const { promise: opened, resolve: open } = Promise.withResolvers();
  const { topicReads } = far.broker.accounts;
  const run = topicReads.run.bind(topicReads);
  let waitingCount = 0;
  topicReads.run = (...args) => {
    waitingCount++;
    return opened.then(() => run(...args));
  };
  const marking = Promise.allSettled(messages.map((message) => inbox.markRead(message)));
  await until(() => waitingCount > 0, 'the first marks wait');
  await revoke('marks');
  await marking;
  open();
  await sleep(500);
  t.ok((await statsOf('room-marks')).subscriptions.marks.backlogMessages > 50);
});
