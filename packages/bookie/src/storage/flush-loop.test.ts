import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { BookieModel } from '../testing/bookie-model.js';
import { SimBookie } from '../testing/sim-bookie.js';

const mib = 1024 * 1024;
const limits = {
  batchBytesMax: mib,
  journalFileBytesMax: 16 * mib,
  journalPrefillBytes: mib,
  journalQueueBytesMax: 4 * mib,
  heldAppendsBytesMax: 4 * mib,
  writeCacheBytesMax: 8 * mib,
  logBytesMax: 16 * mib,
  logSyncStepBytes: 4 * mib,
  flushIntervalMs: 1500,
};

/** A bookie that has just begun a timed flush of 2 MB. `writesMs` has the times of the flush's writes. */
async function flushing(seed = 1) {
  const sim = new SimBookie({ seed, limits });
  await sim.start();
  const model = new BookieModel();
  let first = 0;
  const append = (bytes) => model.append(sim, { ledger: 1, first: first++, count: 1, bytes });
  for (let count = 0; count < 20; count++) await sim.settle(append(100_000));
  const writesMs = [];
  sim.disk.beforeOperation = ({ kind, path, bytes }) =>
    kind === 'write' && path.endsWith('.log') && bytes > 100_000 && writesMs.push(sim.queue.nowMs);
  await sim.queue.run({ until: () => writesMs.length > 0, untilMs: 5000 });
  const stream = async (durationMs) => {
    for (let count = 0; count < durationMs; count++) {
      void append(100);
      await sim.queue.runFor(1);
    }
  };
  const pausesCount = () => writesMs.slice(1).filter((atMs, index) => atMs - writesMs[index] >= 20).length;
  return { sim, model, append, stream, writesMs, pausesCount };
}

t.test('a timed flush → pauses between its writes only under a light load, and while nobody waits for it', async (t) => {
  const cases = {
    'a light load': [6, ({ stream }) => stream(200)],
    'no load': [0, ({ sim }) => sim.queue.runFor(200)],
    'a filling cache': [0, ({ append, stream }) => Promise.all([append(600_000), stream(200)])],
    'a requested flush': [0, ({ sim, stream }) => Promise.all([sim.bookie.flush(), stream(200)])],
  };
  for (const [name, [expected, act]] of Object.entries(cases)) {
    const world = await flushing();
    await act(world);
    t.same([world.writesMs.length, world.pausesCount()], [7, expected], name);
  }
});

t.test('a power cut or a shutdown while a flush pauses → nothing acknowledged is lost', async (t) => {
  for (let seed = 0; seed < 8; seed++) {
    const { sim, model, stream, writesMs } = await flushing(seed);
    await stream(10 + 14 * seed);
    t.ok(writesMs.length < 7, 'the flush is unfinished');
    if (seed % 2 === 0) await sim.close();
    await sim.restart();
    await model.verify(sim);
  }
});

t.test('a flush that outlasts the flush interval → the entries that arrived meanwhile are flushed next', async (t) => {
  const metrics = new Metrics();
  const sim = new SimBookie({ metrics, limits: { flushIntervalMs: 1 } });
  await sim.start();
  const model = new BookieModel();
  void model.append(sim, { ledger: 1, first: 0, count: 1 });
  await sim.queue.runFor(1.1);
  void model.append(sim, { ledger: 1, first: 1, count: 1 });
  await sim.queue.runFor(100);
  t.match(await metrics.text(), /^daybook_bookie_write_cache_entries 0$/m);
});
