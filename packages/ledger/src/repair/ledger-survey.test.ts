import type { BookieId, EntryId, LedgerId, LedgerMetadata } from '@daybook/proto';
import t from 'tap';
import { surveyLedger } from './ledger-survey.ts';
import { RepairWorld } from './testing/repair-world.ts';

function survey(world: RepairWorld, ledgerId: LedgerId, record: LedgerMetadata) {
  const services = [...world.cluster.bookies.values()].map((bookie) => bookie.connect().service);
  return world.run(surveyLedger(services, { ledgerId, record, fences: true }));
}

t.test('an intact closed ledger keeps its record, and an open one ends where it would have been closed', async (t) => {
  const world = new RepairWorld();
  const ledgerId = await world.ledger({ count: 20, quorum: [3, 2, 2] });
  const closed = await world.metadata(ledgerId);
  t.equal((await survey(world, ledgerId, closed)).record, closed);
  const { record, needsRepair } = await survey(world, ledgerId, { ...closed, state: 'OPEN', lastEntryId: -1 as EntryId, length: 0 });
  t.strictSame({ record, needsRepair }, { record: closed, needsRepair: false });
});

t.test('entries on bookies that the record does not name are found', async (t) => {
  const world = new RepairWorld();
  const ledgerId = await world.ledger({ count: 20, quorum: [2, 2, 2] });
  const closed = await world.metadata(ledgerId);
  const holders = await world.ensemble(ledgerId);
  const ensemble = ['b1', 'b2', 'b3', 'b4'].filter((name) => !holders.includes(name)) as BookieId[];
  const { record } = await survey(world, ledgerId, { ...closed, state: 'OPEN', segments: [{ firstEntryId: 0 as EntryId, ensemble }] });
  t.equal(record?.lastEntryId, 19);
  t.strictSame(record?.segments[0]?.ensemble.toSorted(), holders.toSorted());
});

t.test('a gap before an acknowledged entry makes a ledger incomplete instead of shorter', async (t) => {
  const world = new RepairWorld();
  const ledgerId = await world.ledger({ count: 20 });
  const closed = await world.metadata(ledgerId);
  const [first, ...others] = await world.ensemble(ledgerId);
  for (const name of others) world.cluster.bookie(name).forget(ledgerId, 5);
  t.match(await survey(world, ledgerId, closed), { record: { lastEntryId: 19 }, needsRepair: true });
  world.cluster.bookie(first as string).forget(ledgerId, 5);
  t.equal((await survey(world, ledgerId, closed)).record, undefined);
  const segments = [...closed.segments, { firstEntryId: 10 as EntryId, ensemble: closed.segments[0]?.ensemble ?? [] }];
  t.equal((await survey(world, ledgerId, { ...closed, state: 'OPEN', segments })).record, undefined);
});

t.test('a bookie that does not answer is not taken for empty', async (t) => {
  const world = new RepairWorld();
  const ledgerId = await world.ledger({ count: 3 });
  const record = await world.metadata(ledgerId);
  world.cluster.kill('b2');
  await t.rejects(survey(world, ledgerId, record), { code: 'REPAIR_BOOKIE_SILENT', message: /bookie b2/ });
});

t.test('one damaged response from each replica does not make a ledger incomplete', async (t) => {
  const world = new RepairWorld();
  const ledgerId = await world.ledger({ count: 3 });
  const closed = await world.metadata(ledgerId);
  const services = [...world.cluster.bookies.values()].map((bookie) => {
    const { service } = bookie.connect();
    let readsCount = 0;
    const read = async (request) => {
      const response = await service.read(request);
      return readsCount++ > 0 ? response : { ...response, entries: response.entries.map((entry) => entry.map((byte) => byte ^ 1)) };
    };
    return { bookieId: service.bookieId, listEntries: (id) => service.listEntries(id), read };
  });
  const { record } = await world.run(surveyLedger(services, { ledgerId, record: { ...closed, state: 'OPEN' }, fences: false }));
  t.strictSame(record, closed);
});
