import { parseTopicName } from '@daybook/proto';
import { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import type { PresenceUpdate } from '../shared/presence-update.ts';
import { PresenceRooms } from './presence-rooms.ts';
import { keyOf, type PresenceSession, type Room } from './room.ts';

const topic = parseTopicName('room');

/** Keeps the list as a client does. */
class Tab implements PresenceSession {
  readonly members = new Map<string, unknown>();
  readonly seesOnlyItself = false;
  readonly payer = 'public';
  readonly user: string;
  isWritable = true;
  count = 0;
  framesCount = 0;
  /** How often its list or count has changed. */
  changesCount = 0;
  isCounting = false;
  key = '';
  room!: Room;

  constructor(user: string) {
    this.user = user;
  }

  send(frame: string): void {
    this.framesCount++;
    if (this.isCounting) return;
    const before = this.text;
    const { count = this.count, members, changed = members, left = [] } = JSON.parse(frame);
    if (members !== undefined) this.members.clear();
    for (const user of left) this.members.delete(user);
    for (const { user, state } of changed) this.members.set(user, state);
    this.count = count;
    if (this.members.size !== Math.min(count, 100)) throw new Error(`${frame} leads to ${this.text}`);
    if (this.text !== before) this.changesCount++;
  }

  get text(): string {
    return `${this.count}: ${Array.from(this.members, ([user, state]) => `${user}=${state}`)
      .sort()
      .join(' ')}`;
  }

  set(state: number): void {
    this.room.set(this.key, this, String(state));
  }

  leave(isForGood: boolean): void {
    if (this.key !== '') this.room.leave(this.key, this, isForGood);
    this.key = '';
  }

  replaced(): void {
    this.leave(false);
  }
}

function cluster(seed = 1) {
  const queue = new EventQueue({ seed });
  const clock = new SimClock(queue);
  const random = new SimRandom(seed);
  const brokers = new Map<string, PresenceRooms>();
  const network = { lossRate: 0, cutOff: new Set<string>(), unregistered: new Set<string>(), updates: [] as (PresenceUpdate & { to: string })[] };
  const travel = async (from: string, to: string): Promise<void> => {
    await clock.sleep(1 + (random.u32() % 20));
    if (network.cutOff.has(from) || network.cutOff.has(to) || random.u32() % 100 < 100 * network.lossRate) throw new Error('lost');
  };
  const call = async (to: string, _: string, update: PresenceUpdate) => {
    await travel(update.from, to);
    network.updates.push({ ...update, to });
    const receipt = brokers.get(to)?.received(JSON.parse(JSON.stringify(update)));
    await travel(to, update.from);
    return receipt;
  };
  const parts = {
    liveBrokers: async () => [...brokers.keys()].filter((id) => !network.unregistered.has(id)),
    directory: { namespace: async () => ({}) },
  };
  for (const brokerId of 'abc') brokers.set(brokerId, new PresenceRooms({ broker: { ...parts, brokerId }, clock, random, peers: { call } } as never));
  const joining = (brokerId: string, user: string, { id = 'tab', number = 0, state = 0, isCounting = false } = {}): Promise<Tab> =>
    (brokers.get(brokerId) as PresenceRooms).withRoom(topic, (room) => {
      const tab = Object.assign(new Tab(user), { room, key: keyOf({ user, id }), isCounting });
      room.join({ user, id, number, state: String(state), atMs: clock.wallMs() }, tab);
      room.audience.add(tab);
      return tab;
    });
  const pass = (ms: number) => queue.runFor(ms);
  const join = (...given: Parameters<typeof joining>) => queue.complete(joining(...given));
  return { queue, clock, random, brokers, network, joining, join, pass };
}

t.test('a connection breaks → its tab stays for 10 s, and a return to any broker changes nothing', async (t) => {
  const { join, pass } = cluster();
  const watcher = await join('a', 'w');
  const ann = await join('b', 'ann');
  t.equal(ann.text, '2: ann=0 w=0', 'the first snapshot has the members of other brokers');
  const bob = await join('b', 'bob');
  await pass(1);
  await join('b', 'ann', { id: 'other', state: 7 });
  await pass(200);
  const { changesCount } = watcher;
  ann.leave(false);
  bob.leave(false);
  await pass(9000);
  await join('c', 'ann', { number: 1 });
  await pass(500);
  t.same([watcher.text, watcher.changesCount], ['3: ann=7 bob=0 w=0', changesCount]);
  await pass(1000);
  t.same([watcher.text, watcher.changesCount], ['2: ann=7 w=0', changesCount + 1]);
  await t.rejects(join('a', 'ann', { number: 0 }), { status: 409 });
});

t.test('a live broker is cut off from the others → its members stay, and its changes arrive afterwards', async (t) => {
  const { join, pass, network } = cluster();
  const watcher = await join('a', 'w');
  await join('b', 'ann');
  const bob = await join('b', 'bob');
  await pass(60_000);
  network.cutOff.add('b');
  bob.leave(true);
  await pass(120_000);
  t.equal(watcher.text, '3: ann=0 bob=0 w=0');
  network.cutOff.clear();
  await pass(23_000);
  t.equal(watcher.text, '2: ann=0 w=0');
});

t.test('a broker has lost its registration → its members stay for 20 s, and are back when it returns', async (t) => {
  const { join, pass, network } = cluster();
  const watcher = await join('a', 'w');
  for (const user of ['ann', 'bob']) await join('b', user);
  await pass(60_000);
  const { changesCount } = watcher;
  network.cutOff.add('b');
  network.unregistered.add('b');
  await pass(17_000);
  await join('c', 'ann', { number: 1 });
  t.same([watcher.text, watcher.changesCount], ['3: ann=0 bob=0 w=0', changesCount]);
  await pass(3100);
  t.equal(watcher.text, '2: ann=0 w=0');
  network.cutOff.clear();
  network.unregistered.clear();
  await pass(3000);
  t.equal(watcher.text, '3: ann=0 bob=0 w=0');
});

t.test('a change crosses once to each broker that has the room, and idle brokers keep no timer', async (t) => {
  const { join, pass, network, queue } = cluster();
  const tabs = [await join('a', 'ann'), await join('b', 'bob'), await join('b', 'eve')];
  await pass(200);
  network.updates.length = 0;
  tabs[0]?.set(1);
  await pass(5000);
  t.same(
    network.updates.flatMap(({ to, rooms }) => rooms.flatMap((room) => room.tabs.map(({ user }) => `${user} to ${to}`))),
    ['ann to b'],
  );
  for (const tab of tabs) tab.leave(true);
  await pass(30_000);
  t.equal(queue.pendingCount, 0);
});

t.test('a crowd joins and watches → a bounded list, an exact count and a linear number of frames', async (t) => {
  const framesEach = async (count: number): Promise<number> => {
    const { queue, clock, joining, join, pass } = cluster();
    const watcher = await join('a', 'watcher');
    const crowd: Tab[] = [];
    const arrive = async (): Promise<void> => {
      for (let index = count; index > 0; index--) {
        crowd.push(await joining(index % 2 ? 'a' : 'b', String(10_000 + index), { isCounting: true }));
        if (index % 20 === 0) await clock.sleep(20);
      }
    };
    await queue.complete(arrive());
    await pass(60_000);
    t.same([watcher.count, [...watcher.members.keys()].sort()], [count + 1, Array.from({ length: 100 }, (_, at) => String(10_001 + at))]);
    for (const tab of crowd.slice(-30)) tab.leave(true);
    await pass(60_000);
    t.same([watcher.count, [...watcher.members.keys()].sort()], [count - 29, Array.from({ length: 100 }, (_, at) => String(10_031 + at))]);
    return crowd.reduce((sum, { framesCount }) => sum + framesCount, 0) / count;
  };
  const small = await framesEach(1000);
  const large = await framesEach(10_000);
  t.ok(large < 1.5 * small && large < 10, `${small} and ${large} frames for each member`);
});

t.test('a member changes all the time → watchers get a frame every 50 ms, a crowd less often, and the last state arrives', async (t) => {
  for (const [watchersCount, pauseMs] of [
    [2, 50],
    [400, 200],
  ] as const) {
    const { join, pass } = cluster();
    const watcher = await join('a', '0-watcher');
    const ann = await join('a', '0-ann');
    for (let index = 2; index < watchersCount; index++) await join('a', `user-${index}`, { isCounting: true });
    await pass(5000);
    const { framesCount } = watcher;
    for (let state = 1; state <= 1000; state++) {
      ann.set(state);
      if (state === 500) t.equal(ann.members.get('0-ann'), state, 'the member sees its own change at once');
      await pass(2);
      if (state === 1) t.equal(watcher.members.get('0-ann'), 1, 'the first change does not wait');
    }
    await pass(pauseMs + 1);
    t.same([watcher.framesCount - framesCount, watcher.members.get('0-ann')], [2000 / pauseMs + 1, 1000], `${watchersCount} watchers`);
  }
});

t.test('a watcher does not read → nothing waits for it, and it gets one snapshot later', async (t) => {
  const { join, pass } = cluster();
  const watcher = await join('a', 'w');
  const ann = await join('a', 'ann');
  await pass(100);
  const { framesCount } = watcher;
  watcher.isWritable = false;
  for (const state of [1, 2, 3]) await pass(100).then(() => ann.set(state));
  await pass(100);
  watcher.isWritable = true;
  watcher.room.audience.catchUp(watcher);
  t.same([watcher.text, watcher.framesCount], ['2: ann=3 w=0', framesCount + 1]);
});

t.test("a user's tabs are limited, and no other user's", async (t) => {
  const { join } = cluster();
  for (let id = 0; id < 200; id++) await join('a', 'ann', { id: String(id) });
  await t.rejects(join('a', 'ann'), { status: 429 });
  await join('a', 'bob');
});

t.test('random joins, moves and departures while updates get lost → all brokers end with the true list', async (t) => {
  for (let seed = 1; seed <= 40; seed++) {
    const { random, network, join, pass } = cluster(seed);
    const pick = (count: number) => random.u32() % count;
    const open = new Map<string, Tab>();
    /** Their brokers take them for alive until the pings fail. */
    const halfOpen: Tab[] = [];
    network.lossRate = seed % 2 ? 0.2 : 0;
    for (let number = 1; number < 80; number++) {
      const user = `user-${pick(3)}`;
      const id = `tab-${pick(2)}`;
      const step = pick(6);
      const tab = open.get(id + user);
      if (step < 2 && tab !== undefined) halfOpen.push(tab);
      if (step < 2) open.set(id + user, await join('abc'[pick(3)] as string, user, { id, number, state: number }));
      else if (step === 2) tab?.set(number);
      else if (open.delete(id + user)) tab?.leave(step > 3);
      await pass(pick(4) === 0 ? pick(5000) : pick(10));
    }
    network.lossRate = 0;
    for (const tab of halfOpen) tab.leave(false);
    await pass(35_000);
    const tabs = [...open.values(), await join('a', 'a'), await join('b', 'b'), await join('c', 'c')];
    await pass(200);
    const users = [...new Set(tabs.map(({ user }) => user))].sort();
    t.same([new Set(tabs.map(({ text }) => text)).size, [...(tabs[0] as Tab).members.keys()].sort()], [1, users], `seed ${seed}`);
  }
});
