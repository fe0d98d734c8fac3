import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { entryOf } from '../testing/batches.ts';
import { SimBookie } from '../testing/sim-bookie.ts';

for (const [entriesPerRequest, readsAhead] of [
  [2, true],
  [20, false],
]) {
  t.test(
    `entry reader: a ledger read ${entriesPerRequest} entries at a time → ${readsAhead ? '' : 'no '}read-ahead, and nothing stays cached`,
    async (t) => {
      const metrics = new Metrics();
      const sim = new SimBookie({ metrics, limits: { readAheadBytes: 4096, logBytesMax: 1 << 20 } });
      await sim.start();
      for (let first = 0; first < 60; first += 4) await sim.append({ ledger: 1, first, count: 4, bytes: 100 });
      await sim.flush();
      for (let first = 0; first < 60; first += entriesPerRequest) {
        const ids = Array.from({ length: entriesPerRequest }, (_, index) => first + index);
        const lent = [];
        const allocate = (bytes) => lent[lent.push(Buffer.alloc(bytes)) - 1];
        const { entries } = await sim.queue.complete(sim.service.read({ ledgerId: 1, entryIds: ids, bytesMax: 1 << 20 }, allocate));
        t.same(
          entries,
          ids.map((id) => entryOf(1, id, 100)),
        );
        t.equal(lent.length > 0, !readsAhead, "the cache never holds the caller's memory");
      }
      const text = await metrics.text();
      t.match(text, readsAhead ? /^daybook_bookie_read_cache_hits [1-9]/m : /^daybook_bookie_read_cache_hits 0$/m);
      t.match(text, /^daybook_bookie_read_cache_bytes 0$/m);
      await sim.close();
    },
  );
}

t.test('entry reader: a striped ledger on a slow disk → each reply ends after a second, and the replies add up', async (t) => {
  const sim = new SimBookie({ limits: { logBytesMax: 1 << 20 } });
  await sim.start();
  for (let first = 0; first < 400; first += 4) await sim.append({ ledger: 1, first, count: 3, bytes: 100 });
  await sim.flush();
  sim.disk.setFaults({ readMs: { from: 100, to: 100 } });
  const ids = Array.from({ length: 400 }, (_, id) => id).filter((id) => id % 4 !== 3);
  const found = [];
  while (found.length < ids.length && t.passing()) {
    const startMs = sim.queue.nowMs;
    const { code, entries } = await sim.read(1, ids.slice(found.length));
    t.same([code, entries.length > 0, sim.queue.nowMs - startMs < 1500], ['OK', true, true]);
    found.push(...entries);
  }
  t.same(
    found,
    ids.map((id) => entryOf(1, id, 100)),
  );
  await sim.close();
});
