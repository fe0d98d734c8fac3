import { ownFeatureLevel, paths } from '@daybook/metadata';
import t from 'tap';
import { encodeRecord } from '../policies/records.ts';
import { ClusterWorld } from './testing/cluster-world.ts';

t.test('the metadata records a minimum level → only brokers that have it start', async (t) => {
  const world = new ClusterWorld();
  const { broker, store } = await world.broker('first:8080');
  const record = (level: unknown) => world.complete(store.put(paths.minimumFeatureLevel, encodeRecord({ level, reason: 'new ledger lists' }), 'any'));
  await record(ownFeatureLevel);
  await world.broker('second:8080');
  for (const level of [ownFeatureLevel + 1, 'unreadable']) {
    await record(level);
    await t.rejects(world.broker('third:8080'), { code: 'CLUSTER_RELEASE_TOO_OLD', message: /new ledger lists/ });
  }
  t.same(await world.complete(broker.liveBrokers()), ['first:8080', 'second:8080']);
});
