import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { BookieModel } from '../testing/bookie-model.js';
import { appended, SimBookie } from '../testing/sim-bookie.js';
import { CommitPacer } from './commit-pacer.js';

const mib = 1024 * 1024;
const limits = { journalFileBytesMax: 16 * mib, journalPrefillBytes: mib, writeCacheBytesMax: 16 * mib, logBytesMax: 16 * mib };

/** Runs a journal. `arrived` counts the entries since the last commit. Returns the share of time spent pacing. */
function pacedShare(pacer, { fromMs = 0, toMs, arrived, entryBytes = 1000, commitMs = 0.3 }) {
  let pacedMs = 0;
  for (let nowMs = fromMs, stepMs = commitMs; nowMs < toMs; nowMs += stepMs) {
    const entries = arrived(stepMs);
    stepMs = commitMs + pacer.committed({ startMs: nowMs - commitMs, endMs: nowMs, entries, bytes: entries * entryBytes });
    if (stepMs > commitMs) pacedMs += stepMs;
  }
  return pacedMs / (toMs - fromMs);
}

/** The pause after a commit of 0.25 ms. */
const pauseAfter = (pacer, startMs, bytes = 2000) => pacer.committed({ startMs, endMs: startMs + 0.25, entries: 2, bytes });

const atRate = (perMs) => (stepMs) => perMs * stepMs;
const waitingWriters = (count) => () => count;

t.test('pacer: a load → is paced only if it is steady, small and independent of acknowledgements', async (t) => {
  const shareOf = (load) => pacedShare(new CommitPacer(), { toMs: 20_000, ...load });
  for (const perMs of [2, 10, 40]) t.ok(shareOf({ arrived: atRate(perMs) }) > 0.9, `${perMs} entries per ms`);
  for (const count of [1, 2, 10]) t.ok(shareOf({ arrived: waitingWriters(count) }) < 0.01, `${count} waiting writers`);
  t.equal(shareOf({ arrived: atRate(1) }), 0, 'too few entries to group');
  t.equal(shareOf({ arrived: atRate(4), entryBytes: 20_000 }), 0, 'large commits');
});

t.test('pacer: the load changes → pacing follows within seconds', async (t) => {
  const pacer = new CommitPacer();
  pacedShare(pacer, { toMs: 500, arrived: atRate(2) });
  // While paced, these writers reach the same rate as the earlier load.
  pacedShare(pacer, { fromMs: 500, toMs: 2500, arrived: waitingWriters(2) });
  t.ok(pacedShare(pacer, { fromMs: 2500, toMs: 30_000, arrived: waitingWriters(2) }) < 0.01);
  pacedShare(pacer, { fromMs: 30_000, toMs: 33_500, arrived: atRate(2) });
  t.ok(pacedShare(pacer, { fromMs: 33_500, toMs: 40_000, arrived: atRate(2) }) > 0.9);
  t.equal(pauseAfter(pacer, 40_000, mib), 0, 'a large commit ends it at once');
});

t.test('pacer: slow commits → start 2 ms apart, unless writers wait for them', async (t) => {
  for (const [commitMs, pauseMs] of [
    [0.3, 0.75],
    [0.6, 1.75],
    [1.5, 1.75],
  ]) {
    const pacer = new CommitPacer();
    pacedShare(pacer, { toMs: 500, arrived: atRate(2), commitMs });
    t.equal(pauseAfter(pacer, 500), pauseMs, `${commitMs} ms`);
    t.ok(pacedShare(new CommitPacer(), { toMs: 20_000, arrived: waitingWriters(4), commitMs }) < 0.05);
  }
});

t.test('pacer: a gap between commits → ends pacing only if it recurs', async (t) => {
  const pacer = new CommitPacer();
  pacedShare(pacer, { toMs: 500, arrived: atRate(2) });
  t.same(
    [530, 560, 590, 620].map((startMs) => pauseAfter(pacer, startMs)),
    [0.75, 0.75, 0.75, 0],
  );
});

async function started(config = {}, seed = 1) {
  const metrics = new Metrics();
  const sim = new SimBookie({ seed, config, limits, metrics });
  await sim.start();
  const commitsCount = async () => Number(/^daybook_bookie_journal_commit_seconds_count (\d+)$/m.exec(await metrics.text())[1]);
  return { sim, commitsCount };
}

/** Appends 2,000 entries per second, without waiting for acknowledgements. */
async function stream(sim, model, count) {
  for (let first = 0; first < count; first++) {
    void model.append(sim, { ledger: 1, first, count: 1 });
    await sim.queue.runFor(0.5);
  }
}

t.test('a bookie under a steady stream → syncs at most once per millisecond, unless a setting rules that out', async (t) => {
  const commitsWith = async (config) => {
    const { sim, commitsCount } = await started(config);
    await stream(sim, new BookieModel(), 1000);
    return commitsCount();
  };
  const paced = await commitsWith({});
  t.ok(paced < 560, `${paced} commits`);
  for (const config of [{ journalAdaptiveGroupWrites: false }, { journalSyncData: false }]) t.ok((await commitsWith(config)) > 700);
});

t.test('a steady stream that arrives in batches → is paced by its rate of entries', async (t) => {
  const commitsWith = async (count) => {
    const { sim, commitsCount } = await started();
    for (let batch = 0; batch < 1000; batch++) {
      void appended(sim.service, { ledger: 1, first: batch * count, count });
      await sim.queue.runFor(0.75);
    }
    return commitsCount();
  };
  const [single, double] = [await commitsWith(1), await commitsWith(2)];
  t.ok(double < 0.85 * single, `${double} against ${single} commits`);
});

t.test('writers that wait for each acknowledgement → keep their rate', async (t) => {
  const appendsWith = async (config) => {
    const { sim } = await started(config);
    let count = 0;
    const write = async (ledger) => {
      for (let first = 0; (await appended(sim.service, { ledger, first, count: 1 })) === 'OK'; first++) count++;
    };
    for (const ledger of [1, 2, 3]) void write(ledger);
    await sim.queue.runFor(1000);
    return count;
  };
  const [adaptive, immediate] = [await appendsWith({}), await appendsWith({ journalAdaptiveGroupWrites: false })];
  t.ok(immediate > 2000 && adaptive > 0.95 * immediate, `${adaptive} against ${immediate}`);
});

t.test('a power cut or a shutdown while commits are paced → nothing acknowledged is lost', async (t) => {
  for (let seed = 0; seed < 8; seed++) {
    const { sim } = await started({}, seed);
    const model = new BookieModel();
    await stream(sim, model, 300 + seed);
    if (seed % 2 === 0) await sim.queue.complete(sim.bookie.close());
    await sim.restart('none');
    await model.verify(sim);
    const lastEntryId = seed % 2 === 0 ? 299 + seed : 290;
    t.equal((await sim.read(1, [lastEntryId])).code, 'OK');
  }
});
