import { MemoryTree, ownFeatureLevel, paths } from '@daybook/metadata';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { encodeRecord } from '../policies/records.ts';
import { ClusterFeatures } from './cluster-features.ts';

t.test('cluster features: members join and leave → the lowest level among them', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const store = new MemoryTree().openSession({ clock, random: queue.random });
  const bookies = [];
  const features = new ClusterFeatures({
    store,
    clock,
    logger: { info() {}, debug() {} },
    registry: { list: () => bookies, onChange: () => ({ stop() {} }) },
  });
  const levelAfter = (change: Promise<unknown>) => queue.complete(change.then(() => clock.sleep(2_000)).then(() => features.level));
  const join = (id: string, record = {}) => levelAfter(store.put(paths.broker(id), encodeRecord(record), 'absent'));
  const leave = (id: string) => levelAfter(store.delete(paths.broker(id), 'any'));
  await queue.complete(features.start());

  t.equal(await join('newer:1', { featureLevel: ownFeatureLevel + 1 }), ownFeatureLevel);
  t.equal(features.refusal('example'), undefined);
  t.equal(await join('older:1', { featureLevel: ownFeatureLevel - 1 }), ownFeatureLevel - 1);
  t.notOk(features.supports('example'));
  t.match(features.refusal('example'), { code: 'TOPIC_UPGRADE_PENDING', message: /broker older:1 has level/ });
  t.equal(await leave('older:1'), ownFeatureLevel);
  bookies.push({ bookieId: 'b1', featureLevel: ownFeatureLevel - 1 });
  await leave('newer:1');
  t.match(features.refusal('example'), { message: /bookie b1/ });
  features.close();
});
