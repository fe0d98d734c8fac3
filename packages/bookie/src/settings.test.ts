import type { BookieId } from '@daybook/proto';
import t from 'tap';
import type { BookieConfigInput } from './config.ts';
import { bookieLimits } from './limits.ts';
import { ledgersOnDisk } from './testing/life-checks.ts';
import { SimBookie } from './testing/sim-bookie.ts';
import { metadataOf, SimLedgers } from './testing/sim-ledgers.ts';

const kib = 1024;
const mib = 1024 * kib;
const minuteMs = 60_000;

/** A bookie with the limits of production, apart from the reserve, which is slow to fill. It has the ledgers 1 to 8, which are empty. */
async function started(config: Partial<BookieConfigInput>) {
  const ledgers = new SimLedgers();
  const sim = new SimBookie({ config: { bookieId: 'bookie-1', diskReserveMB: 0, ...config }, metadata: ({ clock }) => ledgers.metadata(clock) });
  sim.limits = bookieLimits(sim.config);
  const bookie = await sim.start();
  const nextIds = new Map<number, number>();
  for (let ledger = 1; ledger <= 8; ledger++) ledgers.create(ledger);
  const append = async (count: number, bytes: number, ledger = 1): Promise<void> => {
    const first = nextIds.get(ledger) ?? 0;
    nextIds.set(ledger, first + count);
    const code = await sim.append({ ledger, first, count, bytes });
    if (code !== 'OK') throw new Error(`an append has failed with ${code}`);
  };
  const journalFiles = async (suffix: string): Promise<string[]> =>
    (await sim.queue.complete(sim.disk.list('/data/journal'))).filter((name) => name.endsWith(suffix));
  return { sim, bookie, ledgers, append, journalFiles };
}

type Observation = (scene: Awaited<ReturnType<typeof started>>) => Promise<unknown>;

async function inTurn<T>(values: readonly T[], observe: (value: T) => Promise<unknown>): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const value of values) results.push(await observe(value));
  return results;
}

const journalFilesAfter1And3Seconds: Observation = async ({ sim, append, journalFiles }) => {
  await append(1, 100);
  return inTurn([1000, 2000], async (waitMs) => {
    await sim.queue.runFor(waitMs);
    await append(1, 100);
    return (await journalFiles('.journal')).length;
  });
};

/** A checkpoint releases five journal files at once. */
const spareJournalFiles: Observation = async ({ sim, append, journalFiles }) => {
  for (let left = 6; left > 0; left--) {
    await append(1, 100);
    await sim.queue.runFor(1100);
  }
  await sim.flush();
  return (await journalFiles('.spare')).length;
};

const preallocatedMebibytes: Observation = async ({ sim, append, journalFiles }) => {
  for (let left = 20; left > 0; left--) await append(1, 256 * kib);
  await sim.queue.runFor(100);
  const [name] = await journalFiles('.journal');
  return Math.round((await sim.queue.complete(sim.disk.fileBytes(`/data/journal/${name}`))) / mib) - 5;
};

/** A mebibyte is flushed 2 s after it has arrived, and another one at once. */
const slowAndFastEntriesBypassPageCache: Observation = ({ sim, append }) =>
  inTurn([2000, 0], async (waitMs) => {
    let isBypassed = false;
    sim.disk.beforeOperation = ({ path, isDirect }) => {
      isBypassed ||= path.endsWith('.log') && isDirect === true;
    };
    await append(4, 256 * kib);
    await sim.queue.runFor(waitMs);
    await sim.flush();
    return isBypassed;
  });

const reservedMebibytesOfEachDirectory: Observation = async ({ sim }) => {
  await sim.queue.runFor(1000);
  const bytesIn = (directory: string) => sim.queue.complete(sim.disk.fileBytes(`${directory}/reserve`));
  return inTurn(['/data/journal', '/data/ledgers'], async (directory) => (await bytesIn(directory)) / mib);
};

const secondsToScrub2Mebibytes: Observation = async ({ sim, bookie, append }) => {
  await append(512, 4 * kib);
  await sim.flush();
  const startMs = sim.queue.nowMs;
  await sim.queue.complete(bookie.scrub());
  return Math.round((sim.queue.nowMs - startMs) / 1000);
};

const isFlushedAfter5And7Mebibytes: Observation = ({ sim, append }) =>
  inTurn([5, 2], async (size) => {
    for (let left = size; left > 0; left--) await append(1, mib);
    await sim.queue.runFor(1000);
    return (await sim.ledgerFiles('.log')).some((name) => sim.disk.peek(`/data/ledgers/${name}`).length > mib);
  });

const entryLogsAfter15And17Mebibytes: Observation = ({ sim, bookie, append }) =>
  inTurn([15, 2], async (size) => {
    for (let left = size; left > 0; left--) await append(1, mib);
    await sim.flush();
    return bookie.garbageCollector.logs().length;
  });

async function readsDisk(sim: SimBookie, suffix: string, work: () => Promise<unknown>): Promise<boolean> {
  let hasRead = false;
  sim.disk.beforeOperation = ({ kind, path }) => {
    hasRead ||= kind === 'read' && path.endsWith(suffix);
  };
  await work();
  return hasRead;
}

/** Each of eight sequential readers has 256 KiB read ahead. */
const eightReadersNeedTheDiskAgain: Observation = async ({ sim, append }) => {
  const all = [1, 2, 3, 4, 5, 6, 7, 8];
  for (const ledger of all) await append(32, 10 * kib, ledger);
  await sim.close();
  await sim.start();
  const readEntry = (entryId: number) => inTurn(all, (ledger) => sim.read(ledger, [entryId]));
  await inTurn([0, 1], readEntry);
  return readsDisk(sim, '.log', () => readEntry(2));
};

/** Entries with gaps between their ids need an index record each, which makes more than 1 MiB. */
const largeIndexNeedsTheDiskAgain: Observation = async ({ sim, append }) => {
  for (let batch = 0; batch < 9; batch++) await sim.append({ ledger: 1, first: batch * 8000, count: 4000, bytes: 1, step: 2 });
  await sim.close();
  // Only a sealed log uses the cache, and a smaller limit seals it with the next flush.
  sim.limits.logBytesMax = mib;
  await sim.start();
  await append(1, 100, 2);
  await sim.flush();
  await sim.list(1);
  return readsDisk(sim, '.idx', () => sim.list(1));
};

/** Ledger 2 has too small a part of its entry log for a compaction. */
const ledgersOnDiskAfter20And60Minutes: Observation = async ({ sim, ledgers, append }) => {
  await append(10, kib);
  await append(1, 30, 2);
  ledgers.delete(2);
  return inTurn([20, 40], async (minutes) => {
    await sim.queue.runFor(minutes * minuteMs);
    return ledgersOnDisk(sim);
  });
};

const movedLedgerAfter90And150Minutes: Observation = async ({ sim, ledgers, append }) => {
  await append(1, 100);
  ledgers.create(1, { ...metadataOf(['bookie-2' as BookieId]), state: 'CLOSED' });
  return inTurn([90, 60], async (minutes) => {
    await sim.queue.runFor(minutes * minuteMs);
    return (await sim.read(1, [0])).code;
  });
};

type Settings = Partial<BookieConfigInput>;
const journaled = { journalBypassEnabled: false };
/** The hours have few events. */
const quiet = { diskCheckIntervalMs: 3_600_000 };

const rows: [setting: Settings, Observation, byDefault: unknown, whenSet: unknown, others?: Settings][] = [
  [{ journalMaxAgeMs: 2000 }, journalFilesAfter1And3Seconds, [1, 1], [1, 2]],
  [{ journalMaxBackups: 4 }, spareJournalFiles, 2, 4, { journalMaxAgeMs: 1000 }],
  [{ journalPreAllocSizeMB: 1 }, preallocatedMebibytes, 4, 1, journaled],
  [{ entryLogDirectIo: false }, slowAndFastEntriesBypassPageCache, [false, true], [false, false]],
  [{ diskReserveMB: 2 }, reservedMebibytesOfEachDirectory, [16, 16], [2, 2], { diskReserveMB: undefined }],
  [{ localScrubBytesPerSecond: 256 * kib }, secondsToScrub2Mebibytes, 0, 8],
  [{ writeCacheMaxSizeMB: 16 }, isFlushedAfter5And7Mebibytes, [false, false], [false, true], journaled],
  [{ logSizeLimit: 16 * mib }, entryLogsAfter15And17Mebibytes, [1, 1], [1, 2]],
  [{ readCacheMaxSizeMB: 1 }, eightReadersNeedTheDiskAgain, false, true],
  [{ ledgerCacheMaxSizeMB: 2 }, largeIndexNeedsTheDiskAgain, false, true],
  [
    { erasureDeadlineMs: 60 * minuteMs },
    ledgersOnDiskAfter20And60Minutes,
    [
      [1, 2],
      [1, 2],
    ],
    [[1, 2], [1]],
    quiet,
  ],
  [{ gcOverreplicatedLedgerWaitTime: 120 * minuteMs }, movedLedgerAfter90And150Minutes, ['OK', 'OK'], ['OK', 'NO_LEDGER'], quiet],
];

for (const [setting, observe, byDefault, whenSet, others] of rows)
  t.test(`the setting ${Object.keys(setting)} → decides ${observe.name}`, async (t) => {
    t.strictSame(await observe(await started({ ...others })), byDefault, 'by default');
    t.strictSame(await observe(await started({ ...others, ...setting })), whenSet, 'when set');
  });
