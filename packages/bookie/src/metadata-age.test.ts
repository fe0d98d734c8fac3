import { createLedgerRecords, type EmbeddedStore, openEmbeddedStore } from '@daybook/metadata';
import { resolveRollback } from '@daybook/metadata/internal';
import { silentLogger } from '@daybook/runtime';
import { SimClock, SimDisk, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import type { BookieMetadata } from './bookie-api.ts';
import { bookieMetadata } from './registration.ts';
import { SimBookie } from './testing/sim-bookie.ts';
import { metadataOf } from './testing/sim-ledgers.ts';

type Copy = ReadonlyMap<string, Buffer>;
const directory = '/metadata';

/** A bookie, and the folder of its cluster's metadata, of which copies are taken and put back. */
class World {
  readonly sim: SimBookie;
  #disk: SimDisk;
  #store: EmbeddedStore | undefined;

  /** `tellsPosition` is false for stores like ZooKeeper. */
  constructor(tellsPosition: boolean) {
    this.sim = new SimBookie({
      config: { bookieId: 'bookie-1' },
      metadata: ({ clock }): BookieMetadata => {
        const random = new SimRandom(1);
        const metadata = bookieMetadata(this.store, { clock, random, logger: silentLogger, onFailure: (error) => t.fail(String(error)) });
        const { history } = metadata;
        return tellsPosition || history === undefined ? metadata : { ...metadata, history: { ...history, position: 0 } };
      },
    });
    this.#disk = new SimDisk({ clock: new SimClock(this.sim.queue, { name: 'metadata' }) });
  }

  get store(): EmbeddedStore {
    return this.#store as EmbeddedStore;
  }

  get records() {
    return createLedgerRecords(this.store);
  }

  async openStore(): Promise<void> {
    this.#store = await this.sim.queue.complete(openEmbeddedStore({ disk: this.#disk, directory }));
  }

  async copy(): Promise<Copy> {
    const names = (await this.sim.queue.complete(this.#disk.list(directory))).filter((name) => name !== 'lock');
    return new Map(names.map((name) => [name, this.#disk.peek(`${directory}/${name}`) as Buffer]));
  }

  /** Ends the store that is open, and opens one with what was there when the copy was taken. */
  async putBack(copy: Copy): Promise<void> {
    const { queue } = this.sim;
    await queue.complete(this.store.close());
    this.#disk = new SimDisk({ clock: new SimClock(queue, { name: 'metadata' }) });
    await queue.complete(this.#disk.makeDirectory(directory));
    for (const [name, bytes] of copy) {
      const file = await queue.complete(this.#disk.open(`${directory}/${name}`));
      await queue.complete(file.writeAt(0, bytes));
      await queue.complete(file.close());
    }
    await this.openStore();
  }

  /** A ledger with ten entries, made as a broker makes it. */
  async makeLedger(): Promise<number> {
    const { queue } = this.sim;
    const id = await queue.complete(this.records.nextLedgerId());
    await queue.complete(this.records.create(id, metadataOf(['bookie-1' as never])));
    const code = await this.sim.append({ ledger: id, first: 0, count: 10 });
    if (code !== 'OK') throw new Error(code);
    return id;
  }

  async holds(ledgers: readonly number[]): Promise<boolean> {
    for (const id of ledgers) if ((await this.sim.read(id, [0, 9])).entries.length !== 2) return false;
    return true;
  }
}

for (const tellsPosition of [true, false]) {
  const name = tellsPosition ? 'a store that tells its position' : 'a store that does not, as ZooKeeper';
  t.test(`metadata age: every earlier copy, ${name} → refused, however often; with the newest one everything is there`, async (t) => {
    const world = new World(tellsPosition);
    const { sim } = world;
    await world.openStore();
    await sim.start();
    const copies = [await world.copy()];
    const ledgers: number[] = [];
    for (let i = 0; i < 6; i++) {
      ledgers.push(await world.makeLedger());
      if (i === 3) await sim.flush();
      copies.push(await world.copy());
      if (!tellsPosition) continue;
      await sim.queue.complete(world.store.put(`/topics/${i}`, Buffer.from('x'), 'absent'));
      copies.push(await world.copy());
    }
    // Also what only the journal has counts. What came to the metadata alone since the last checkpoint is told by a clean end.
    if (tellsPosition) await sim.close();
    else sim.disk.kill();
    const newest = copies.pop() as Copy;
    for (const [i, copy] of copies.entries()) {
      await world.putBack(copy);
      for (let attempt = 0; attempt < (i === 0 ? 20 : 2); attempt++) {
        await t.rejects(sim.start(), { code: 'BOOKIE_METADATA_OLDER', message: /acceptOlderMetadata=true/ }, `copy ${i}`);
        sim.disk.kill();
      }
    }
    await world.putBack(newest);
    await sim.start();
    await sim.collect();
    t.ok(await world.holds(ledgers));
    await sim.close();
  });
}

t.test('metadata age: older state accepted → ids go on above all, unknown ledgers outlive garbage collection until they are dropped', async (t) => {
  const world = new World(true);
  const { sim } = world;
  await world.openStore();
  await sim.start();
  const known = [await world.makeLedger(), await world.makeLedger()];
  const older = await world.copy();
  const unknown = [await world.makeLedger(), await world.makeLedger(), await world.makeLedger()];
  await sim.close();
  await world.putBack(older);

  sim.config = { ...sim.config, acceptOlderMetadata: true };
  await sim.start();
  sim.config = { ...sim.config, acceptOlderMetadata: false };
  const later = await world.makeLedger();
  t.ok(later > (unknown.at(-1) as number), `ledger ${later}`);
  await sim.queue.runFor(1000);
  await sim.collect({ major: true });
  t.ok(await world.holds([...known, ...unknown, later]));
  await sim.queue.complete(resolveRollback(world.store, later));
  await sim.queue.runFor(1000);

  // Over restarts, too; and what this metadata did know is deleted as ever.
  await sim.restart();
  const [deleted] = known.splice(0, 1) as [number];
  await sim.queue.complete(world.records.delete(deleted as never));
  await sim.queue.runFor(1000);
  await sim.collect({ major: true });
  t.equal((await sim.read(deleted, [0])).code, 'NO_LEDGER');
  t.ok(await world.holds([...known, ...unknown, later]));
  const bookie = sim.bookie as NonNullable<typeof sim.bookie>;
  t.strictSame(await sim.queue.complete(bookie.unknownLedgers()), unknown);

  const [dropped] = unknown.splice(1, 1) as [number];
  t.strictSame(await sim.queue.complete(bookie.unknownLedgers([dropped])), unknown);
  await sim.restart();
  await sim.queue.runFor(1000);
  await sim.collect({ major: true });
  t.equal((await sim.read(dropped, [0])).code, 'NO_LEDGER');
  t.ok(await world.holds([...known, ...unknown, later]));
  await sim.close();
});

t.test('metadata age: accepted at another bookie → this one starts, and keeps what it does not know', async (t) => {
  const world = new World(false);
  const { sim } = world;
  await world.openStore();
  await sim.start();
  const known = [await world.makeLedger()];
  const older = await world.copy();
  const unknown = [await world.makeLedger()];
  await sim.close();
  await world.putBack(older);
  const { history } = bookieMetadata(world.store, { clock: sim.clock, random: new SimRandom(1), logger: silentLogger, onFailure: () => undefined });
  await sim.queue.complete(history?.ids.goOnAbove(0) as Promise<void>);
  await sim.start();
  await sim.queue.runFor(1000);
  await sim.collect({ major: true });
  t.ok(await world.holds([...known, ...unknown]));

  // The newest metadata is found after all: its ledgers are like any other again.
  await sim.queue.complete(world.records.create(unknown[0] as never, metadataOf(['bookie-1' as never])));
  await sim.collect();
  t.strictSame(await sim.queue.complete((sim.bookie as NonNullable<typeof sim.bookie>).unknownLedgers()), []);
  await sim.close();
});
