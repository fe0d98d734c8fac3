import { encodeCompactedEntry, reconcile } from '@daybook/broker/internal';
import { LedgerIds, paths } from '@daybook/metadata';
import { acceptRollback, declareRollback } from '@daybook/metadata/internal';
import t from 'tap';
import { repairBookieLimits } from './bookie-node.ts';
import { World } from './world.ts';

const [orders, prices] = ['orders', 'prices'].map((topic) => `public/default/persistent/${topic}`);
const viewOfPrices = (slot: number) => `public/default/compacted/prices=${slot}`;
const quorum = { ensembleSize: 2, writeQuorumSize: 2, ackQuorumSize: 2 };
const options = { ...quorum, entriesPerLedgerMax: 100, bytesPerLedgerMax: 40_000, rolloverTimeMinMs: 0, rolloverTimeMaxMs: 600_000 };

/** Two real bookies with garbage collection. Every step runs in a new client process. */
async function setUp() {
  const world = new World({ seed: 1 });
  world.history.dropCheckers();
  world.bookieLimits = repairBookieLimits;
  world.collectsGarbage = true;
  for (const name of ['b1', 'b2']) world.addBookie(name);
  await world.boot();
  const wait = (ms: number) => world.runUntil(() => false, ms);
  const inClient = async (step) => {
    let outcome = { reason: new Error('the step did not finish') };
    const client = world.addClient(`c${world.clients.length}`, async (run) => {
      [outcome] = await Promise.allSettled([step(run)]);
    });
    client.start();
    await world.runUntil(() => client.state === 'done', 90_000);
    await wait(1000);
    return 'reason' in outcome ? Promise.reject(outcome.reason) : outcome.value;
  };
  const inLog = (name: string, step) =>
    inClient(async (run) => {
      const log = await run.logs.open(name, options);
      log.keepAfter = log.beforeFirst;
      return step(log, run);
    });
  const publish = (name: string, payload: string | Uint8Array) =>
    inLog(
      name,
      (log) =>
        new Promise((resolve, reject) => {
          log.listen({ appended: (ledgerId, entryId) => resolve({ ledgerId, entryId }), failed: reject, fenced() {} });
          log.append(Buffer.from(payload));
        }),
    );
  const replaceMetadata = (snapshot) => {
    world.tree.goAway();
    world.tree.rollBack(snapshot, (task) => world.queue.schedule(world.sessionTimeoutMs, task, 'restored sessions expire'));
  };
  return {
    world,
    wait,
    inClient,
    inLog,
    publish,
    replaceMetadata,
    snapshot: () => wait(12_000).then(() => world.tree.snapshot()),
    async restore(snapshot) {
      await wait(12_000);
      replaceMetadata(snapshot);
      await wait(15_000);
    },
    read: (name: string) =>
      inLog(name, async (log) => {
        const texts = [];
        for (let after = log.beforeFirst; ;) {
          const [entry] = await log.read(after, { entriesMax: 1, bytesMax: 1000 });
          if (entry === undefined) return texts;
          texts.push(String(entry.payload));
          after = entry.position;
        }
      }),
    /** Writes a view of `prices` with one entry, and trims the topic. */
    async compact(slot: number, position) {
      await publish(
        viewOfPrices(slot),
        encodeCompactedEntry({ entry: { position, payload: Buffer.from('k') }, droppedIndexes: [], tombstoneIndexes: [] }),
      );
      await inLog(prices, async (log, { clock }) => {
        await log.setProperties((all) => all.set('#compaction', JSON.stringify({ slot, upTo: log.lastConfirmed })));
        log.keepAfter = undefined;
        (await log.openCursor('s', log.beforeFirst)).acknowledgeUpTo(log.lastConfirmed);
        await clock.sleep(12_000);
      });
    },
    reconcile: (beforeWrite = (_path: string) => {}) =>
      inClient((run) => {
        for (const method of ['put', 'delete']) {
          const write = run.store[method].bind(run.store);
          run.store[method] = async (path, ...rest) => {
            if (path !== paths.rollback.lock && path !== paths.rollback.rollCall) beforeWrite(path);
            // As the ZooKeeper store does for a write that has waited for a new connection.
            rest.at(-1).beforeAttempt?.();
            return write(path, ...rest);
          };
        }
        return reconcile({ ...run, bookies: run.pool });
      }),
  };
}

/** Yields a cluster for each write of a reconciliation: it was interrupted at that write, and then repeated. */
async function* interruptedAtEachWrite(rollBack) {
  for (let step = 0, writesCount = 1; writesCount >= step; step++) {
    const cluster = await setUp();
    await rollBack(cluster);
    writesCount = 0;
    const interruption = new Error('interrupted');
    await cluster
      .reconcile(() => {
        if (writesCount++ >= step) throw interruption;
      })
      .catch((error) => (error === interruption ? cluster.reconcile() : Promise.reject(error)));
    yield { ...cluster, step };
  }
}

t.test("a recreated topic whose messages are all in its view does not take another topic's ledger", async (t) => {
  const { snapshot, publish, compact, restore, reconcile, read, world } = await setUp();
  const copy = await snapshot();
  await publish(orders, 'a');
  await compact(0, await publish(prices, 'k'));
  await restore(copy);
  await reconcile();
  t.same([await read(prices), await read(orders)], [[], ['a']]);
  t.same(world.tree.tree.children('/daybook/rollback/decisions'), []);
});

t.test('a repeated run replaces a view that is gone', async (t) => {
  const rollBack = async ({ publish, compact, snapshot, inClient, restore }) => {
    const position = await publish(prices, 'k');
    await compact(0, position);
    const copy = await snapshot();
    await publish(prices, 'a tombstone of another key');
    await compact(1, position);
    await inClient((run) => run.logs.delete(viewOfPrices(0)));
    await restore(copy);
  };
  for await (const { inLog, read, step } of interruptedAtEachWrite(rollBack)) {
    const found = await inLog(prices, (log) => [JSON.parse(log.properties.get('#compaction')).slot, log.cursors.has('recovered')]);
    t.same([...found, (await read(viewOfPrices(1))).length], [1, false, 1], `write ${step}`);
  }
});

t.test('a repeated run keeps the messages of a topic that was being created', async (t) => {
  const rollBack = async ({ world, wait, publish, restore }) => {
    const copies = [];
    await wait(12_000);
    world.tree.onChange = (path) => path.startsWith(paths.ledgerIds) && copies.push(world.tree.snapshot());
    await publish(orders, 'a');
    await restore(copies[0]);
  };
  for await (const { inLog, step } of interruptedAtEachWrite(rollBack))
    t.equal(await inLog(orders, (log) => log.cursors.get('recovered')?.backlog), 1, `write ${step}`);
});

/** `orders` has "a" in the copy, and "b" after it. */
async function rolledBack(meanwhile = async (_cluster) => {}) {
  const cluster = await setUp();
  await cluster.publish(orders, 'a');
  const copy = await cluster.snapshot();
  await cluster.publish(orders, 'b');
  await meanwhile(cluster);
  await cluster.restore(copy);
  return { ...cluster, copy };
}

t.test('a second restore at the end of a run is not marked as reconciled', async (t) => {
  const { reconcile, replaceMetadata, copy, wait, read } = await rolledBack();
  await t.rejects(
    reconcile((path) => path.startsWith(paths.longLedgerIds) && replaceMetadata(copy)),
    { retry: 'later' },
  );
  await wait(30_000);
  await reconcile();
  t.same(await read(orders), ['a', 'b']);
});

t.test('accepting a second rollback skips the ids that followed the first', async (t) => {
  const { reconcile, publish, restore, copy, inClient, read } = await rolledBack();
  await reconcile();
  const { ledgerId } = await publish(orders, 'c');
  await restore(copy);
  await inClient(({ store }) => acceptRollback(store));
  t.ok((await inClient(({ store }) => new LedgerIds(store).next())) > ledgerId);
  await reconcile();
  t.same(await read(orders), ['a', 'b', 'c']);
});

for (const isConnected of [false, true]) {
  t.test(
    `the reports in a copy from an earlier rollback are not trusted; bookies ${isConnected ? 'keep their sessions' : 'are cut off'}`,
    async (t) => {
      const { world, reconcile, publish, wait, read } = await rolledBack();
      const copy = world.tree.snapshot();
      await reconcile();
      await publish(orders, 'c');
      const sessions = world.bookies.map(({ session }) => session.inner);
      for (const session of sessions) session.suspend();
      world.tree.goAway();
      world.tree.rollBack(copy);
      if (!isConnected) await t.rejects(reconcile(), { code: 'RECONCILE_BOOKIES_MISSING' });
      for (const session of sessions) session.resume();
      await wait(30_000);
      await reconcile();
      t.same(await read(orders), ['a', 'b', 'c']);
    },
  );
}

t.test('a bookie that joined after the copy is waited for, also by restarted bookies', async (t) => {
  const { reconcile, world, wait, inClient } = await rolledBack(async ({ world, wait }) => {
    world.addBookie('b3').start();
    await wait(25_000);
    for (const bookie of world.bookies) bookie.kill();
  });
  await inClient(({ store }) => declareRollback(store, 'a test').then(() => acceptRollback(store)));
  for (const bookie of world.bookies.slice(0, 2)) bookie.start();
  await wait(15_000);
  await t.rejects(reconcile(), { code: 'RECONCILE_BOOKIES_MISSING', message: /reported: b3\./ });
});

t.test('an unreadable compacted topic does not stop the run', async (t) => {
  const { reconcile, inClient, read } = await rolledBack(async ({ compact, publish }) => compact(0, await publish(prices, 'k')));
  await inClient(({ store }) => store.put(paths.managedLedger(prices), Buffer.from([0xff]), 'any'));
  t.match((await reconcile()).unchecked, [{ log: prices }]);
  t.same(await read(orders), ['a', 'b']);
});
