import { MemoryTree } from '@daybook/metadata';
import { ErasureRecords } from '@daybook/metadata/internal';
import type { BookieId } from '@daybook/proto';
import { SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { replaceFile } from '../storage/files/replace-file.ts';
import { BookieModel } from '../testing/bookie-model.ts';
import { crashPoints } from '../testing/crash-points.ts';
import { checkFiles, ledgersOnDisk } from '../testing/life-checks.ts';
import { SimBookie, smallBypass } from '../testing/sim-bookie.ts';
import { SimLedgers, unavailable } from '../testing/sim-ledgers.ts';

const dayMs = 24 * 3_600_000;

/** Ledger 2 is deleted. It has a hundredth of every entry log, and is in recycled journal files and in the write cache. */
async function scene({ seed = 1, limits = {} } = {}) {
  const ledgers = new SimLedgers();
  const model = new BookieModel();
  const tree = new MemoryTree();
  const recordsAt = (clock) => new ErasureRecords(tree.openSession({ clock, sessionTimeoutMs: 1e12 }));
  const sim = new SimBookie({
    seed,
    config: { bookieId: 'bookie-1' },
    limits: { diskCheckIntervalMs: 1e9, scrubIntervalMs: 0, ...limits },
    metadata: ({ clock }) => ({ ...ledgers.metadata(clock), erasures: recordsAt(clock) }),
  });
  await sim.start();
  for (const ledger of [1, 2]) ledgers.create(ledger);
  for (let round = 0; round < 16; round++) {
    await sim.queue.complete(model.append(sim, { ledger: 1, first: round * 2, count: 2, bytes: 3000 }));
    if (round % 4 === 3) await sim.flush();
    await sim.queue.complete(model.append(sim, { ledger: 2, first: round, count: 1, bytes: 30 }));
  }
  ledgers.delete(2);
  model.delete(2);
  const erase = () => sim.queue.complete(sim.bookie!.erase());
  return { sim, ledgers, model, erase, records: recordsAt(new SimClock(sim.queue, { name: 'broker' })) };
}

t.test('an idle bookie with default settings, restarted daily → a deleted ledger leaves every file after half the deadline', async (t) => {
  const { sim, model } = await scene();
  const days: number[][] = [];
  for (let day = 0; day < 8; day++) {
    await sim.queue.runFor(dayMs - 60_000);
    await sim.restart();
    days.push(await ledgersOnDisk(sim));
  }
  t.same(days, [...Array(7).fill([1, 2]), [1]]);
  await model.verify(sim);
  const logIds = () => sim.bookie!.garbageCollector.logs().map(({ logId }) => logId);
  const before = logIds();
  await sim.queue.runFor(8 * dayMs);
  t.same(logIds(), before, 'a pass without deletions rewrites nothing');
});

for (const [load, limits] of Object.entries({ journaled: {}, bypassing: { journalBypass: smallBypass } })) {
  t.test(`an erasure while ${load} appends never pause → confirms, and the ledger stays gone after a power cut`, async (t) => {
    const { sim, model, erase } = await scene({ limits });
    let next = 32;
    let isOver = false;
    const write = async () => {
      while (!isOver) await model.append(sim, { ledger: 1, first: next++, count: 1, bytes: 400 });
    };
    const writers = Promise.all([write(), write(), write(), write()]);
    t.same(await erase(), []);
    isOver = true;
    t.same(await ledgersOnDisk(sim), [1]);
    await sim.queue.complete(writers);
    await sim.restart('none');
    t.same(await ledgersOnDisk(sim), [1]);
    await model.verify(sim);
  });
}

t.test('a power cut at any step of an erasure → nothing is lost, and the next one completes it', async (t) => {
  const { offset, step } = crashPoints(t, 37);
  let operations = offset;
  for (let isDone = false; !isDone; operations += step) {
    const { sim, model, erase } = await scene({ seed: operations });
    sim.disk.crashAfter(operations, { keep: 'random' });
    isDone = (await sim.settle(sim.bookie!.erase())) !== undefined && !sim.disk.isDead;
    await sim.restart();
    await model.verify(sim);
    t.same([await erase(), await ledgersOnDisk(sim)], [[], [1]], `after ${operations} operations`);
    await model.verify(sim);
    await checkFiles(sim);
  }
  t.ok(operations > 60);
});

t.test('whatever keeps a deleted ledger on the disk → is named, until it is over', async (t) => {
  const troubles = {
    'deletion is on hold: .*belongs to cluster other': ({ ledgers }, isOn) => {
      ledgers.instanceId = isOn ? 'other' : 'cluster-1';
    },
    'deletion is on hold: .*simulated': ({ ledgers }, isOn) => {
      ledgers.onCall = () => {
        if (isOn) throw unavailable();
      };
    },
    '\\.log.*compaction is suspended': ({ sim }, isOn) => sim.bookie.garbageCollector[isOn ? 'suspend' : 'resume'](['major']),
  };
  for (const [text, set] of Object.entries(troubles)) {
    const parts = await scene();
    set(parts, true);
    t.match([String(await parts.erase()), await ledgersOnDisk(parts.sim)], [new RegExp(text), [1, 2]]);
    set(parts, false);
    t.same([await parts.erase(), await ledgersOnDisk(parts.sim)], [[], [1]]);
  }
});

t.test('entries behind the end of a fully live log, as after a power cut → are erased too', async (t) => {
  const { sim, model, erase } = await scene();
  await erase();
  for (const name of await sim.ledgerFiles('.log')) {
    const file = await sim.queue.complete(sim.disk.open(`/data/ledgers/${name}`));
    await sim.queue.complete(file.writeAt(await sim.queue.complete(file.bytes()), Buffer.from('2/0/0.2/0/0.2/0/0.')));
  }
  t.same([await ledgersOnDisk(sim), await erase(), await ledgersOnDisk(sim)], [[1, 2], [], [1]]);
  await model.verify(sim);
});

t.test('a damaged live entry → its log stays, and is named', async (t) => {
  const { sim, erase } = await scene();
  const [first] = await sim.ledgerFiles('.log');
  const file = await sim.queue.complete(sim.disk.open(`/data/ledgers/${first}`));
  await sim.queue.complete(file.writeAt(1000, Buffer.from('damage')));
  t.match(String(await erase()), new RegExp(`${first}.*entry 0 of ledger 1`));
  t.ok((await sim.ledgerFiles('.log')).includes(first));
});

t.test('files that a repair has set aside → stay for a day after the start, unless an erasure is requested', async (t) => {
  const { sim, erase } = await scene();
  const setAside = async () => {
    await sim.queue.complete(replaceFile(sim.disk, '/data/ledgers', '00000000000000ff.log.damaged', Buffer.from('2/0/0.2/0/0.2/0/0.')));
    await sim.queue.complete(replaceFile(sim.disk, '/data/journal', '0000000000000001.journal.damaged2', Buffer.from('3/0/0.3/0/0.3/0/0.')));
  };
  await setAside();
  await sim.queue.runFor(6.9 * dayMs);
  await sim.restart();
  await sim.queue.runFor(0.9 * dayMs);
  t.same(await ledgersOnDisk(sim), [1, 2, 3]);
  await sim.queue.runFor(0.3 * dayMs + dayMs);
  t.same(await ledgersOnDisk(sim), [1]);
  await setAside();
  await sim.restart();
  t.same([await erase(), await ledgersOnDisk(sim)], [[], [1]]);
});

t.test("the cluster's request → is served only after the brokers' stage, and again if a crash has interrupted it", async (t) => {
  const { sim, records } = await scene();
  const request = { id: 'one', startedAtMs: 0, updatedAtMs: 0 };
  const report = () => sim.queue.complete(records.reportOf('bookie-1' as BookieId));
  await sim.queue.complete(records.begin(request));
  await sim.queue.runFor(5000);
  t.equal(await report(), undefined);
  await sim.queue.complete(records.update({ ...request, parts: [] }));
  await sim.queue.runFor(8);
  t.match(await report(), { id: 'one', state: 'running' });
  await sim.restart();
  await sim.queue.runFor(5000);
  t.same([await report(), await ledgersOnDisk(sim)], [{ id: 'one', state: 'confirmed' }, [1]]);
});
