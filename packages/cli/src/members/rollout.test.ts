import type { LedgerRecords } from '@daybook/metadata';
import { bookieId, type LedgerId } from '@daybook/proto';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { type RolloutOptions, rolloutObstacle } from './rollout.ts';

/** What the cluster says, as the test sets it: which ledgers are marked, and whom they name. */
function asked(state: { isLimbo: boolean; isMisplaced?: boolean; marked: Record<number, readonly string[]> }) {
  const queue = new EventQueue({ seed: 1 });
  const list = async function* () {
    for (const id of Object.keys(state.marked)) yield Number(id) as LedgerId;
  };
  const options = {
    bookie: { identity: { bookieId: bookieId('b1') }, status: () => ({ isLimbo: state.isLimbo }) },
    records: { read: async (id: LedgerId) => ({ metadata: { segments: [{ ensemble: state.marked[id] }] } }) } as unknown as LedgerRecords,
    tools: async () => ({ underReplication: { list, read: async () => ({ mark: { isMisplaced: state.isMisplaced, replicas: [] } }) } }),
    clock: new SimClock(queue),
  } as unknown as RolloutOptions;
  return { obstacle: rolloutObstacle(options), queue };
}

t.test('rollout: all copies there, or missing only elsewhere → the next bookie may be restarted', async (t) => {
  t.equal(await asked({ isLimbo: false, marked: {} }).obstacle(), undefined);
  t.equal(await asked({ isLimbo: false, marked: { 7: ['b2', 'b3'] } }).obstacle(), undefined);
  t.equal(await asked({ isLimbo: false, isMisplaced: true, marked: { 7: ['b1'] } }).obstacle(), undefined);
});

t.test('rollout: in limbo, or a ledger of its own lacks a copy → not yet, and why; after ten minutes it goes on', async (t) => {
  t.match(await asked({ isLimbo: true, marked: {} }).obstacle(), /limbo/);
  const { obstacle, queue } = asked({ isLimbo: false, marked: { 7: ['b2', 'b3'], 8: ['b1', 'b2'] } });
  t.match(await obstacle(), /ledger 8/);
  t.match(await asked({ isLimbo: false, marked: Object.fromEntries(Array.from({ length: 101 }, (_, id) => [id, ['b2']])) }).obstacle(), /many/);
  await queue.runFor(601_000);
  t.equal(await obstacle(), undefined);
});
