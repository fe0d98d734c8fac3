import { paths } from '@daybook/metadata';
import type { BookieId, LedgerId } from '@daybook/proto';
import t from 'tap';
import { largeWeight, RepairQueue } from './repair-queue.ts';
import { ReplicationWorker } from './replication-worker.ts';
import { RepairWorld } from './testing/repair-world.ts';

const b1 = 'b1' as BookieId;

t.test('many marks → a few listings, no refused write, and no key is left', async (t) => {
  const world = new RepairWorld();
  const node = world.addNode();
  const tools = await world.tools(node);
  const { session } = node;
  const counts = { listed: 0, refused: 0 };
  const children = session.children.bind(session);
  session.children = async (path) => {
    const names = await children(path);
    if (path.startsWith(paths.underreplicatedLedgers)) counts.listed += names.length;
    return names;
  };
  for (const method of ['put', 'delete']) {
    const write = session[method].bind(session);
    session[method] = (...call) => {
      const result = write(...call);
      result.catch(() => counts.refused++);
      return result;
    };
  }
  for (let id = 0; id < 300; id++) await world.run(tools.underReplication.mark(id as LedgerId, [b1]));
  const worker = new ReplicationWorker(tools);
  worker.start();
  await world.runFor(3_000);
  await world.run(worker.close());
  t.same(await world.run(children(paths.underreplicatedLedgers)), []);
  t.ok(counts.listed < 3 * 300, `${counts.listed} names listed`);
  t.equal(counts.refused, 0);
});

t.test('room for two large ledgers → two large ones, or many small ones', async (t) => {
  const world = new RepairWorld();
  const { underReplication, records } = await world.tools();
  const stored = await world.run(records.read(await world.ledger({ count: 1 })));
  for (let id = 0; id < 50; id++) await world.run(underReplication.mark(id as LedgerId, [b1]));
  const takenCount = async (change: object): Promise<number> => {
    const queue = new RepairQueue(underReplication, { read: async () => ({ ...stored, metadata: { ...stored.metadata, ...change } }) });
    const works = await world.run(queue.take(2 * largeWeight));
    for (const { lock } of works) await world.run(lock.release());
    return works.length;
  };
  t.equal(await takenCount({}), 2 * largeWeight);
  t.equal(await takenCount({ length: 2 ** 20 }), 2);
  t.equal(await takenCount({ state: 'OPEN', segments: [0, 1_000].map((firstEntryId) => ({ firstEntryId, ensemble: [b1] })) }), 2);
});
