import { decodeSentBatch } from '@daybook/proto/internal';
import t from 'tap';
import { bypassLimitsFor } from './bookie-parts.ts';
import { bookieLimits } from './limits.ts';
import { decodeCheckpoint } from './storage/checkpoint/checkpoint-format.ts';
import { readWholeFile } from './storage/files/replace-file.ts';
import { entryOf, makeBatch, testKey } from './testing/batches.ts';
import { BookieModel } from './testing/bookie-model.ts';
import { crashPoints } from './testing/crash-points.ts';
import { appended, SimBookie, smallBypass } from './testing/sim-bookie.ts';

const large = (first, ledger = 1) => ({ ledger, first, count: 1, bytes: 2000 });
const small = (first, ledger = 1) => ({ ledger, first, count: 1, bytes: 20 });
const journalMark = (sim) => sim.bookie.status().journals[0].mark;

async function started({ limits = {}, ...options } = {}) {
  const sim = new SimBookie({ ...options, limits: { journalBypass: smallBypass, ...limits } });
  await sim.start();
  return sim;
}

async function isJournaled(sim, batch) {
  const before = journalMark(sim).offset;
  if ((await sim.append(batch)) !== 'OK') throw new Error('the append failed');
  return journalMark(sim).offset !== before;
}

t.test('bypass: a large batch → is not journaled, and survives a power cut with its master key', async (t) => {
  const sim = await started();
  for (const batch of [large(0), large(1), large(0, 2)]) t.equal(await isJournaled(sim, batch), false);
  await sim.restart('none');
  t.equal((await sim.read(1, [0, 1])).entries.length, 2);
  t.equal((await sim.read(2, [0])).code, 'OK');
  t.equal(await sim.append({ ...large(1, 2), key: Buffer.alloc(20) }), 'UNAUTHORIZED');
});

t.test('bypass: where it would not pay → the journal takes the batch', async (t) => {
  const withLimits = (changed) => ({ limits: { journalBypass: { ...smallBypass, ...changed } } });
  const cases = {
    'a small batch': [{}, small(0)],
    'a small group': [{}, { ...large(0), bytes: 500 }],
    recovery: [{}, { ...large(0), isRecovery: true }],
    'a light load': [withLimits({ bytesPerSecondMin: 10_000 }), large(0)],
    'a large checkpoint': [withLimits({ groupBytesPerItem: 2000 }), large(0)],
    'small entries': [withLimits({ groupBytesPerEntry: 100 }), { ...large(0), count: 20, bytes: 100 }],
    'two ledger directories': [{ config: { ledgerDirectories: ['/data/a', '/data/b'] } }, large(0)],
  };
  for (const [name, [options, batch]] of Object.entries(cases)) t.equal(await isJournaled(await started(options), batch), true, name);
});

t.test('bypass: entries raise the minimum → large ones still bypass, and small ones behind them do not withdraw the flush', async (t) => {
  const sim = await started({ limits: { journalBypass: { ...smallBypass, groupBytesPerEntry: 200 } } });
  const before = journalMark(sim).offset;
  const appends = [large(0), { ...small(1), count: 20 }].map((batch) => appended(sim.service, batch));
  t.same(await sim.queue.complete(Promise.all(appends)), ['OK', 'OK']);
  t.equal(journalMark(sim).offset, before);
});

t.test('bypass: a group that stays too small after a bypassed one → is journaled', async (t) => {
  const sim = await started();
  await sim.append(large(0));
  t.equal(await isJournaled(sim, { ...large(1), bytes: 500 }), true);
});

t.test('bypass: medium groups → follow a large one past the journal, but do not prolong that', async (t) => {
  const sim = await started();
  const medium = (first) => ({ ...large(first), bytes: 1000 });
  t.equal(await isJournaled(sim, medium(0)), true);
  await sim.append(large(1));
  await sim.queue.runFor(300);
  t.equal(await isJournaled(sim, medium(2)), false);
  await sim.queue.runFor(300);
  t.equal(await isJournaled(sim, medium(3)), true);
});

t.test('bypass: batches on both routes and a fence → one ledger is answered in order', async (t) => {
  for (let seed = 1; seed <= 40; seed++) {
    // Every other journal is slower than a checkpoint.
    const sim = await started({ seed, limits: { journalGroupWaitMs: (seed % 2) * 30, writeCacheBytesMax: 256 * 1024 } });
    const order = [];
    for (let id = 0; id < 12; id++) {
      void appended(sim.service, (id * seed) % 5 < 2 ? small(id) : large(id)).then((code) => order.push(`${id} ${code}`));
      await sim.queue.runFor(((id + seed) % 4) * (seed % 5));
    }
    await sim.fence(1, testKey);
    t.strictSame(
      order,
      Array.from({ length: 12 }, (_, id) => `${id} OK`),
      `seed ${seed}`,
    );
  }
});

t.test('bypass: a fence moves batches to the journal during their flush → their memory can be reused at once', async (t) => {
  let overtakenCount = 0;
  for (let seed = 1; seed <= 30; seed++) {
    // Each entry fills a log, so the flush waits for the disk between the entries of one batch.
    const sim = await started({ seed, limits: { logBytesMax: 3000, writeCacheBytesMax: 256 * 1024 } });
    const model = new BookieModel();
    // Repeating the first batch takes the path for entries that are out of order.
    const batches = [{ ...large(0), count: 6 }, large(6), ...(seed % 2 === 0 ? [large(0)] : [])];
    const appends = Promise.all(batches.map((batch) => model.append(sim, batch)));
    await sim.queue.runFor(seed / 4);
    await sim.queue.complete(Promise.all([appends, model.fence(sim, 1)]));
    if ((await sim.ledgerFiles('.log')).length < 6) overtakenCount++;
    await model.verify(sim);
    await sim.flush();
    await sim.restart('none');
    await model.verify(sim);
  }
  t.ok(overtakenCount >= 10, `the journal overtook ${overtakenCount} flushes`);
});

t.test('bypass: an entry does not match its CRC32C digest → a read error if the writer stated that type, else the same bytes', async (t) => {
  for (const hasCrc32cDigests of [true, false]) {
    const sim = await started();
    const { bytes } = makeBatch({ ...large(0), count: 2 });
    bytes[bytes.length - 1] ^= 1;
    const code = await sim.queue.complete(new Promise((done) => sim.service.append(decodeSentBatch(bytes, hasCrc32cDigests), done)));
    t.equal(code, 'OK');
    t.strictSame((await sim.read(1, [0])).entries, [entryOf(1, 0, 2000)]);
    const reply = await sim.read(1, [1]);
    t.equal(reply.code, hasCrc32cDigests ? 'IO_ERROR' : 'OK');
    t.strictSame(reply.entries, hasCrc32cDigests ? [] : [bytes.subarray(-entryOf(1, 1, 2000).length)]);
  }
});

t.test('bypass: a small batch of another ledger → does not wait for the checkpoint', async (t) => {
  const { queue, service } = await started();
  t.equal(await queue.complete(Promise.race([large(0), small(0, 2)].map((batch) => appended(service, batch).then(() => batch.ledger)))), 2);
});

t.test('bypass: flushes follow each other without a gap → a requested flush, which garbage collection needs, still ends', async (t) => {
  const sim = await started();
  let id = 0;
  const write = async () => {
    while (id < 200) await appended(sim.service, large(id++));
  };
  void write();
  await sim.queue.runFor(0.1);
  void write();
  await sim.flush();
  t.ok(id < 10, `after ${id} appends`);
});

t.test('bypass: the flush finds no space → the journal makes the batch durable', async (t) => {
  const sim = await started();
  sim.faults.set('/data/ledgers', 'full');
  t.equal(await isJournaled(sim, large(0)), true);
  sim.faults.clear();
  await sim.restart('none');
  t.equal((await sim.read(1, [0])).code, 'OK');
});

t.test('bypass: the log or a checkpoint cannot be written → an error, and the bookie stops', async (t) => {
  for (const directory of ['/data/ledgers', '/data/journal']) {
    const sim = await started();
    await sim.append(large(0));
    sim.faults.set(directory, 'read only');
    t.equal(await sim.append(large(1)), 'IO_ERROR', directory);
    t.equal(sim.bookie.state, 'failed');
  }
});

t.test('bypass: the entry log is older than the checkpoint → an error, never "no such entry"', async (t) => {
  const sim = await started();
  for (const id of [0, 1]) await sim.append(large(id));
  const [name] = await sim.ledgerFiles('.log');
  sim.disk.kill();
  const log = await sim.queue.complete(sim.stoppedDisk().open(`/data/ledgers/${name}`));
  await sim.queue.complete(log.truncate(2200));
  await sim.restart('all');
  t.equal((await sim.read(1, [1])).code, 'IO_ERROR');
});

async function work(sim, model) {
  for (let id = 0; id < 12; id += 3) {
    await Promise.all([small(id), large(id + 1), small(id + 2), large(id, 2), small(id, 3)].map((batch) => model.append(sim, batch)));
  }
  await Promise.all([model.append(sim, large(20, 2)), model.fence(sim, 2)]);
  await Promise.all([model.append(sim, large(20)), sim.bookie.close()]);
}

t.test('bypass: a power cut at every disk operation → nothing acknowledged is lost', async (t) => {
  const { step, offset } = crashPoints(t, 2);
  for (const keep of ['random', 'none']) {
    let operations = offset;
    for (let isComplete = false; !isComplete; operations += step) {
      const sim = await started({ seed: `${keep} ${operations}`, limits: { logBytesMax: 14 * 1024 } });
      const model = new BookieModel();
      sim.disk.crashAfter(operations, { keep });
      await sim.settle(work(sim, model));
      isComplete = !sim.disk.isDead;
      await sim.restart(keep);
      await model.verify(sim);
    }
    t.ok(operations > 80, `${operations} operations`);
  }
});

t.test('bypass: a power cut tears a checkpoint that spans several sectors → the other copy serves', async (t) => {
  const torn = new Set();
  const sim = await started({ limits: { logBytesMax: 3000 } });
  const model = new BookieModel();
  let id = 0;
  const append = () => sim.settle(model.append(sim, large(id++)));
  while (id < 20) await append();
  sim.limits.logBytesMax = 1 << 20;
  await sim.restart();
  for (let round = 0; round < 200 && torn.size < 2; round++) {
    await append();
    sim.disk.crashAfter(round % 8);
    while (!sim.disk.isDead) await append();
    const disk = sim.stoppedDisk();
    for (const path of ['/data/journal/lastMark', '/data/ledgers/lastMark']) {
      if (decodeCheckpoint(await sim.queue.complete(readWholeFile(disk, path)), path) === undefined) torn.add(path);
    }
    await sim.restart();
  }
  await model.verify(sim);
  t.equal(torn.size, 2, 'each copy was torn at some point');
});

t.test('bypass: the settings and the disks → decide whether it applies', async (t) => {
  const applies = async (settings, deviceOf = async () => 1) => {
    const { config } = new SimBookie({ config: settings });
    const context = { options: { config, disk: { deviceOf } }, limits: bookieLimits(config), ledgers: { all: config.ledgerDirectories } };
    return (await bypassLimitsFor(context)) !== undefined;
  };
  t.equal(await applies({}), true);
  t.equal(await applies({ journalBypassEnabled: false }), false);
  t.equal(await applies({ journalSyncData: false }), false);
  t.equal(await applies({}, async (path) => Number(path.endsWith('journal'))), false);
});
