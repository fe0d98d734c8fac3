import { paths } from '@daybook/metadata';
import t from 'tap';
import { ClusterWorld } from './testing/cluster-world.ts';

/** Starts `b:1` beside `a:1`, and calls `disturb` before each read of `b:1` that follows its registration. */
async function startDisturbed(disturb) {
  const world = new ClusterWorld();
  const { broker: other } = await world.broker('a:1');
  const openSession = world.tree.openSession.bind(world.tree);
  let isStarting = true;
  let reads = 0;
  world.tree.openSession = (options) => {
    const store = openSession(options);
    for (const method of ['get', 'children']) {
      const read = store[method].bind(store);
      store[method] = async (path) => {
        if (isStarting && (await other.liveBrokers()).includes('b:1')) await disturb({ world, other, store, path, index: reads++ });
        return read(path);
      };
    }
    return store;
  };
  const started = await world.broker('b:1').catch((error) => error);
  isStarting = false;
  await world.settle(1000);
  return { started, reads, live: await other.liveBrokers() };
}

const faults = {
  'is taken for dead': ({ other }) => other.brokers.strikeOff('b:1'),
  'loses its session': ({ store }) => store.expire(),
};

for (const [name, fault] of Object.entries(faults)) {
  t.test(`a broker that ${name} at any step of its start never runs unregistered`, async (t) => {
    const { reads } = await startDisturbed(() => {});
    t.ok(reads > 2);
    for (let step = 0; step < reads; step++) {
      const { started, live } = await startDisturbed(async (read) => {
        if (read.index !== step) return;
        await fault(read);
        await read.world.clock.sleep(10);
      });
      // A read that is in flight fails with its session.
      if (started.code === 'METADATA_UNAVAILABLE') t.same(live, ['a:1'], `step ${step}`);
      else t.same([live, started.broker?.isReady], [['a:1', 'b:1'], true], `step ${step}`);
    }
  });
}

t.test('a broker whose start fails deregisters', async (t) => {
  const { started, live } = await startDisturbed(({ path }) => {
    if (path === paths.brokers) throw new Error('unreadable');
  });
  t.same([started.message, live], ['unreadable', ['a:1']]);
});

t.test('a restored registration still announces the shutdown', async (t) => {
  const world = new ClusterWorld();
  const other = await world.broker('a:1');
  const { broker } = await world.broker('b:1');
  await world.complete(broker.announceEnd());
  await other.store.delete(paths.broker('b:1'), 'any');
  await world.settle();
  t.equal(await world.complete(other.broker.brokers.strikeOff('b:1')), false);
});
