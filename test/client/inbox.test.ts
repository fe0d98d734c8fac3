import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const ofShared = (topic) => [{ topic, actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' }];
const unreadIn = (inbox, messages) => textsOf(messages.filter((message) => !inbox.isRead(message))).sort();

const { root, admin, clientOf, far } = await securedBrokers(t);
const onFar = { url: `http://${far.base}` };

const shapes = {
  plain: async () => () => admin.put(`${topics}/plain/unload`),
  partitioned: async () => {
    await admin.put(`${topics}/partitioned/partitions`, 2);
    return () => admin.post(`${topics}/partitioned/partitions`, 5);
  },
  scalable: async () => {
    await root.producer('topic://public/default/scalable').ready();
    return () => admin.post('scalable/public/default/scalable/split/0');
  },
};

for (const [topic, create] of Object.entries(shapes)) {
  t.test(`one ${topic} topic for all users, and devices on two brokers`, async (t) => {
    const change = await create();
    const producer = root.producer(topic);
    const notify = (texts) => Promise.all(texts.flatMap((text) => ['ann', 'bob'].map((key) => producer.send(text, { key, properties: { text } }))));
    await notify(['a', 'b', 'c']);
    const [ann, bob] = await Promise.all(['ann', 'bob'].map((user) => userToken(user, ofShared(topic))));
    const [phone, laptop, ofBob] = await Promise.all([clientOf(ann).inbox(topic), clientOf(ann, onFar).inbox(topic), clientOf(bob).inbox(topic)]);
    await change();
    await notify(['d', 'e']);
    const [messages, onLaptop, forBob] = await Promise.all([take(5, phone), take(5, laptop), take(5, ofBob)]);
    t.same(unreadIn(laptop, onLaptop), ['a', 'b', 'c', 'd', 'e']);
    const named = (text) => messages.find((message) => message.text === text);

    let changesCount = 0;
    laptop.onChange(() => changesCount++);
    await Promise.all([phone.markRead(named('b')), phone.markRead(named('e')), phone.markRead(forBob[0])]);
    t.same(unreadIn(phone, messages), ['a', 'c', 'd']);
    await until(() => changesCount > 0 && unreadIn(laptop, onLaptop).length === 3);
    t.same(await Promise.all([phone.unread(), laptop.unread(), ofBob.unread()]), [3, 3, 5]);

    const view = await clientOf(ann).inbox(topic, { filter: "properties.text IN ('a', 'b')" });
    t.equal(await view.unread(), 1);
    await view.markAllRead();
    await admin.put(`${topics}/${topic}/unload`);
    const page = clientOf(ann).inbox(topic);
    const rows: unknown[] = [];
    let paintedCount = 0;
    page.onChange(() => (paintedCount = rows.length));
    void (async () => {
      for await (const message of page) rows.push(message);
    })();
    await until(() => paintedCount === messages.length, 'a change after the stored notifications');
    await page.close();
    const tablet = clientOf(ann).inbox(topic);
    const first = await tablet.receive();
    t.ok(tablet.isRead(first), 'the marks precede the first message');
    t.same(unreadIn(tablet, [first, ...(await take(4, tablet))]), ['c', 'd'], 'a view marks only its own messages');

    await laptop.markAllRead();
    await until(() => unreadIn(phone, messages).length === 0);
    changesCount = 0;
    await notify(['f']);
    t.same(unreadIn(laptop, await take(1, laptop)), ['f']);
    t.ok(changesCount > 0, 'a new notification is a change');
    t.same(await Promise.all([phone.unread(), ofBob.unread()]), [1, 6]);
    t.equal((await take(12, root.consumer(topic, 'audit', { start: 'earliest' }))).length, 12, 'others see no marks');
  });
}

t.test('a topic per user; more unread messages than the cap', async (t) => {
  const ann = clientOf(await userToken('ann', [{ topic: 'inbox-{role}', actions: ['consume'], subscriptions: ['{role}'] }]));
  const inbox = await ann.inbox('inbox-ann', { last: 2 });
  t.equal(await inbox.unread(), 0);
  const producer = root.producer('inbox-ann');
  const ids = await Promise.all(numbers(1002).map((text) => producer.send(text)));
  t.equal(await inbox.unread(), 1000);
  t.notOk(inbox.isRead({ id: ids[0] }));
  await Promise.all(ids.slice(-3).map((id) => inbox.markRead({ id })));
  t.equal(await inbox.unread(), 999);
  await inbox.markAllRead();
  t.same([await inbox.unread(), inbox.isRead({ id: ids[0] })], [0, true]);
  t.equal(await statusOf(inbox.markRead({ id: 'nonsense!' })), 400);
  t.equal(await statusOf(ann.inbox('inbox-bob')), 403);
  const withoutRight = clientOf(await userToken('ann', [{ topic: 'inbox-ann', actions: ['consume'] }]));
  t.equal(await statusOf(withoutRight.inbox('inbox-ann')), 403, 'it needs its subscription');
  await t.rejects(withoutRight.inbox('inbox-ann').receive(), { status: 403 });
});

t.test("a confirmed mark survives its owner's crash", async (t) => {
  const { root, far, clientOf } = await securedBrokers(t);
  const producer = root.producer('inbox');
  await Promise.all(['a', 'b', 'c'].map((text) => producer.send(text, { key: 'ann' })));
  const inbox = await clientOf(await userToken('ann', ofShared('inbox'))).inbox('inbox');
  const messages = await take(3, inbox);
  await inbox.markRead(messages[1]);
  await far.kill();
  await inbox.markRead(messages[0]);
  t.same([await inbox.unread(), unreadIn(inbox, messages)], [1, ['c']]);
});

t.test('markAllRead spares a delayed notification behind more unread ones than the cap', async (t) => {
  const producer = root.producer('scheduled');
  const id = await producer.send('later', { key: 'ann', deliverAfterMs: 3_600_000 });
  const ids = await Promise.all(numbers(1100).map((text) => producer.send(text, { key: 'ann' })));
  const inbox = await clientOf(await userToken('ann', ofShared('scheduled'))).inbox('scheduled');
  await inbox.markAllRead();
  t.same([inbox.unreadCount, inbox.isRead({ id }), inbox.isRead({ id: ids[0] })], [0, false, true]);
});

t.test('the broker sends the count, whatever changes it', async (t) => {
  const producer = root.producer('pushed');
  const inbox = await clientOf(await userToken('ann', ofShared('pushed')), onFar).inbox('pushed');
  const subscription = `${topics}/pushed/subscription/ann`;
  let drawn = inbox.unreadCount;
  inbox.on('change', () => (drawn = inbox.unreadCount));
  const causes: [string, number, () => Promise<unknown>][] = [
    ['notifications that nobody receives', 3, () => Promise.all(['ann', 'bob', 'ann', 'ann'].map((key) => producer.send('a', { key })))],
    ['a delay that ends', 4, () => producer.send('b', { key: 'ann', deliverAfterMs: 100 })],
    ['a skip', 3, () => admin.post(`${subscription}/skip/1`)],
    ['a notification after a move', 4, () => admin.put(`${topics}/pushed/unload`).then(() => producer.send('c', { key: 'ann' }))],
    ['an expiry', 0, () => admin.post(`${subscription}/expireMessages/0`)],
    ['a transaction', 1, () => root.transaction((tx) => tx.send(producer, 'd', { key: 'ann' }))],
    ['a truncation', 0, () => admin.delete(`${topics}/pushed/truncate`)],
  ];
  for (const [cause, count, change] of causes) {
    await change();
    await until(() => drawn === count, cause);
    t.equal(await inbox.unread(), count, cause);
  }
  t.equal(inbox.state, 'connected');
});

t.test('a delay exceeds the TTL → the notification appears and counts when it is due', async (t) => {
  await admin.put(`${topics}/spared`);
  await admin.post(`${topics}/spared/messageTTL?messageTTL=2`);
  const inbox = await clientOf(await userToken('ann', ofShared('spared'))).inbox('spared');
  await root.producer('spared').send('spared', { key: 'ann', deliverAfterMs: 2100 });
  t.same([textsOf(await take(1, inbox)), await inbox.unread()], [['spared'], 1]);
});

t.test('delayed notifications behind more unread ones than the cap → each appears once when it is due', async (t) => {
  const producer = root.producer('buried');
  const deliverAt = new Date(Date.now() + 2500);
  await Promise.all(['first', 'second'].map((text) => producer.send(text, { key: 'ann', deliverAt })));
  const ids = await Promise.all(numbers(1500).map((text) => producer.send(text, { key: 'ann' })));
  const ann = clientOf(await userToken('ann', ofShared('buried')));
  const [inbox, moved] = await Promise.all([ann.inbox('buried', { last: 1 }), ann.inbox('buried', { last: 1 })]);
  await admin.put(`${topics}/buried/unload`);
  await inbox.markRead({ id: ids[1400] });
  for (const messages of await Promise.all([take(3, inbox), take(3, moved)])) t.same(textsOf(messages).sort(), ['1499', 'first', 'second']);
  t.ok(Date.now() >= Number(deliverAt));
  t.equal(await inbox.unread(), 1000);
});

t.test("more delayed notifications are due at once behind `last` than the user's sessions → all appear", async (t) => {
  const producer = root.producer('burst');
  const deliverAt = new Date(Date.now() + 1000);
  await Promise.all(numbers(30).map((text) => producer.send(text, { key: 'cy', deliverAt })));
  await producer.send('now', { key: 'cy' });
  const inbox = await clientOf(await userToken('cy', ofShared('burst'), { sessions: 4 })).inbox('burst', { last: 1 });
  t.same(textsOf(await take(31, inbox)).sort(), [...numbers(30), 'now'].sort());
});
