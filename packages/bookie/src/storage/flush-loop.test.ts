import { diskErrors, Metrics, silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { BookieModel } from '../testing/bookie-model.ts';
import { crashPoints } from '../testing/crash-points.ts';
import { SimBookie } from '../testing/sim-bookie.ts';
import { SimLedgers } from '../testing/sim-ledgers.ts';
import { FlushLoop } from './flush-loop.ts';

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

/** A bookie that has just begun a timed flush of 2 MB, into a log of mostly garbage. `writesMs` has the times of the flush's writes. */
async function flushing(seed = 1) {
  const ledgers = new SimLedgers();
  const sim = new SimBookie({ seed, limits, config: { bookieId: 'bookie-1' }, metadata: ({ clock }) => ledgers.metadata(clock) });
  await sim.start();
  const model = new BookieModel();
  for (const ledger of [0, 1, 2]) ledgers.create(ledger);
  await sim.settle(model.append(sim, { ledger: 0, first: 0, count: 1, bytes: 800_000 }));
  await sim.settle(model.append(sim, { ledger: 2, first: 0, count: 1 }));
  await sim.flush();
  ledgers.delete(0);
  model.delete(0);
  sim.bookie.garbageCollector.collectSoon();
  await sim.queue.runFor(100);
  let first = 0;
  const append = (bytes) => model.append(sim, { ledger: 1, first: first++, count: 1, bytes });
  for (let count = 0; count < 20; count++) await sim.settle(append(100_000));
  const writesMs = [];
  sim.disk.beforeOperation = ({ kind, path, bytes }) =>
    kind === 'write' && path.endsWith('.log') && bytes > 100_000 && writesMs.push(sim.queue.nowMs);
  await sim.queue.run({ until: () => writesMs.length > 0, untilMs: 5000 });
  const stream = async (durationMs) => {
    for (let count = 0; count < durationMs && !sim.disk.isDead; count++) {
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
    // The collector reads the metadata during the first pause.
    'garbage collection': [1, ({ sim, stream }) => Promise.all([sim.bookie.garbageCollector.force({ minor: true, major: false }), stream(200)])],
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

t.test('a power cut at each disk operation of a pausing flush, and of the compaction behind it → nothing acknowledged is lost', async (t) => {
  const { offset, step } = crashPoints(t, 17);
  for (let operations = offset, isComplete = false; !isComplete; operations += step) {
    const { sim, model, stream, pausesCount } = await flushing(operations);
    sim.disk.crashAfter(operations, { keep: operations % 2 === 0 ? 'none' : 'random' });
    await stream(50);
    const pausesBefore = pausesCount();
    const collecting = sim.bookie.garbageCollector.force();
    await stream(50);
    await sim.settle(collecting);
    isComplete = !sim.disk.isDead;
    if (isComplete) {
      t.equal(pausesBefore, 2, `the flush paused; ${operations} operations`);
      t.equal(sim.bookie.garbageCollector.logs().filter(({ isCompacted }) => isCompacted).length, 1, 'the log was compacted');
    }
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

t.test('a flush succeeds after a full disk, and nothing else changes → a checkpoint with the current marks follows', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  let current = 1;
  let unfinished: unknown;
  let isFull = true;
  const covered = [];
  const storage = {
    get hasUnfinishedFlush() {
      return unfinished !== undefined;
    },
    stats: () => ({}),
    publish: async () => {},
    async flush(marks) {
      unfinished ??= marks;
      if (isFull) throw diskErrors.FULL('/ledgers');
      const done = unfinished;
      unfinished = undefined;
      return done;
    },
  };
  const loop = new FlushLoop({
    clock: new SimClock(queue),
    storage,
    bypass: { beginFlush: () => undefined, journalAll() {} },
    intervalMs: 10_000,
    marks: () => current,
    onCheckpoint: async (marks) => covered.push(marks),
    onRoom() {},
    isRoomNeeded: () => false,
    onFatal: (error) => t.error(error),
    onFull: async () => {},
    logger: silentLogger,
  });
  loop.noteChange();
  await queue.runFor(12_500);
  current = 2;
  isFull = false;
  await queue.runFor(1000);
  t.same(covered, [1, 2]);
  await queue.runFor(60_000);
  t.same(covered, [1, 2], 'and no more');
});
