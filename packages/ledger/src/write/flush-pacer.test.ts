import t from 'tap';
import { ledgerOptions, SimWorld, Told } from '../testing/sim-world.ts';

/** Counts the batches that one bookie gets of each ledger. */
async function started(isPaced: boolean) {
  const world = new SimWorld({ delayMs: 0.3 });
  const batches = new Map();
  const [bookie] = world.cluster.bookies.values();
  const connect = bookie.connect.bind(bookie);
  bookie.connect = () => {
    const connection = connect();
    const append = connection.service.append.bind(connection.service);
    connection.service.append = (batch, done) => {
      batches.set(batch.ledgerId, (batches.get(batch.ledgerId) ?? 0) + 1);
      append(batch, done);
    };
    return connection;
  };
  const { client } = world.cluster.connect({ options: { isPaced } });
  const create = () => world.run(client.create(ledgerOptions(3, 3, 2)));
  return { world, batches, create };
}

async function stream(world, writer, { count, bytes = 1000, gapMs = 0.5 }) {
  for (let index = 0; index < count; index++) {
    writer.push(Buffer.alloc(bytes));
    // Real senders are uneven.
    await world.runFor(index % 50 === 0 ? gapMs / 5 : gapMs);
  }
}

t.test('a stream of entries → is paced only if it is steady and small, and the option allows it', async (t) => {
  const batchesOf = async (isPaced, load) => {
    const { world, batches, create } = await started(isPaced);
    const writer = await create();
    const told = new Told(writer);
    await stream(world, writer, { count: 2000, ...load });
    await world.runFor(50);
    t.equal(told.confirmed, 1999);
    return batches.get(writer.ledgerId);
  };
  const paced = await batchesOf(true, {});
  t.ok(paced < 700, `${paced} batches`);
  t.equal(await batchesOf(false, {}), 2000);
  t.equal(await batchesOf(true, { gapMs: 1 }), 2000, 'too few entries to group');
  t.equal(await batchesOf(true, { bytes: 20_000 }), 2000, 'large entries');
});

for (const [title, writersCount, perWriter, hasStream] of [
  ['alone', 1, 1, false],
  ['beside a steady stream', 1, 1, true],
  ['ten on one ledger', 1, 10, false],
]) {
  t.test(`producers that wait for each receipt, ${title} → keep their rate`, async (t) => {
    const appendsWith = async (isPaced) => {
      const { world, create } = await started(isPaced);
      const other = await create();
      let count = 0;
      const write = async (writer) => {
        for (;;) {
          await writer.append(Buffer.alloc(100));
          count++;
        }
      };
      for (let index = 0; index < writersCount; index++) {
        const writer = await create();
        for (let producer = 0; producer < perWriter; producer++) write(writer).catch(() => {});
      }
      await (hasStream ? stream(world, other, { count: 16_000, gapMs: 0.25 }) : world.runFor(2000));
      return count;
    };
    const paced = await appendsWith(true);
    const immediate = await appendsWith(false);
    t.ok(immediate > 200 && paced > 0.95 * immediate, `${paced} against ${immediate}`);
  });
}
