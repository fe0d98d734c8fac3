import { paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld } from '../../cluster/ownership/testing/cluster-world.ts';

const deletions = {
  namespace: ({ admin }) => admin.deleteNamespace('public/default', { force: true }),
  tenant: ({ admin }) => admin.deleteTenant('public'),
};

/** Clients of `owner` keep creating topics and namespaces. `other` serves none. */
async function started() {
  const world = new ClusterWorld();
  const { broker: owner, store } = await world.broker('a:8080');
  const nameOf = (index: number) => parseTopicName(`t${index}`);
  for (let index = 0; index < 8; index++) await world.complete(owner.topics.load(nameOf(index), { create: true }));
  const other = await world.broker('b:8080');
  other.metadata.lag = () => other.clock.sleep(20);
  const comeBack = async (createsNamespaces: boolean): Promise<void> => {
    for (let index = 0; index < 300; index++) {
      await owner.topics.load(nameOf(index), { create: true }).catch(() => {});
      if (createsNamespaces && index % 20 === 0) await owner.directory.createNamespace(`public/n${index}`, {}).catch(() => {});
      await world.clock.sleep(index < 200 ? 30 : 1000);
    }
  };
  const left = async (): Promise<unknown[]> => [...(await owner.directory.namespaceNames('public')), ...(await store.children(paths.operations))];
  return { world, owner, other, comeBack, left };
}

for (const [kind, remove] of Object.entries(deletions)) {
  t.test(`a forced deletion of a ${kind} whose clients keep coming back → completes`, async (t) => {
    const { world, other, comeBack, left } = await started();
    void comeBack(kind === 'tenant');
    await world.complete(remove(other.broker));
    t.same(await world.complete(left()), []);
  });

  for (const mishap of ['dies', 'fails']) {
    t.test(`the broker that deletes a ${kind} ${mishap} midway → nothing is created meanwhile, and the deletion completes`, async (t) => {
      const { world, owner, other, comeBack, left } = await started();
      const { topics } = owner;
      topics.delete = () => {
        Reflect.deleteProperty(topics, 'delete');
        if (mishap === 'dies') other.crash();
        return Promise.reject(new Error('not now'));
      };
      void comeBack(kind === 'tenant');
      remove(other.broker).catch(() => {});
      await world.settle(5000);
      await t.rejects(world.complete(topics.load(parseTopicName('new'), { create: true })), /Namespace not found/);
      await world.settle(200_000);
      t.same(await world.complete(left()), []);
    });
  }
}

t.test('the namespace of the transaction coordinators → is refused, and stays usable', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  await world.complete(broker.transactions.coordinatorsCount());
  await t.rejects(world.complete(broker.admin.deleteTenant('pulsar')), { code: 'TRANSACTION_COORDINATOR_TOPIC' });
  await t.resolves(world.complete(broker.topics.load(parseTopicName('pulsar/system/mine'), { create: true })));
});

t.test('the tenant public is deleted → it stays deleted after a restart', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  await world.complete(broker.admin.deleteTenant('public'));
  await world.complete(broker.close());
  t.same(await world.complete((await world.broker('a:8080')).broker.directory.tenants()), ['pulsar']);
});
