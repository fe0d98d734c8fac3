import type { EntryId, LedgerId } from '@daybook/proto';
import { type DiskFile, diskErrors } from '@daybook/runtime';
import t from 'tap';
import type { Bookie } from '../../bookie-api.ts';
import { endLimbo } from '../../repair-journals.ts';
import { giveUpLogs } from '../../shell/damaged-logs.ts';
import { entryOf } from '../../testing/batches.ts';
import { SimBookie } from '../../testing/sim-bookie.ts';
import { logHeaderBytes, logRecordHeaderBytes } from './entry-log-format.ts';

const logPath = '/data/ledgers/0000000000000001.log';
const indexPath = logPath.replace('.log', '.idx');
const recordBytes = logRecordHeaderBytes + entryOf(1, 0, 60).length;
const range = (first: number, count: number) => Array.from({ length: count }, (_, i) => first + i);
/** A hole adds 28 bytes for another run and saves 4 per record, so the rebuilt index is as long as the original. */
const sameLengthHole = range(10, 7);
const sameLengthHolesAtStart = [...range(0, 6), 10];

/** A log holds 30 entries, and is sealed by the next one. */
async function bookieWith(count: number, seed = 1): Promise<SimBookie> {
  const uncached = { readAheadBytes: 0, ledgerMapBytesMax: 1, ledgerCacheBytesMax: 1, openFilesMax: 1 };
  const limits = { ...uncached, logBytesMax: logHeaderBytes + 30 * recordBytes, openIndexBytesMax: 1 << 20, scrubIntervalMs: 0 };
  const sim = new SimBookie({ seed, limits });
  await sim.start();
  await sim.append({ ledger: 1, first: 0, count, bytes: 60 });
  await sim.flush();
  return sim;
}

/** A second call repairs them. */
function flipRecords(sim: SimBookie, entryIds: number[]): void {
  for (const entryId of entryIds) sim.disk.flipBit(logPath, logHeaderBytes + entryId * recordBytes, 0);
}

function destroyIndex(sim: SimBookie): void {
  for (const position of (sim.disk.peek(indexPath) as Buffer).keys()) sim.disk.flipBit(indexPath, position, 0);
}

const stall = (sim: SimBookie) => new Promise<void>((resolve) => sim.queue.schedule(2000, resolve, 'the stall ends'));
const scrub = (sim: SimBookie) => sim.queue.complete((sim.bookie as Bookie).scrub());

async function restartAndRebuild(sim: SimBookie): Promise<void> {
  await sim.restart('none');
  await sim.queue.runFor(3000);
}

const copyOf = (sim: SimBookie, path: string) => Buffer.from(sim.disk.peek(path) as Buffer);

async function overwrite(sim: SimBookie, path: string, bytes: Buffer): Promise<void> {
  const file = await sim.queue.complete(sim.disk.open(path));
  await sim.queue.complete(file.truncate(0));
  await sim.queue.complete(file.writeAt(0, bytes));
  await sim.queue.complete(file.sync());
}

/** Replaces a file while the bookie is stopped. */
async function restore(sim: SimBookie, path: string, bytes: Buffer): Promise<void> {
  await sim.close();
  sim.stoppedDisk();
  await overwrite(sim, path, bytes);
  await restartAndRebuild(sim);
}

for (const [state, count] of Object.entries({ open: 25, sealed: 35 })) {
  t.test(`${state} log: a power cut at any step of a rebuild never turns a hole into NO_ENTRY`, async (t) => {
    for (let crashAt = 0, hasCrashed = true; hasCrashed; crashAt++) {
      const sim = await bookieWith(count, crashAt);
      flipRecords(sim, sameLengthHole);
      destroyIndex(sim);
      await sim.restart('none');
      sim.disk.crashAfter(crashAt, { keep: 'random' });
      await sim.queue.run({ until: () => sim.disk.isDead, untilMs: sim.queue.nowMs + 3000 });
      hasCrashed = sim.disk.isDead;
      if (!hasCrashed) sim.disk.crash({ keep: 'none' });
      await sim.start();
      await sim.queue.runFor(3000);
      const codes = [(await sim.read(1, [9])).code, (await sim.read(1, [10])).code, (await sim.list(1)).code];
      t.same(codes, ['OK', 'IO_ERROR', 'IO_ERROR'], `power cut at step ${crashAt}`);
      await sim.close();
    }
  });
}

t.test('a read while the index is being replaced never gets NO_ENTRY for a hole', async (t) => {
  const sim = await bookieWith(35);
  flipRecords(sim, sameLengthHole);
  destroyIndex(sim);
  const syncDirectory = sim.disk.syncDirectory.bind(sim.disk);
  sim.disk.syncDirectory = (path) => stall(sim).then(() => syncDirectory(path));
  t.equal((await sim.read(1, [9])).code, 'IO_ERROR');
  await sim.queue.runFor(1000);
  t.equal((await sim.read(1, [34])).code, 'OK', 'reading another log closes the old index file');
  t.equal(copyOf(sim, indexPath).toString('latin1', 0, 4), 'DBIX', 'the new index is in place');
  t.equal((await sim.read(1, [10])).code, 'IO_ERROR');
  await sim.close();
});

for (const [length, hole] of Object.entries({ 'another length': [0], 'the same length': sameLengthHolesAtStart })) {
  for (const moment of ['running', 'stopped']) {
    t.test(`a log restored while ${moment}, with an index of ${length}, serves the entries of its former holes`, async (t) => {
      const sim = await bookieWith(35);
      const originalIndex = copyOf(sim, indexPath);
      flipRecords(sim, hole);
      destroyIndex(sim);
      await restartAndRebuild(sim);
      t.equal((await sim.read(1, [0])).code, 'IO_ERROR');
      t.equal((await sim.ledgerFiles('.map')).length, 1, 'a map file describes the log with its holes');

      flipRecords(sim, hole);
      if (moment === 'stopped') await restore(sim, indexPath, originalIndex);
      else {
        destroyIndex(sim);
        await scrub(sim);
      }
      for (let restarts = 0; restarts < 3; restarts++) {
        t.equal((await sim.read(1, range(0, 35))).entries.length, 35, `after ${restarts} restarts`);
        t.equal((await sim.read(1, [35])).code, 'NO_ENTRY');
        await restartAndRebuild(sim);
      }
      await sim.close();
    });
  }
}

for (const [position, part] of ['trailer', 'block table', 'block'].entries()) {
  t.test(`a slow read of the old index's ${part} does not hide entries after a rebuild`, async (t) => {
    const sizes = { logBytesMax: logHeaderBytes + 2500 * recordBytes, openIndexBytesMax: 1 << 20, ledgerCacheBytesMax: 1 << 20 };
    const sim = new SimBookie({ limits: { ...sizes, readAheadBytes: 0, scrubIntervalMs: 0, scrubBytesPerSecond: 1 << 30 } });
    await sim.start();
    // Each flush adds a run. The rebuild merges them, which moves the boundary between the two blocks.
    for (let first = 0; first < 2550; first += 50) {
      await sim.append({ ledger: 1, first, count: 50, bytes: 60 });
      await sim.flush();
    }
    let reads = 0;
    const delayOneRead = (file: DiskFile) => {
      const readAt = file.readAt.bind(file);
      file.readAt = (...args) => readAt(...args).finally(() => file.path === indexPath && reads++ === position && stall(sim));
      return file;
    };
    const open = sim.disk.open.bind(sim.disk);
    sim.disk.open = (...args) => open(...args).then(delayOneRead);
    const slowRead = sim.service.read({ ledgerId: 1 as LedgerId, entryIds: [0 as EntryId], bytesMax: 1 });
    await sim.queue.runFor(100);
    t.equal(reads, position + 1, 'the read is in flight');
    sim.disk.flipBit(indexPath, 0, 0);
    t.same((await scrub(sim)).rebuiltIndexes, [1]);
    t.equal((await sim.queue.complete(slowRead)).code, 'OK');
    const codes = new Set<string>();
    for (let entryId = 0; entryId < 2550; entryId += 50) codes.add((await sim.read(1, [entryId])).code);
    t.same([...codes], ['OK']);
    await sim.close();
  });
}

t.test('a restored index that covers only the start of its log is rebuilt', async (t) => {
  const shorter = await bookieWith(20);
  destroyIndex(shorter);
  await restartAndRebuild(shorter);
  const sim = await bookieWith(35);
  await restore(sim, indexPath, copyOf(shorter, indexPath));
  t.equal((await sim.read(1, range(0, 35))).entries.length, 35);
  await shorter.close();
  await sim.close();
});

t.test('an entry that a misdirected write has replaced still gives IO_ERROR after a rebuild', async (t) => {
  const sim = await bookieWith(35);
  const log = copyOf(sim, logPath);
  log.subarray(logHeaderBytes).copyWithin(10 * recordBytes, 0, recordBytes);
  await restore(sim, logPath, log);
  sim.disk.flipBit(indexPath, 0, 0);
  t.same((await scrub(sim)).rebuiltIndexes, [1]);
  t.equal((await sim.read(1, [10])).code, 'IO_ERROR');
  await sim.close();
});

t.test('holes that were given up and then restored are served, and do not excuse new holes', async (t) => {
  const sim = await bookieWith(35);
  const originalIndex = copyOf(sim, indexPath);
  flipRecords(sim, sameLengthHolesAtStart);
  destroyIndex(sim);
  await restartAndRebuild(sim);
  await sim.close();
  const stopped = { disk: sim.stoppedDisk(), journalDirectories: ['/data/journal'], ledgerDirectories: ['/data/ledgers'] };
  for (const name of await sim.ledgerFiles('.map')) await sim.queue.complete(sim.disk.remove(`/data/ledgers/${name}`));
  await sim.queue.complete(giveUpLogs(stopped).then(() => endLimbo(stopped)));
  await restartAndRebuild(sim);
  t.equal((await sim.read(1, [0])).code, 'NO_ENTRY');

  flipRecords(sim, sameLengthHolesAtStart);
  await restore(sim, indexPath, originalIndex);
  t.equal((await sim.read(1, [0])).code, 'OK');

  flipRecords(sim, [20]);
  destroyIndex(sim);
  await restartAndRebuild(sim);
  t.equal((await sim.read(1, [20])).code, 'IO_ERROR');
  await sim.close();
});

for (const [trigger, rescan] of Object.entries({ startup: restartAndRebuild, 'a scrub': scrub })) {
  t.test(`${trigger} recovers the entries of holes that are readable again`, async (t) => {
    const sim = await bookieWith(35);
    flipRecords(sim, [0, 29]);
    destroyIndex(sim);
    await restartAndRebuild(sim);
    await rescan(sim);
    t.equal((await sim.read(1, [0])).code, 'IO_ERROR');
    flipRecords(sim, [0, 29]);
    await rescan(sim);
    t.same(await sim.list(1), { code: 'OK', runs: [{ first: 0, last: 34 }] });
    await sim.close();
  });
}

t.test('rescanning a hole at the end of a log does not forget an entry that a misdirected write has replaced', async (t) => {
  const sim = await bookieWith(35);
  const log = copyOf(sim, logPath);
  flipRecords(sim, [29]);
  destroyIndex(sim);
  await restartAndRebuild(sim);
  log.subarray(logHeaderBytes).copyWithin(10 * recordBytes, 0, recordBytes);
  await restore(sim, logPath, log);
  t.equal((await sim.read(1, [29])).code, 'OK');
  t.equal((await sim.read(1, [10])).code, 'IO_ERROR');
  await sim.close();
});

t.test('an index with holes that is copied under a running bookie is rebuilt', async (t) => {
  const damaged = await bookieWith(35);
  flipRecords(damaged, sameLengthHole);
  destroyIndex(damaged);
  await restartAndRebuild(damaged);
  const sim = await bookieWith(35);
  await overwrite(sim, indexPath, copyOf(damaged, indexPath));
  t.equal((await sim.read(1, [10])).code, 'IO_ERROR');
  await sim.queue.runFor(3000);
  t.equal((await sim.read(1, [10])).code, 'OK');
  await damaged.close();
  await sim.close();
});

t.test('a rebuild that fails during a transient fault leaves no holes behind', async (t) => {
  const sim = await bookieWith(35);
  const toggleFault = () => {
    flipRecords(sim, [10]);
    destroyIndex(sim);
  };
  toggleFault();
  sim.disk.beforeOperation = ({ kind, path }) => {
    if (kind === 'write' && path === `${indexPath}.new`) throw diskErrors.IO(path, 'a loose cable');
  };
  t.match((await scrub(sim)).failedLogs, [{ logId: 1 }]);
  toggleFault();
  t.same(await sim.list(1), { code: 'OK', runs: [{ first: 0, last: 34 }] });
  await sim.close();
});

t.test('a scrub does not replace the index of an open log that became usable during the check', async (t) => {
  const sim = await bookieWith(25);
  await sim.close();
  const starting = sim.begin();
  let isFailing = true;
  sim.disk.beforeOperation = ({ kind, path }) => {
    if (isFailing && kind === 'read' && [logPath, indexPath].includes(path)) throw diskErrors.IO(path, 'a loose cable');
  };
  sim.bookie = await sim.queue.complete(starting);
  // The retry is due after 10 s, while the scrub is stalled.
  await sim.queue.runFor(9000);
  isFailing = false;
  const originalIndex = copyOf(sim, indexPath);
  const open = sim.disk.open.bind(sim.disk);
  sim.disk.open = (...args) => {
    sim.disk.open = open;
    return stall(sim).then(() => open(...args));
  };
  t.same((await scrub(sim)).failedLogs, []);
  t.ok(copyOf(sim, indexPath).equals(originalIndex));
  t.equal((await sim.read(1, range(0, 25))).entries.length, 25);
  await sim.close();
});

t.test('restoring a log with holes and deleting its index brings the entries back', async (t) => {
  const sim = await bookieWith(35);
  const originalLog = copyOf(sim, logPath);
  flipRecords(sim, [0]);
  destroyIndex(sim);
  await restartAndRebuild(sim);
  await sim.queue.complete(sim.disk.remove(indexPath).then(() => sim.disk.syncDirectory('/data/ledgers')));
  await restore(sim, logPath, originalLog);
  t.same(await sim.list(1), { code: 'OK', runs: [{ first: 0, last: 34 }] });
  await sim.close();
});
