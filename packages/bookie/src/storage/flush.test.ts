import t from 'tap';
import { BookieModel } from '../testing/bookie-model.js';
import { SimBookie, smallBypass } from '../testing/sim-bookie.js';

const kib = 1024;
const limits = { logSyncStepBytes: 64 * kib, batchBytesMax: 256 * kib, journalFileBytesMax: 2048 * kib, logBytesMax: 1024 * kib };
const queues = { writeCacheBytesMax: 1024 * kib, journalQueueBytesMax: 512 * kib, heldAppendsBytesMax: 512 * kib };

t.test('flush under load: writes a quarter step at a time beside the journal, and whole steps when appends wait for it', async (t) => {
  for (const [journalBypass, expectedKib] of [
    [undefined, 16],
    [smallBypass, 64],
  ]) {
    const sim = new SimBookie({ limits: { ...limits, ...queues, journalBypass } });
    await sim.start();
    const sizes = [];
    sim.disk.beforeOperation = ({ kind, path, bytes }) => kind === 'write' && path.endsWith('.log') && sizes.push(bytes);
    const model = new BookieModel();
    await sim.settle(model.append(sim, { ledger: 1, first: 0, count: 400, bytes: 500 }));
    await sim.flush();
    t.ok(Math.abs(Math.max(...sizes) / kib - expectedKib) <= 4, `${sizes} bytes, within a block of ${expectedKib} KiB`);
    await sim.restart('none');
    await model.verify(sim);
  }
});
