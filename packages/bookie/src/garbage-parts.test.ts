import t from 'tap';
import { BookieModel } from './testing/bookie-model.ts';
import { SimBookie } from './testing/sim-bookie.ts';
import { SimLedgers } from './testing/sim-ledgers.ts';

/** Fills several entry logs with two ledgers, deletes the larger, and counts the logs that are compacted within a minute. */
async function compactedCount(settings: object): Promise<number> {
  const ledgers = new SimLedgers();
  const model = new BookieModel();
  const sim = new SimBookie({
    limits: { logBytesMax: 12 * 1024, gcLedgerAgeMsMin: 0 },
    config: { bookieId: 'bookie-1', gcWaitTime: 1000, minorCompactionInterval: 0, majorCompactionInterval: 0, ...settings },
    metadata: ({ clock }) => ledgers.metadata(clock),
  });
  await sim.start();
  for (const ledger of [0, 1]) ledgers.create(ledger);
  for (let first = 0; first < 12; first++) {
    for (const [ledger, bytes] of [100, 3000].entries()) await sim.queue.complete(model.append(sim, { ledger, first, count: 1, bytes }));
    await sim.flush();
  }
  const logIds = () => sim.bookie.garbageCollector.logs().map(({ logId }) => logId);
  const before = logIds();
  ledgers.delete(1);
  model.delete(1);
  await sim.queue.runFor(60_000);
  await model.verify(sim);
  return before.filter((logId) => !logIds().includes(logId)).length;
}

for (const [enabled, limit] of [
  [{ minorCompactionInterval: 5 }, { minorCompactionMaxTimeMillis: 0 }],
  [{ majorCompactionInterval: 5 }, { majorCompactionMaxTimeMillis: 0 }],
])
  t.test(`${Object.keys(limit)} has passed → that compaction starts no further entry log`, async (t) => {
    t.ok((await compactedCount(enabled)) > 1);
    t.equal(await compactedCount({ ...enabled, ...limit }), 0);
  });
