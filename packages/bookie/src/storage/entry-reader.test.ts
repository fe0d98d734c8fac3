import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { entryOf } from '../testing/batches.js';
import { SimBookie } from '../testing/sim-bookie.js';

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
