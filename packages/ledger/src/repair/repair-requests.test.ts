import type { BookieId, LedgerId } from '@daybook/proto';
import t from 'tap';
import type { LedgerWriter } from '../base/ledger-api.ts';
import { payloadOf, RepairWorld } from './testing/repair-world.ts';

/** The audits that would find it in the end are off. */
const quiet = { auditorPeriodicCheckIntervalMs: 0, auditorReplicasCheckIntervalMs: 0 };

const password = Buffer.from('secret');

/** Its metadata takes a while to answer, so that entries are confirmed before a bookie's place is given away. */
async function openWriter(world: RepairWorld): Promise<LedgerWriter> {
  return world.run(world.addNode({ delayMsMax: 20 }).client.create({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 2, password }));
}

/** Confirmed entries more. */
async function push(world: RepairWorld, writer: LedgerWriter, count: number): Promise<void> {
  for (let i = 0; i < count; i++) writer.push(payloadOf(writer.ledgerId, writer.lastAddPushed + 1));
  await world.until(() => writer.lastAddConfirmed === writer.lastAddPushed, 10_000);
}

/** Entries 0 to `last` that a bookie does not hold. */
function lacked(world: RepairWorld, bookieId: string, ledgerId: LedgerId, last: number): number[] {
  const bookie = world.cluster.bookie(bookieId as BookieId);
  return Array.from({ length: last + 1 }, (_, id) => id).filter((id) => !bookie.holds(ledgerId, id));
}

for (const bookiesCount of [3, 5]) {
  t.test(
    `missing copies: a bookie of ${bookiesCount} is away for a moment while a ledger is written → soon it has what it missed, though nobody closes the ledger`,
    async (t) => {
      const world = new RepairWorld({ bookiesCount });
      const repair = await world.autoRecovery(quiet);
      const writer = await openWriter(world);
      await push(world, writer, 10);
      const [name = ''] = await world.ensemble(writer.ledgerId);
      // Its connections break, and nobody knows yet that it is gone.
      world.cluster.bookie(name).crash();
      await push(world, writer, 10);
      await world.runFor(300);
      world.cluster.bookie(name).start();
      await world.runFor(10_000);
      await push(world, writer, 10);
      await world.runFor(10_000);
      t.same(await world.holes(writer.ledgerId), [], 'parts that nobody writes any more');
      const { state, segments } = await world.metadata(writer.ledgerId);
      t.equal(state, 'OPEN');
      for (const bookieId of segments.at(-1)?.ensemble ?? [])
        t.same(
          lacked(world, bookieId, writer.ledgerId, 29).filter((id) => id >= (segments.at(-1)?.firstEntryId ?? 0)),
          [],
        );
      if (bookiesCount === 3) t.same(lacked(world, name, writer.ledgerId, 29), []);
      await world.run(repair.close());
    },
  );
}

t.test(
  'missing copies: the bookie is not back yet, and nobody says that it is lost → nothing moves to others; it is given what it missed later',
  async (t) => {
    const world = new RepairWorld({ bookiesCount: 5 });
    const repair = await world.autoRecovery({ ...quiet, lostBookieRecoveryDelaySeconds: 60 });
    const writer = await openWriter(world);
    await push(world, writer, 10);
    const before = await world.ensemble(writer.ledgerId);
    const [name = ''] = before;
    world.cluster.kill(name);
    await push(world, writer, 10);
    await world.runFor(10_000);
    t.same(await world.ensemble(writer.ledgerId), before);
    world.cluster.restart(name);
    await world.runFor(10_000);
    t.same(await world.ensemble(writer.ledgerId), before);
    t.same(await world.holes(writer.ledgerId), []);
    await world.run(repair.close());
  },
);

t.test('missing copies: a ledger is closed while a bookie is away → marked, and it has them when it is back', async (t) => {
  const world = new RepairWorld({ bookiesCount: 3 });
  const repair = await world.autoRecovery(quiet);
  const writer = await openWriter(world);
  const [name = ''] = await world.ensemble(writer.ledgerId);
  world.cluster.bookie(name).crash();
  await push(world, writer, 10);
  await world.run(writer.close());
  world.cluster.bookie(name).start();
  await world.runFor(10_000);
  t.same(await world.holes(writer.ledgerId), []);
  await world.run(repair.close());
});

t.test(
  'missing copies: entries are written without a pause while a bookie comes back → it has all of them soon, though nobody closes the ledger',
  async (t) => {
    const world = new RepairWorld({ bookiesCount: 3 });
    const repair = await world.autoRecovery(quiet);
    const writer = await openWriter(world);
    const [name = ''] = await world.ensemble(writer.ledgerId);
    const writeOn = async (turnsCount: number) => {
      for (let i = 0; i < turnsCount; i++) {
        writer.push(payloadOf(writer.ledgerId, writer.lastAddPushed + 1));
        await world.runFor(2);
      }
    };
    await writeOn(10);
    world.cluster.bookie(name).crash();
    await writeOn(50);
    world.cluster.bookie(name).start();
    await writeOn(500);
    await world.runFor(10_000);
    t.notOk(writer.isDegraded);
    t.same(lacked(world, name, writer.ledgerId, writer.lastAddConfirmed), []);
    await world.run(repair.close());
  },
);
