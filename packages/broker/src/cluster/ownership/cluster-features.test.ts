import { MemoryTree, ownFeatureLevel, paths } from '@daybook/metadata';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { encodeRecord } from '../policies/records.js';
import { ClusterFeatures } from './cluster-features.js';

t.test('cluster features: members join, fail and leave → the lowest level among them', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock, random: queue.random });
  const bookies = [];
  const probed = { 'first:1': 1, 'second:1': 2, 'crashed:1': 'not listening', 'silent:1': 'unknown' };
  const features = new ClusterFeatures({
    ...{ store, clock, logger: { info() {}, debug() {} } },
    registry: { list: () => bookies, onChange: () => ({ stop() {} }) },
    probe: async (brokerId) => probed[brokerId],
  });
  const levelAfter = (change: Promise<unknown>) => queue.complete(change.then(() => clock.sleep(2_000)).then(() => features.level));
  const join = (id: string, record = {}) => levelAfter(store.put(paths.broker(id), encodeRecord(record), 'absent'));
  const leave = (id: string) => levelAfter(store.delete(paths.broker(id), 'any'));
  await queue.complete(features.start());

  t.equal(await join('newer:1', { featureLevel: ownFeatureLevel + 1 }), ownFeatureLevel);
  t.equal(await join('second:1'), 2);
  t.same([features.supports('batches'), features.supports('redrive')], [true, false]);
  probed['second:1'] = 'unknown';
  t.equal(await join('crashed:1'), 2, 'a failed broker does not disable features in use');
  t.equal(await join('silent:1'), 1, 'a broker that has never responded may be of the first release');
  probed['silent:1'] = 2;
  t.equal(await levelAfter(Promise.resolve()), 2, 'it is asked again');
  t.equal(await join('first:1'), 1);
  t.match(features.refusal('batches'), { code: 'TOPIC_UPGRADE_PENDING', message: /broker first:1 has level 1/ });
  for (const id of Object.keys(probed)) await leave(id);
  t.equal(features.level, ownFeatureLevel);
  bookies.push({ bookieId: 'b1', featureLevel: 2 });
  await leave('newer:1');
  t.match(features.refusal('redrive'), { message: /bookie b1/ });
  features.close();
});
