import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { MemoryTree } from '../memory/memory-store.ts';
import { paths } from '../store/paths.ts';
import { updateBookieRacks, withBookieRack } from './bookie-racks.ts';
import { createBookieTopology } from './bookie-topology.ts';
import { keepZoneRecorded, readPlacementFacts, recordZone, updatePlacementFacts } from './placement-facts.ts';

t.test('topology: zones and explicit racks → the rack wins, an empty one does not, and a damaged record heals', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const store = new MemoryTree().openSession({ clock: new SimClock(queue), random: queue.random });
  await queue.complete(store.put(paths.placementFacts, Buffer.from('{'), 'any'));
  const topology = await queue.complete(createBookieTopology(store));
  const ids = ['b1', 'b2', 'b3', 'b4'];
  await queue.complete(Promise.all(ids.map((id) => recordZone(store, id, 'a'))));
  await queue.complete(recordZone(store, 'b4', undefined));
  for (const [id, rack] of [
    ['b1', '/x/1'],
    ['b2', ''],
  ])
    await queue.complete(updateBookieRacks(store, (all) => withBookieRack(all, 'fast', id, { rack, hostname: '' })));
  await queue.complete(updatePlacementFacts(store, () => ({ crowded: ['b3'] })));
  await queue.runFor(1_000);
  t.strictSame(
    ids.map((id) => topology.locationOf(id)),
    ['/x/1', '/a/default-rack', '/a/default-rack', undefined],
  );
  t.same(
    ids.filter((id) => topology.isCrowded(id)),
    ['b3'],
  );
  topology.close();
});

t.test('topology: the record is damaged while bookies run → each records its zone again', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const store = new MemoryTree().openSession({ clock: new SimClock(queue), random: queue.random });
  const zones = { b1: 'a', b2: 'b' };
  for (const [bookieId, zone] of Object.entries(zones)) await queue.complete(keepZoneRecorded(store, { bookieId, zone, onFailure: t.error }));
  await queue.complete(store.put(paths.placementFacts, Buffer.from('{'), 'any'));
  await queue.runFor(1_000);
  t.same((await queue.complete(readPlacementFacts(store))).zones, zones);
});
