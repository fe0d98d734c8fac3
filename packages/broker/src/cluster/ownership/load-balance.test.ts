import { MemoryTree } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { StoredRecords } from '../policies/named-records.js';
import { Isolation } from './isolation.js';
import { type BundleLoads, chooseMove, LoadBalance } from './load-balance.js';

const of = (loads: Record<string, BundleLoads>) => new Map(Object.entries(loads));

t.test(
  'load balance: one broker has much more to do → the bundle goes that makes them most alike; nothing goes that would only turn it round',
  async (t) => {
    t.same(chooseMove(of({ a: { x: 5_000, y: 2_000, z: 900 }, b: { w: 1_000 } })), { bundle: 'y', from: 'a', to: 'b' });
    t.equal(chooseMove(of({ a: { x: 9_000 }, b: {} })), undefined, 'all of it is one bundle');
    t.equal(chooseMove(of({ a: { x: 500, y: 400 }, b: {} })), undefined, 'little to do');
    t.equal(chooseMove(of({ a: { x: 5_000, y: 5_000 }, b: { w: 8_000 } })), undefined, 'alike enough');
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
  live = ['a:1', 'b:1', 'c:1'];

  broker(brokerId: string, own: BundleLoads): LoadBalance {
    const isolation = new Isolation(this.rules, { monoMs: () => 0 });
    return new LoadBalance({
      ...{ brokerId, logger: silentLogger, loads: this.loads, places: this.places, failureDomains: this.domains },
      liveBrokers: async () => this.live,
      allowed: (name, brokerIds) => isolation.allowed(name, brokerIds),
      antiAffinityGroups: async () => this.groups,
      ownLoads: () => own,
      unload: async (bundle) => void this.unloaded.push(`${bundle} of ${brokerId}`),
    });
  }
}

t.test('load balance: reports, a decision, and the broker that obeys; one that is gone or has not reported decides nothing', async (t) => {
  const world = new World();
  const { loads, places, live, unloaded } = world;
  const [a, b] = [world.broker('a:1', { 'p/n/x': 4_500, 'p/n/y': 3_000 }), world.broker('b:1', {})];
  await a.look();
  await b.look();
  await b.decide();
  t.same(await places.all(), {}, 'c has not said anything yet');
  live.pop();
  await loads.set('c:1', { bundles: { 'p/n/z': 90_000 } });
  await b.decide();
  t.same(await places.all(), { 'p/n/x': { brokerId: 'b:1' } });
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
