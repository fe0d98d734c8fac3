import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';

t.test('clients ask for many topics of a dead broker → its other loaded topics follow, and those that it had unloaded do not', async (t) => {
  const first = await frontEndUnderTest(t);
  await rest(first.base, 'PUT', '/admin/v2/namespaces/public/one', '{"bundles":{"numBundles":1}}');
  const names = Array.from({ length: 50 }, (_, index) => parseTopicName(`public/one/t${index}`));
  for (const name of names) await first.broker.topics.load(name, { create: true });
  const unloaded = names.splice(0, 5);
  for (const name of unloaded) await first.broker.topics.unload(name);
  // This broker still closes its ledgers, which one that crashes does not.
  const { ledgers } = first.cluster.bookies.store;
  const open = [...ledgers];
  await first.kill();
  await until(() => [...ledgers.values()].every(({ metadata }) => metadata.state === 'CLOSED'));
  for (const [id, record] of open) ledgers.set(id, record);
  const { topics } = (await frontEndUnderTest(t, { cluster: first.cluster })).broker;
  const load = (name) => until(() => topics.load(name, { create: false }).catch(() => undefined));
  await Promise.all(names.slice(0, 31).map(load));
  t.equal(topics.loaded().length, 31);
  await load(names[31]);
  await until(() => names.every((name) => topics.isLoaded(name)));
  t.same(
    unloaded.filter((name) => topics.isLoaded(name)),
    [],
  );
});
