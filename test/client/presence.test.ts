import { tokenOf } from '@daybook/broker/front-end/testing';
import { Client, type Presence, type PresenceChange } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { createTopic, shapes } from './shapes.ts';
import { namespace, topics, twoBrokers } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const reading = (filter?: string) => [{ topic: 'room', actions: ['consume'], filter }];
const listOf = ({ members }: Presence) => Object.fromEntries(members);

function record(presence: Presence): PresenceChange[] {
  const changes: PresenceChange[] = [];
  void (async () => {
    for await (const change of presence.changes()) changes.push(change);
  })();
  return changes;
}

for (const shape of shapes)
  t.test(`users and tabs on two brokers, on a ${shape} topic → a snapshot, then changes`, async (t) => {
    const { far, admin, clientOf } = await securedBrokers(t);
    await createTopic(admin, 'room', shape);
    const join = async (user: string, state?: unknown, more = {}) => clientOf(await userToken(user, reading()), more).presence('room', { state });
    const onFar = { url: `http://${far.base}` };
    const ann = await join('ann', { mood: 'ü"\n' });
    const changes = record(ann);
    const bob = await join('bob', 1, onFar);
    await until(() => bob.count === 2);
    t.same([bob.user, bob.count, listOf(bob)], ['bob', 2, { ann: { mood: 'ü"\n' }, bob: 1 }]);
    await until(() => ann.count === 2);
    const tab = await join('bob');
    t.same(await admin.get(`${topics}/room/presence?after=ann`), { count: 2, members: [{ user: 'bob', state: 1, tabsCount: 2 }] });
    await Promise.all([tab.set(2), tab.set(3), tab.set(4)]);
    t.equal(tab.members.get('bob'), 4);
    await until(() => bob.members.get('bob') === 4 && ann.members.get('bob') === 4);
    await bob.close();
    await tab.close();
    await until(() => ann.count === 1, 'a closed tab leaves at once', 5000);
    t.same(
      changes.flatMap(({ joined }) => joined),
      ['ann', 'bob'],
    );
    t.same(changes.at(-1), { joined: [], left: ['bob'], changed: [], count: 1 });
  });

for (const isWatcherKilled of [false, true])
  t.test(`the broker of the members${isWatcherKilled ? ' and the watcher' : ''} is killed → the watcher sees no change`, async (t) => {
    const { near, far, clientOf } = await securedBrokers(t);
    const join = async (user: string, state: unknown, brokers: { base: string }[]) => {
      let isFirst = true;
      const urls = brokers.map(({ base }) => `ws://${base}`);
      // Each begins on its first broker, and then uses the last.
      class Steered extends WebSocket {
        constructor(url: string, protocols: string[]) {
          super(url.replace(/^ws:\/\/[^/]+/, urls.at(isFirst ? 0 : -1) as string), protocols);
          isFirst = false;
        }
      }
      return clientOf(await userToken(user, reading()), { WebSocket: Steered }).presence('room', { state });
    };
    const members = await Promise.all(Array.from({ length: 12 }, (_, index) => join(`user-${index}`, index, [far, near])));
    const watcher = await join('watcher', 0, isWatcherKilled ? [far, near] : [near]);
    await until(() => watcher.count === 13);
    const changes = record(watcher);
    await far.kill();
    // Each is back once it has the answer.
    await Promise.all([watcher.set(0), ...members.map((member, index) => member.set(index))]);
    await members[0]?.close();
    await until(() => watcher.count === 12, 'a member that has returned leaves at once', 5000);
    t.same(changes.slice(1), [{ joined: [], left: ['user-0'], changed: [], count: 12 }]);
  });

t.test('a 101st user pushes another out of the list → that one is unlisted, and has not left', async (t) => {
  const { admin, clientOf } = await securedBrokers(t);
  await createTopic(admin, 'room', 'plain');
  const join = async (user: string) => clientOf(await userToken(user, reading())).presence('room');
  const watcher = await join('b');
  const changes = record(watcher);
  await Promise.all(Array.from({ length: 99 }, (_, at) => join(`c${100 + at}`)));
  await until(() => watcher.count === 100);
  const first = await join('a');
  await until(() => changes.at(-1)?.count === 101);
  t.same(changes.at(-1), { joined: ['a'], left: [], changed: [], count: 101, unlisted: ['c198'] });
  await first.close();
  await until(() => changes.at(-1)?.count === 100);
  t.same(changes.at(-1), { joined: ['c198'], left: ['a'], changed: [], count: 100 });
});

t.test("the topic's owner is killed → no change", async (t) => {
  const { near, far, admin, root, clientOf } = await securedBrokers(t);
  await root.producer('room').send('on the far broker');
  const ann = await clientOf(await userToken('ann', reading())).presence('room');
  const watcher = await root.presence('room');
  const changes = record(watcher);
  await far.kill();
  await until(() => admin.get(`${topics}/room/stats`).catch(() => false));
  await ann.set('still here');
  await until(() => changes.length === 2);
  t.same([changes[1], near.errors], [{ joined: [], left: [], changed: ['ann'], count: 2 }, []]);
});

t.test('a filter in the permission, or a private namespace → the member sees only itself', async (t) => {
  const { admin, root, clientOf } = await securedBrokers(t);
  const service = await root.presence('room');
  const join = async (user: string) => clientOf(await userToken(user, reading('key = $role'))).presence('room', { state: user });
  const ann = await join('ann');
  const bob = await join('bob');
  await admin.post(`${namespace}/permissions/reader`, ['consume']);
  await admin.post(`${namespace}/subscriptionAuthMode`, 'Private');
  const reader = await clientOf(await tokenOf('reader')).presence('room');
  await bob.set('new');
  await until(() => service.count === 4 && service.members.get('bob') === 'new');
  await ann.set('ann');
  t.same(
    [ann, bob, reader].map((one) => [one.count, listOf(one)]),
    [
      [1, { ann: 'ann' }],
      [1, { bob: 'new' }],
      [1, { reader: null }],
    ],
  );
});

t.test('a new connection has the token of another user → `user` is right as soon as it is connected', async (t) => {
  const { clientOf } = await securedBrokers(t);
  const sockets: WebSocket[] = [];
  class Kept extends WebSocket {
    constructor(url: string, protocols: string[]) {
      super(url, protocols);
      sockets.push(this);
    }
  }
  let user = 'ann';
  const presence = await clientOf('', { token: () => userToken(user, reading()), WebSocket: Kept }).presence('room');
  const seen: string[] = [];
  presence.on('state', (state) => state === 'connected' && seen.push(presence.user));
  user = 'bob';
  for (const socket of sockets) socket.terminate();
  await until(() => seen.length > 0);
  t.same(seen, ['bob']);
});

t.test('no right to read the topic → refused, as is the list for a user', async (t) => {
  const { clientOf, root } = await securedBrokers(t);
  const client = clientOf(await userToken('ann', [...reading(), { topic: 'out', actions: ['produce'] }]));
  const attempts = [client.presence('out'), client.presence('other'), client.admin.get(`${topics}/room/presence`), root.presence('no/such/topic')];
  t.same(await Promise.all(attempts.map(statusOf)), [403, 403, 403, 404]);
});

t.test('without authentication → each handle is a member, and nothing is written to the metadata', async (t) => {
  const { first, second, client } = await twoBrokers(t);
  const puts = [first, second].map(({ store }) => t.capture(store, 'put', store.put));
  const other = new Client(`http://${second.base}`);
  t.teardown(() => other.close());
  const one = await client.presence('room');
  const two = await other.presence('room');
  await until(() => one.count === 2 && two.count === 2);
  t.match(one.user, /^anonymous-/);
  t.throws(() => client.presence('room', { state: 'ü'.repeat(512) }), { code: 'BAD_ARGUMENT' });
  await other.close();
  await until(() => one.count === 1, 'closing a client leaves', 5000);
  t.same(
    puts.flatMap((calls) => calls()),
    [],
  );
});
