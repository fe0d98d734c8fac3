import { MemoryTree } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { StoredRecords } from '../policies/named-records.ts';
import { splitPoints } from './bundle-splits.ts';
import { Isolation } from './isolation.ts';
import { type BundleLoads, balanceTickMs, chooseMove, LoadBalance } from './load-balance.ts';

const of = (loads: Record<string, BundleLoads>) => new Map(Object.entries(loads));

t.test(
  'load balance: one broker has much more to do → the bundle goes that makes them most alike; nothing goes that would only turn it round',
  async (t) => {
    t.same(chooseMove(of({ a: { x: 5_000, y: 2_000, z: 900 }, b: { w: 1_000 } })), { bundle: 'y', from: 'a', to: 'b' });
    t.equal(chooseMove(of({ a: { x: 9_000 }, b: {} })), undefined, 'all of it is one bundle');
    t.equal(chooseMove(of({ a: { x: 500, y: 400 }, b: {} })), undefined, 'little to do');
    t.equal(chooseMove(of({ a: { x: 5_000, y: 5_000 }, b: { w: 8_000 } })), undefined, 'alike enough');
    t.equal(chooseMove(of({ a: { x: 9_000, y: 50, z: 50 }, b: {} })), undefined, 'the small ones make no difference');
    t.equal(chooseMove(new Map()), undefined);
    // Whatever the loads are, moves come to an end.
    const queue = new EventQueue({ seed: 1 });
    for (let round = 0; round < 200; round++) {
      const brokers = of({ a: {}, b: {}, c: {} }) as Map<string, Record<string, number>>;
      for (const [id, bundles] of brokers) for (let i = 0; i < 8; i++) bundles[`${id}${i}`] = Math.round(queue.random.between(0, 9_000));
      let moves = 0;
      for (let move = chooseMove(brokers); move !== undefined; move = chooseMove(brokers)) {
        const [from, to] = [brokers.get(move.from), brokers.get(move.to)] as [Record<string, number>, Record<string, number>];
        to[move.bundle] = from[move.bundle] as number;
        delete from[move.bundle];
        if (++moves > 50) break;
      }
      t.ok(moves <= 24, `${moves} moves`);
    }
  },
);

t.test('load balance: who may serve a bundle is asked → it goes to the coolest of those, off the hottest that this helps', async (t) => {
  const loads = of({ a: { x: 9_000, y: 5_000 }, b: { z: 4_000, w: 3_500 }, c: {} });
  const only = (allowed: Record<string, string>) => (brokerId: string, bundle: string) => (allowed[bundle] ?? 'abc').includes(brokerId);
  t.same(chooseMove(loads, only({ x: 'a' })), { bundle: 'y', from: 'a', to: 'c' });
  t.same(chooseMove(loads, only({ x: 'a', y: 'ab' })), { bundle: 'y', from: 'a', to: 'b' });
  t.same(chooseMove(loads, only({ x: 'a', y: 'a' })), { bundle: 'z', from: 'b', to: 'c' });
  t.equal(chooseMove(loads, only({ x: 'a', y: 'a', z: 'b', w: 'b' })), undefined);
});

/** Brokers that serve bundles without topics. */
class World {
  readonly store = new MemoryTree().openSession({ clock: new SimClock(new EventQueue({ seed: 1 })) });
  readonly loads = new StoredRecords(this.store, '/loads');
  readonly places = new StoredRecords(this.store, '/places');
  readonly domains = new StoredRecords(this.store, '/domains');
  readonly rules = new StoredRecords(this.store, '/rules');
  readonly groups = new Map<string, ReadonlyMap<string, readonly string[]>>();
  readonly unloaded: string[] = [];
  readonly splits: [string, readonly number[]][] = [];
  live = ['a:1', 'b:1', 'c:1'];
  nowMs = 1e12;

  /** A list gives the loads of a bundle's topics, whose hashes are 0, 10, 20 and so on. */
  broker(brokerId: string, own: Record<string, number | number[]>): LoadBalance {
    const isolation = new Isolation(this.rules, { monoMs: () => 0 });
    return new LoadBalance({
      brokerId,
      logger: silentLogger,
      loads: this.loads,
      places: this.places,
      failureDomains: this.domains,
      liveBrokers: async () => this.live,
      allowed: (name, brokerIds) => isolation.allowed(name, brokerIds),
      antiAffinityGroups: async () => this.groups,
      clock: { wallMs: () => this.nowMs },
      ownLoads: () => new Map(Object.entries(own).map(([bundle, loads]) => [bundle, [loads].flat().map((load, at) => ({ hash: 10 * at, load }))])),
      split: async (bundle, hashes) => this.splits.push([bundle, hashes]) > 0,
      unload: async (bundle) => void this.unloaded.push(`${bundle} of ${brokerId}`),
    });
  }
}

t.test('load balance: reports, a decision, and the broker that obeys; one that is gone or has not reported decides nothing', async (t) => {
  const world = new World();
  const { loads, places, live, unloaded } = world;
  const a = world.broker('a:1', { 'p/n/x': 4_500, 'p/n/y': 3_000 });
  const b = world.broker('b:1', {});
  await a.look();
  await b.look();
  await b.decide();
  t.same(await places.all(), {}, 'c has not said anything yet');
  live.pop();
  await loads.set('c:1', { bundles: { 'p/n/z': 90_000 } });
  await b.decide();
  t.same(await places.all(), { 'p/n/x': { brokerId: 'b:1', movedAtMs: world.nowMs } });
  t.same(Object.keys(await loads.all()), ['a:1', 'b:1'], 'what a dead broker had to do is forgotten');
  await b.look();
  await a.look();
  t.same(unloaded, ['p/n/x of a:1']);
});

t.test('load balance: a broker is alone → it tells nobody, and keeps what it has', async (t) => {
  const world = new World();
  world.live = ['a:1'];
  await world.places.set('p/n/x', { brokerId: 'b:1' });
  const alone = world.broker('a:1', { 'p/n/x': 4_500 });
  await alone.look();
  await alone.decide();
  t.same(await world.loads.all(), {});
  t.same(world.unloaded, []);
});

t.test('load balance: an isolation policy binds a namespace to others → given up; none of them is up → kept', async (t) => {
  const world = new World();
  await world.rules.set('r', { namespaces: ['p/n'], primary: ['b'] });
  await world.rules.set('s', { namespaces: ['p/gone'], primary: ['gone'] });
  await world.places.set('p/n/y', { brokerId: 'c:1' });
  await world.broker('a:1', { 'p/n/x': 0, 'p/gone/x': 0, 'p/other/x': 0 }).look();
  await world.broker('b:1', { 'p/n/y': 0, 'p/other/y': 0 }).look();
  t.same(world.unloaded, ['p/n/x of a:1', 'p/other/y of b:1']);
});

t.test('load balance: namespaces of an anti-affinity group → their bundles get places on different failure domains, and keep them', async (t) => {
  const world = new World();
  world.live = ['a:1', 'b:1', 'c:1', 'd:1'];
  await world.domains.set('left', { brokers: ['a:1', 'b:1'] });
  await world.domains.set('right', { brokers: ['c:1', 'd:1'] });
  world.groups.set('g', new Map(['p/one', 'p/two'].map((name) => [name, ['x', 'y', 'z']])));
  const leader = world.broker('a:1', {});
  await leader.decide();
  const places = await world.places.all();
  const domainsOf = (name: string) =>
    new Set(['x', 'y', 'z'].map((range) => ('a:1 b:1'.includes(String(places[`${name}/${range}`]?.brokerId)) ? 'left' : 'right')));
  t.equal(domainsOf('p/one').size, 1);
  t.same(new Set([...domainsOf('p/one'), ...domainsOf('p/two')]).size, 2);
  await leader.decide();
  t.same(await world.places.all(), places);
});

t.test('a broker joins -> it gets its share within 30 s, and those bundles then stay for five minutes', async (t) => {
  const world = new World();
  world.live = ['a:1'];
  const bundles = Object.fromEntries(Array.from({ length: 8 }, (_, at) => [`p/n/${at}`, 1000]));
  const brokers = [world.broker('a:1', bundles)];
  const run = async (seconds) => {
    for (const end = world.nowMs + seconds * 1000; world.nowMs < end; world.nowMs += balanceTickMs)
      for (const [at, broker] of brokers.entries()) await broker.tick(at === 0);
  };
  await run(100);
  world.live = ['a:1', 'b:1'];
  brokers.push(world.broker('b:1', {}));
  await run(30);
  const places = await world.places.all();
  t.equal(Object.keys(places).length, 4);
  t.equal(world.unloaded.length, 4);
  const moved = Object.fromEntries(Object.keys(places).map((bundle) => [bundle, 9000]));
  brokers.splice(0, 2, world.broker('a:1', {}), world.broker('b:1', moved));
  await run(280);
  t.same(await world.places.all(), places);
  await run(180);
  t.match(
    Object.values(await world.places.all())
      .map(({ brokerId }) => brokerId)
      .sort(),
    ['a:1', 'a:1', 'b:1', 'b:1'],
  );
});

t.test('a bundle exceeds its part of a fair share -> its owner splits and unloads it, once all brokers have reported', async (t) => {
  const world = new World();
  world.live = ['a:1', 'b:1'];
  await world.places.set('p/n/many', { brokerId: 'a:1' });
  const a = world.broker('a:1', { 'p/n/many': Array(3000).fill(1), 'p/n/small': Array(500).fill(1) });
  await a.look();
  t.same(world.splits, []);
  await world.broker('b:1', {}).look();
  await a.look();
  t.same(world.splits, [['p/n/many', [9995, 19_995]]]);
  t.same(world.unloaded, ['p/n/many of a:1']);
  t.same(await world.places.all(), {});
});

t.test('split points: no part is split again, and one hot topic is no reason to split', async (t) => {
  const topicsOf = (loads) => loads.map((load, at) => ({ hash: 10 * at, load }));
  t.same(splitPoints(topicsOf([50_000, 100, 100]), 10_000), []);
  t.same(splitPoints(topicsOf([5000, 5000]), 5000), [5]);
  t.same(splitPoints(topicsOf([5000, 5000]), 20_000), []);
  const { random } = new EventQueue({ seed: 2 });
  for (let round = 0; round < 100; round++) {
    const topics = topicsOf(Array.from({ length: 50 }, () => random.between(0, 20) ** 3));
    const points = [0, ...splitPoints(topics, 10_000), 1000];
    const parts = points.slice(1).map((end, at) => topics.filter(({ hash }) => hash >= points[at] && hash < end));
    if (parts.length < 2 || parts.some((part) => splitPoints(part, 10_000).length > 0)) t.fail(`round ${round}`);
  }
});
