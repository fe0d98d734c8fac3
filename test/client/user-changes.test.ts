import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { securedBrokers, userToken } from './users.ts';

const { root, near, clientOf } = await securedBrokers(t);
const otherUser = { code: 'CLOSED', message: /another user/ };
const tokenOf = (user) =>
  userToken(user, [
    { topic: 'inbox-*', actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' },
    { topic: 'room-*', actions: ['produce', 'consume'] },
  ]);

/** A page of ann. `switchOffline` makes calls while it is offline, and gives it back its network as bob. */
async function pageOf(t, isTokenOffline) {
  const proxy = await TcpProxy.start(() => Number(near.base.split(':')[1]));
  t.teardown(() => proxy.close());
  let user = 'ann';
  const token = () => (isTokenOffline && proxy.cut !== 'none' ? Promise.reject(new Error('offline')) : tokenOf(user));
  const failures = [];
  const client = clientOf(token, { url: `http://127.0.0.1:${proxy.port}`, onConnection: ({ kind, of }) => kind === 'failed' && failures.push(of) });
  const switchOffline = async (name, call, whileOffline = () => {}) => {
    proxy.set('reset');
    await until(() => failures.length > 0, 'the page is offline');
    const outcome = call();
    outcome.catch(() => {});
    await until(() => failures.includes(name), 'the handle has tried to connect');
    user = 'bob';
    // A retry reuses its token, but a new handle asks for one.
    client.reader('inbox-spare');
    await whileOffline();
    proxy.set('none');
    return outcome;
  };
  return { client, switchOffline };
}

for (const topic of ['inbox-spare', 'room-reset', 'room-stream']) await root.producer(topic).ready();
for (const isTokenOffline of [false, true]) {
  const how = isTokenOffline ? 'without tokens' : 'with tokens';

  for (const method of ['markAllRead', 'markRead'])
    t.test(`the user changes while ${method} waits offline ${how} → it fails, and marks nothing`, async (t) => {
      const topic = `inbox-${method}-${isTokenOffline}`;
      for (const key of ['ann', 'bob']) await root.producer(topic).send('hello', { key });
      const { client, switchOffline } = await pageOf(t, isTokenOffline);
      const inbox = await client.inbox(topic);
      const message = await inbox.receive();
      await t.rejects(
        switchOffline(`inbox of ${topic}`, () => inbox[method](message)),
        otherUser,
      );
      t.same([(await inbox.receive()).key, await inbox.unread()], ['bob', 1]);
    });

  t.test(`the user changes while a new producer waits offline ${how} → its message is not stored`, async (t) => {
    const topic = `room-sends-${isTokenOffline}`;
    await root.producer(topic).send('first');
    const { client, switchOffline } = await pageOf(t, isTokenOffline);
    await client.reader(topic);
    await t.rejects(
      switchOffline(`producer of ${topic}`, () => client.producer(topic).send('of ann')),
      otherUser,
    );
    await client.producer(topic).send('of bob');
    t.same(
      (await root.history(topic)).messages.map(({ text }) => text),
      ['first', 'of bob'],
    );
  });

  t.test(`the user changes while history waits offline ${how} → it fails`, async (t) => {
    const { client, switchOffline } = await pageOf(t, isTokenOffline);
    await client.reader('inbox-spare');
    await t.rejects(
      switchOffline('history of inbox-spare', () => client.history('inbox-spare')),
      otherUser,
    );
  });

  t.test(`the user changes while a presence state waits offline ${how} → the next user has no state`, async (t) => {
    const topic = `room-presence-${isTokenOffline}`;
    const { client, switchOffline } = await pageOf(t, isTokenOffline);
    const presence = await client.presence(topic, { state: 'of ann' });
    const events = [];
    presence.on('reset', () => events.push(`reset with ${presence.count} members`));
    presence.on('state', (state) => state === 'reconnecting' && events.push(presence.error.code));
    await t.rejects(
      switchOffline(`presence of ${topic}`, () => presence.set('also of ann')),
      otherUser,
    );
    await presence.ready();
    t.same([presence.user, presence.members.get('bob'), events], ['bob', null, ['INTERRUPTED', 'reset with 0 members']]);
    await presence.set('of bob');
    await until(() => presence.members.get('bob') === 'of bob', 'the state of bob');
  });
}

t.test('the user changes offline → a table view drops its rows, and calls from a listener of reset belong to the next user', async (t) => {
  await root.producer('inbox-rows').send('1', { key: 'ann' });
  const { client, switchOffline } = await pageOf(t, false);
  const [table, reader, producer] = await Promise.all([client.tableView('inbox-rows'), client.reader('room-reset'), client.producer('room-reset')]);
  const presence = await client.presence('room-reset');
  const called = new Promise((resolve) => reader.on('reset', () => resolve(Promise.all([producer.send('of bob'), presence.set('of bob')]))));
  t.equal(table.size, 1);
  await switchOffline(
    'reader of room-reset',
    () => called,
    () => until(() => table.size === 0, 'the rows are dropped'),
  );
  t.equal((await reader.receive()).text, 'of bob');
  await until(() => presence.members.get('bob') === 'of bob', 'the state of bob');
});

t.test('the user changes while sendAll waits for its source → it fails, and stores nothing more', async (t) => {
  const { client, switchOffline } = await pageOf(t, false);
  const producer = await client.producer('room-stream');
  async function* source() {
    await switchOffline('producer of room-stream', async () => {});
    await producer.ready();
    yield 'of ann';
  }
  await t.rejects(producer.sendAll(source()), otherUser);
  t.same((await root.history('room-stream')).messages, []);
});

for (const [how, options, isImmediate] of [
  ['a function without a promise has another user', {}, true],
  ['another handle has got the token of another user', {}, false],
  ['a handle on another socket has got it', { isMultiplexed: false }, false],
]) {
  t.test(`${how} → an open producer sends nothing more as the former one`, async (t) => {
    const topic = `room-open-${how.length}`;
    await root.producer(topic).ready();
    await root.admin.post(`persistent/public/default/${topic}/stampSender`, true);
    const tokens = { ann: await tokenOf('ann'), bob: await tokenOf('bob') };
    let user = 'ann';
    const asked = [];
    const token = () => asked.push(user) && tokens[user];
    const client = clientOf(isImmediate ? token : async () => token(), options);
    const producer = await client.producer(topic);
    await producer.send('1');
    user = 'bob';
    if (!isImmediate) client.reader('inbox-spare');
    if (!isImmediate) await until(() => asked.includes('bob'), 'the function is asked');
    await producer.send('2');
    const { messages } = await root.history(topic);
    t.same(
      messages.map(({ properties }) => properties['daybook.sender']),
      ['ann', 'bob'],
    );
  });
}
