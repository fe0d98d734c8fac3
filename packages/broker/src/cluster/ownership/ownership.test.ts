import { type MemoryStore, MemoryTree } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import { RealRandom } from '@daybook/runtime/real';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { bundleOf, bundlesOf, checkBundle, evenBundles, splitBundle } from '../policies/bundles.ts';
import { LiveBrokers } from './live-brokers.ts';
import { chooseBroker, heartbeatBroker } from './lookup.ts';
import { Ownership, type OwnershipParts } from './ownership.ts';

const name = parseTopicName('orders');

function ownershipOf(brokerId: string, store: MemoryStore, parts: Partial<OwnershipParts>): Ownership {
  const unused = {
    policies: async () => undefined,
    placeOf: async () => undefined,
    allowed: async (_: string, live: readonly string[]) => live,
    liveBrokers: async () => [],
    refusal: () => undefined,
    taken: () => {},
  };
  return new Ownership({ store, brokerId, random: new RealRandom(), logger: silentLogger, bundlesCountDefault: 4, ...unused, ...parts });
}

class World {
  readonly queue = new EventQueue({ seed: 1 });
  readonly clock = new SimClock(this.queue);
  readonly tree = new MemoryTree();
  live: string[] = [];
  readonly taken: string[] = [];

  broker(brokerId: string): { store: MemoryStore; ownership: Ownership } {
    const store = this.tree.openSession({ clock: this.clock });
    this.live.push(brokerId);
    const taken = (bundle: string) => this.taken.push(`${bundle} of ${brokerId}`);
    const ownership = ownershipOf(brokerId, store, { clock: this.clock, liveBrokers: async () => this.live, taken });
    return { store, ownership };
  }
}

t.test('ownership: asked → the claim that exists, else the same choice on every broker; nothing is claimed by asking', async (t) => {
  const world = new World();
  const a = world.broker('a:1');
  const b = world.broker('b:1');
  const first = await a.ownership.owner(name);
  t.equal((await b.ownership.owner(name)).brokerId, first.brokerId);
  t.same(await a.store.children('/namespace/public/default'), []);
  // The other one claims it all the same: then that is the answer.
  const other = first.isSelf ? b : a;
  await other.ownership.claim(name);
  t.not((await a.ownership.owner(name)).brokerId, first.brokerId);
});

t.test('ownership: many claim one bundle at once → one wins, the others learn who', async (t) => {
  const world = new World();
  const brokers = ['a:1', 'b:1', 'c:1'].map((id) => world.broker(id));
  const results = await Promise.allSettled(brokers.map(({ ownership }) => ownership.claim(name)));
  t.equal(results.filter(({ status }) => status === 'fulfilled').length, 1);
  const winner = ['a:1', 'b:1', 'c:1'][results.findIndex(({ status }) => status === 'fulfilled')];
  for (const result of results) {
    if (result.status === 'rejected') t.match(result.reason, { code: 'TOPIC_OWNED_ELSEWHERE', message: `is served by broker ${winner}` });
  }
});

t.test('ownership: claimed again and at once → one write; released → free', async (t) => {
  const world = new World();
  const { ownership, store } = world.broker('a:1');
  const [{ bundle: path }] = await Promise.all([ownership.claim(name), ownership.claim(name)]);
  t.equal(path, `/namespace/public/default/${ownership.bundleOf(name)}`);
  t.equal((await store.get(path))?.version, 0);
  const releasing = ownership.release(path);
  const again = ownership.claim(name);
  await Promise.all([releasing, again]);
  t.ok((await store.get(path))?.ownEphemeral, 'a claim during a release waits for it and claims anew');
  await ownership.release(path);
  t.equal(await store.get(path), undefined);
  await ownership.release(path);
});

t.test('ownership: the session is lost at any moment of a claim → what counts as owned has its key under the new session', async (t) => {
  let refusedCount = 0;
  for (let turns = 0; turns < 12; turns++) {
    const world = new World();
    const { ownership, store } = world.broker('a:1');
    store.onSession((state) => {
      if (state === 'lost') ownership.forgetAll();
    });
    const claiming = ownership.claim(name).catch((error: { code: string }) => {
      t.equal(error.code, 'TOPIC_UNAVAILABLE');
      refusedCount++;
    });
    for (let turn = 0; turn < turns; turn++) await Promise.resolve();
    store.expire();
    await claiming;
    const { bundle: path } = await ownership.claim(name);
    t.ok((await store.get(path))?.ownEphemeral, `after ${turns} turns`);
  }
  t.ok(refusedCount > 0);
});

t.test('ownership: no metadata → unavailable, said at once', async (t) => {
  const world = new World();
  const { ownership, store } = world.broker('a:1');
  store.suspend();
  await t.rejects(ownership.claim(name), { code: 'TOPIC_UNAVAILABLE', message: /the metadata session is suspended/ });
});

t.test('ownership: a claim left by an earlier life of this broker → replaced; by another one → respected', async (t) => {
  const world = new World();
  const before = world.broker('a:1');
  await before.ownership.claim(name);
  before.store.suspend();
  const after = world.broker('a:1');
  t.ok(await after.ownership.claim(name));
  await t.rejects(world.broker('b:1').ownership.claim(name), { code: 'TOPIC_OWNED_ELSEWHERE' });
  await before.store.close();
  t.ok(await after.store.get((await after.ownership.claim(name)).bundle), 'the end of the old session does not touch it');
});

t.test('ownership: heartbeat topics → always of the broker they are named after', async (t) => {
  const world = new World();
  const { ownership } = world.broker('a:1');
  world.broker('b:1');
  const own = parseTopicName('persistent://pulsar/a:1/healthcheck');
  const others = parseTopicName('persistent://pulsar/b:1/healthcheck');
  t.equal(heartbeatBroker(name), undefined);
  t.same(await ownership.owner(own), { brokerId: 'a:1', isSelf: true });
  t.same(await ownership.owner(others), { brokerId: 'b:1', isSelf: false });
  await t.rejects(ownership.owner(parseTopicName('persistent://pulsar/elsewhere:80/x')), { code: 'TOPIC_UNAVAILABLE' }, 'no broker is there');
  t.equal(await ownership.claim(own), undefined);
  await t.rejects(ownership.claim(others), { code: 'TOPIC_OWNED_ELSEWHERE' });
  t.equal(ownership.bundleOf(own), '0x00000000_0xffffffff');
});

t.test('lookup: brokers come and go → only the bundles of those change hands', async (t) => {
  const bundles = Array.from({ length: 1000 }, (_, i) => `/namespace/t/n${i}/0x00000000_0x40000000`);
  const three = ['host-1:8080', 'host-2:8080', 'host-3:8080'];
  const before = bundles.map((bundle) => chooseBroker(three, bundle));
  for (const id of three) {
    const share = before.filter((one) => one === id).length;
    t.ok(share > 250 && share < 420, `${id}: ${share}`);
  }
  const after = bundles.map((bundle) => chooseBroker(three.slice(0, 2), bundle));
  t.ok(after.every((one, i) => before[i] === 'host-3:8080' || one === before[i]));
  t.equal(chooseBroker([...three].reverse(), bundles[0]!), before[0], 'whatever the order');
  t.equal(chooseBroker([], 'x'), undefined);
});

t.test('bundles: any topic → the range its hash lies in', async (t) => {
  for (let i = 0; i < 200; i++) {
    for (const count of [1, 2, 3, 4, 7]) {
      const [low, high] = bundleOf(parseTopicName(`t${i}`), evenBundles(count))
        .split('_')
        .map(Number) as [number, number];
      t.ok(low < high);
    }
  }
  t.match(bundleOf(name, evenBundles(4)), /^0x[048c]0000000_0x(40000000|80000000|c0000000|ffffffff)$/);
  t.equal(bundleOf(name, evenBundles(1)), '0x00000000_0xffffffff');
  t.equal(bundlesOf({ bundles: { numBundles: 7 } }, 4).numBundles, 7);
  t.equal(bundlesOf({ bundles: {} }, 4).numBundles, 4);
  t.equal(bundlesOf(undefined, 4).numBundles, 4);
});

t.test('bundles: one is split → its topics fall into its parts, all others where they were', async (t) => {
  const before = evenBundles(4);
  const split = '0x40000000_0x80000000';
  const after = splitBundle(before, split, [0x50000000, 0x90000000]);
  t.same(after.boundaries, ['0x00000000', '0x40000000', '0x50000000', '0x80000000', '0xc0000000', '0xffffffff']);
  for (let i = 0; i < 200; i++) {
    const [was, is] = [before, after].map((bundles) => bundleOf(parseTopicName(`t${i}`), bundles)) as [string, string];
    if (was === split) t.match(is, /^0x40000000_0x50000000$|^0x50000000_0x80000000$/);
    else t.equal(is, was);
  }
  checkBundle('0x50000000_0x80000000', 'a/b', after);
  t.throws(() => checkBundle(split, 'a/b', after), { code: 'DIRECTORY_INVALID', message: /Expected upper boundary of a\/b\/0x40000000_0x50000000/ });
  t.throws(() => checkBundle('nonsense', 'a/b', after), { code: 'DIRECTORY_INVALID' });
});

t.test('live brokers: registered → listed, over an earlier life too; left → gone', async (t) => {
  const world = new World();
  const store = world.tree.openSession({ clock: world.clock });
  const stale = world.tree.openSession({ clock: world.clock });
  await new LiveBrokers(stale, 'a:1', world.clock).register({});
  stale.suspend();
  const live = new LiveBrokers(store, 'a:1', world.clock);
  await live.register({ webServiceUrl: 'http://a:1' });
  await live.register({ webServiceUrl: 'http://a:1' });
  t.same(await live.list(), ['a:1']);
  await stale.close();
  t.same(await live.list(), ['a:1']);
  await live.leave();
  await live.leave();
  t.same(await live.list(), []);
});

t.test(
  'live brokers: one leaves, or its session ends → whoever waits for that is told once; who does not, or waits for another one, is not',
  async (t) => {
    const world = new World();
    const stores = [1, 2, 3].map(() => world.tree.openSession({ clock: world.clock }));
    const [a, b, c] = stores.map((store, index) => new LiveBrokers(store, `${'abc'[index]}:1`, world.clock)) as [
      LiveBrokers,
      LiveBrokers,
      LiveBrokers,
    ];
    for (const broker of [a, b, c]) await broker.register({});
    const told: string[] = [];
    for (const id of ['b:1', 'b:1', 'c:1', 'never:1']) a.whenGone(id, () => told.push(id));
    a.whenGone('b:1', () => told.push('stopped')).stop();
    await world.queue.runFor(10);
    t.same(told.splice(0), ['never:1']);
    await b.leave();
    await world.queue.runFor(10);
    t.same(told.splice(0), ['b:1', 'b:1']);
    a.whenGone('b:1', () => told.push('too late'));
    stores[2]?.expire();
    await world.queue.runFor(10);
    t.same(told.sort(), ['c:1', 'too late']);
  },
);

t.test(
  'live brokers: one refuses connections → struck off, and its bundles are free; not one that ends, nor one that lives all the same',
  async (t) => {
    const world = new World();
    const stores = [1, 2, 3].map(() => world.tree.openSession({ clock: world.clock })) as [MemoryStore, MemoryStore, MemoryStore];
    const [a, b, c] = stores.map((store, index) => new LiveBrokers(store, `${'abc'[index]}:1`, world.clock)) as [
      LiveBrokers,
      LiveBrokers,
      LiveBrokers,
    ];
    const liveBrokers = () => a.list();
    const ofA = ownershipOf('a:1', stores[0], { liveBrokers });
    const ofB = ownershipOf('b:1', stores[1], { liveBrokers });
    await a.register({});
    await c.register({});
    await c.announceEnd();
    t.notOk(await a.strikeOff('c:1'), 'it still closes what it has');
    await c.leave();
    await b.register({}, () => void b.register({}));
    await ofB.claim(name);
    t.same(await ofA.owner(name), { brokerId: 'b:1', isSelf: false });
    stores[1].suspend();
    t.ok(await a.strikeOff('b:1'));
    t.same(await ofA.owner(name), { brokerId: 'a:1', isSelf: true });
    t.ok(await ofA.claim(name));
    stores[1].resume();
    await world.queue.runFor(10);
    t.notOk(await a.strikeOff('b:1'), 'it lives');
    t.same(await a.list(), ['a:1', 'b:1']);
  },
);

t.test('ownership: the key of a bundle is removed → put again; another broker was faster → the bundle is given up', async (t) => {
  const world = new World();
  const a = world.broker('a:1');
  const b = world.broker('b:1');
  const { bundle: path } = await a.ownership.claim(name);
  await b.store.delete(path, 'any');
  await world.queue.runFor(10);
  t.equal((await a.store.get(path))?.ownEphemeral, true);
  t.same(world.taken, []);
  a.store.suspend();
  await b.store.delete(path, 'any');
  await b.ownership.claim(name);
  a.store.resume();
  await world.queue.runFor(10);
  t.same(world.taken, [`${path} of a:1`]);
  t.equal((await a.ownership.owner(name)).brokerId, 'b:1');
  await b.ownership.release(path);
  await world.queue.runFor(10);
  t.equal(await a.store.get(path), undefined, 'given up by itself: nobody puts it again');
});

t.test("ownership: two brokers take over a dead broker's bundle, one of them slowly → only one gets it", async (t) => {
  for (let startMs = 0; startMs < 100; startMs += 5) {
    const world = new World();
    const [dead, slow, fast] = ['dead:1', 'slow:1', 'fast:1'].map((brokerId) => world.broker(brokerId));
    await dead.ownership.claim(name);
    dead.ownership.forgetAll();
    world.live.shift();
    for (const method of ['get', 'delete']) {
      const original = slow.store[method].bind(slow.store);
      slow.store[method] = (...request) => world.clock.sleep(10).then(() => original(...request));
    }
    const claims = [slow.ownership.claim(name), world.clock.sleep(startMs).then(() => fast.ownership.claim(name))];
    const refusals = (await world.queue.complete(Promise.allSettled(claims))).flatMap(({ reason }) => reason?.message ?? []);
    t.equal(refusals.length, 1, `the second starts after ${startMs} ms`);
    t.match(refusals[0], /being taken over|slow:1|fast:1/);
    t.same(await fast.store.children('/daybook/takeover-locks'), []);
  }
});

for (const method of ['put', 'get']) {
  t.test(`ownership: the connection is cut at a ${method} under the takeover lock → another broker takes over once it is back`, async (t) => {
    const world = new World();
    const [dead, cut, other] = ['dead:1', 'cut:1', 'other:1'].map((brokerId) => world.broker(brokerId));
    await dead.ownership.claim(name);
    dead.ownership.forgetAll();
    world.live.shift();
    const locks = () => other.store.children('/daybook/takeover-locks');
    const original = cut.store[method].bind(cut.store);
    cut.store[method] = async (...request) => {
      const result = await original(...request);
      if ((await locks()).length === 0) return result;
      cut.store[method] = original;
      cut.store.suspend();
      return original(...request);
    };
    await t.rejects(world.queue.complete(cut.ownership.claim(name)), { code: 'TOPIC_UNAVAILABLE' });
    await world.queue.runFor(1200);
    cut.store.resume();
    await t.rejects(other.ownership.claim(name), /being taken over/);
    await t.rejects(cut.ownership.claim(name), /being taken over/, 'a pending release would delete the lock under it');
    await world.queue.runFor(1000);
    t.same(await locks(), []);
    await t.resolves(world.queue.complete(other.ownership.claim(name)));
  });
}

t.test('ownership: more bundles than a session may hold as ephemeral keys → the rest are persistent, and change hands alike', async (t) => {
  const world = new World();
  const start = (brokerId) => {
    const store = world.tree.openSession({ clock: world.clock });
    const parts = { clock: world.clock, liveBrokers: async () => world.live, ephemeralBytesMax: 500 };
    return { store, ownership: ownershipOf(brokerId, store, parts) };
  };
  const topics = Array.from({ length: 100 }, (_, index) => parseTopicName(`public/n${index}/t`));
  const claimAll = ({ ownership }) => world.queue.complete(Promise.all(topics.map((topic) => ownership.claim(topic))));
  const keysOf = async ({ store }, leases) => {
    const found = await Promise.all(leases.flatMap(({ bundle, key }) => [store.get(bundle), store.get(key)]));
    return { all: found.filter(Boolean).length, ephemeral: found.filter((one) => one?.ownEphemeral).length };
  };
  world.live = ['a:1', 'b:1'];
  const a = start('a:1');
  const b = start('b:1');
  const ofA = await claimAll(a);
  t.same(await keysOf(a, ofA), { all: 200, ephemeral: 22 });
  await t.rejects(b.ownership.claim(topics[99]), { code: 'TOPIC_OWNED_ELSEWHERE' });

  await a.store.close();
  world.live = ['b:1'];
  t.equal((await b.ownership.owner(topics[99])).brokerId, 'b:1');
  const ofB = await claimAll(b);
  t.equal(await b.store.get(ofA[99].key), undefined, 'the old lease is revoked');
  t.same(await keysOf(b, ofB), { all: 200, ephemeral: 22 });

  await b.store.close();
  const restarted = start('b:1');
  const leases = await claimAll(restarted);
  t.equal(await restarted.store.get(ofB[99].key), undefined);
  await restarted.ownership.releaseAll();
  t.same(await keysOf(restarted, leases), { all: 0, ephemeral: 0 });
});
