import { RealDisk } from '@daybook/runtime/real';
import { EventQueue, SimClock, SimDisk, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { logFileName, logHeaderBytes } from '../log-index/entry-log-format.ts';
import { OpenLog } from './entry-log.ts';

const records = { buffer: Buffer.alloc(1000, 1), start: 0, end: 1000, mode: 'cached' };

function make() {
  const queue = new EventQueue({ seed: 1 });
  const disk = new SimDisk({ clock: new SimClock(queue) });
  const place = { disk, directory: '/data', logId: 7, isCompacted: false, syncStepBytes: 1 << 20, isWritable: () => true };
  return { queue, disk, place };
}

for (const [name, fill] of [
  ['nothing was ever written to', async () => {}],
  [
    'what was written to was not committed',
    async (log: OpenLog) => {
      await log.write(records);
      await log.trim();
    },
  ],
  [
    'a commit was declined of',
    async (log: OpenLog) => {
      await log.write(records);
      await log.commit([], () => false);
    },
  ],
] as const) {
  // A checkpoint names it from then on. Compaction seals such a log when it had no room for what it wanted to move there.
  t.test(`entry log: one that ${name} is sealed, and the power fails → its header is there`, async (t) => {
    const { queue, disk, place } = make();
    const work = async (): Promise<void> => {
      await disk.makeDirectory('/data');
      const log = await OpenLog.create(place);
      await fill(log);
      await log.seal();
    };
    await queue.complete(work());
    disk.crash({ keep: 'none' });
    const after = disk.boot();
    const bytes = await queue.complete(after.fileBytes(`/data/${logFileName(7)}`));
    t.ok(bytes !== undefined && bytes >= logHeaderBytes, `${bytes} bytes of ${logHeaderBytes}`);
  });
}

for (const method of ['seal', 'trim']) {
  t.test(`entry log: ${method} after the file was shortened externally → it stays short, so that the damage is detected`, async (t) => {
    const { queue, disk, place } = make();
    const work = async () => {
      await disk.makeDirectory('/data');
      const log = await OpenLog.create(place);
      await log.commit([], () => true, records);
      const file = await disk.open(`/data/${logFileName(7)}`, { mode: 'write' });
      await file.truncate(log.logBytes - 100);
      await log[method]();
      return log.logBytes - (await file.bytes());
    };
    t.equal(await queue.complete(work()), 100);
  });
}

t.test('entry log on a real disk: direct and cached writes, rollbacks, and a reader at its end → the committed bytes', async (t) => {
  const random = new SimRandom(process.env.TEST_SEED ?? 1);
  const pick = (values) => values[Math.floor(random.fraction() * values.length)];
  const place = { ...make().place, disk: new RealDisk(), directory: t.testdir() };
  const log = await OpenLog.create(place);
  const reader = await place.disk.open(`${place.directory}/${logFileName(7)}`, { mode: 'read' });
  const model = Buffer.alloc(8 << 20);
  const wrong = [];
  const check = async (from) => {
    const found = Buffer.alloc(log.logBytes - from);
    await reader.readAt(from, found);
    if (!found.equals(model.subarray(from, from + found.length))) wrong.push(from);
  };
  let isWriting = true;
  t.teardown(() => {
    isWriting = false;
  });
  // Keeps loading the block that the next direct write replaces into the page cache.
  const reading = (async () => {
    while (isWriting) await reader.bytes().then(() => check(Math.max(logHeaderBytes, log.logBytes - 30_000)));
  })();
  for (let round = 0; round < 300; round++) {
    const start = log.writtenTo % 4096;
    const end = start + pick([1, 700, 4096 - start, 4096, 20_001]);
    const buffer = Buffer.alloc(end + pick([0, 4096, 4096]), random.bytes(251));
    buffer.copy(model, log.writtenTo, start, end);
    const next = { buffer, start, end, mode: random.chance(0.8) ? 'direct' : 'cached' };
    if (random.chance(0.2)) await log.write(next);
    else if (!(await log.commit([], () => random.chance(0.8), next)) && random.chance(0.5)) await log.trim();
  }
  isWriting = false;
  await reading;
  await check(logHeaderBytes);
  await Promise.all([log.close(), reader.close()]);
  t.ok(log.logBytes > 100_000);
  t.strictSame(wrong, []);
});
