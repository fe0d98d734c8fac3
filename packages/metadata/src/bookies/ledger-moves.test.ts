import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { watchLedgerMoves } from './ledger-moves.ts';
import { recordZone, updatePlacementFacts } from './placement-facts.ts';
import { RebalancingRecord } from './rebalancing.ts';

t.test('a rebalance or a placement repair, and its end → reported; other notifications → not', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const store = new MemoryTree().openSession({ clock: new SimClock(queue) });
  let count = 0;
  const watch = watchLedgerMoves(store, () => count++);
  const isReported = async (change: Promise<void>): Promise<boolean> => {
    count = 0;
    await queue.complete(change);
    await queue.runFor(1_000);
    return count > 0;
  };
  const misplace = (count: number) => updatePlacementFacts(store, () => ({ misplaced: { count } }));
  const rebalancing = new RebalancingRecord(store);
  t.notOk(await isReported(recordZone(store, 'b1', 'a')));
  t.ok(await isReported(rebalancing.start(1)));
  t.ok(await isReported(rebalancing.stop()));
  t.ok(await isReported(misplace(3)));
  t.ok(await isReported(misplace(0)));
  t.notOk(await isReported(recordZone(store, 'b2', 'b')));
  watch.stop();
  t.notOk(await isReported(misplace(1)));
});
