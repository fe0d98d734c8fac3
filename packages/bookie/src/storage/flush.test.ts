import t from 'tap';
import { BookieModel } from '../testing/bookie-model.ts';
import { SimBookie, smallBypass } from '../testing/sim-bookie.ts';

const kib = 1024;
const limits = { logSyncStepBytes: 64 * kib, batchBytesMax: 256 * kib, journalFileBytesMax: 2048 * kib, logBytesMax: 1024 * kib };
const queues = { writeCacheBytesMax: 1024 * kib, journalQueueBytesMax: 512 * kib, heldAppendsBytesMax: 512 * kib };

t.test('flush under load: writes a quarter step at a time beside the journal, and two steps when appends wait for it', async (t) => {
  for (const [journalBypass, expectedKib] of [
    [undefined, 16],
    [smallBypass, 128],
  ]) {
    const sim = new SimBookie({ limits: { ...limits, ...queues, journalBypass } });
    await sim.start();
    const sizes = [];
    sim.disk.beforeOperation = ({ kind, path, bytes }) => kind === 'write' && path.endsWith('.log') && sizes.push(bytes);
    const model = new BookieModel();
    await sim.settle(model.append(sim, { ledger: 1, first: 0, count: 400, bytes: 500 }));
    await sim.flush();
    t.ok(Math.abs(Math.max(...sizes) / kib - expectedKib) <= 8, `${sizes} bytes, within two blocks of ${expectedKib} KiB`);
    await sim.restart('none');
    await model.verify(sim);
  }
});

t.test('flush that appends wait for: one write of whole blocks, and a power cut keeps the earlier entries of its first block', async (t) => {
  const sim = new SimBookie({ limits: { ...limits, ...queues, journalBypass: smallBypass } });
  await sim.start();
  const model = new BookieModel();
  const append = (first) => sim.settle(model.append(sim, { ledger: 1, first, count: 1, bytes: 10_001 }));
  await append(0);
  const writes = [];
  sim.disk.beforeOperation = ({ kind, path, position, bytes }) =>
    kind === 'write' && path.endsWith('.log') && writes.push([position % 4096, bytes % 4096]);
  for (const id of [1, 2, 3]) await append(id);
  t.strictSame(writes, Array(3).fill([0, 0]));
  await sim.restart('none');
  await append(4);
  await model.verify(sim);
});
