import t from 'tap';
import { noStorageCounts, StorageMeter, storagePeriodMs } from './storage-meter.ts';

t.test('storage meter: writes and reads → reported during the next period only, in their buckets', async (t) => {
  const meter = new StorageMeter();
  meter.addWrite(10, 128, 0.5);
  meter.addWrite(20, 129, 7);
  meter.addWrite(30, 2_000_000, 5000);
  meter.addReads(40, 6);
  t.equal(meter.lastComplete(storagePeriodMs - 1), noStorageCounts);
  meter.addWrite(storagePeriodMs, 1, 1);
  t.strictSame(meter.lastComplete(storagePeriodMs + 1), {
    writesCount: 3,
    writtenBytes: 2_000_257,
    latencySumMs: 5007.5,
    readsCount: 6,
    writesByLatency: [1, 0, 0, 1, 0, 0, 0, 0, 0, 1],
    writesBySize: [1, 1, 0, 0, 0, 0, 0, 0, 1],
  });
  t.equal(meter.lastComplete(3 * storagePeriodMs), noStorageCounts);
});
