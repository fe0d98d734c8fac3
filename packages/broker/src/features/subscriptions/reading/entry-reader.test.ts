import t from 'tap';
import { FairBudget } from '../../../common/memory/fair-budget.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { names, TopicWorld } from '../testing/topic-world.ts';
import { EntryReader } from './entry-reader.ts';

async function open(bytesMax = 4096) {
  const world = await TopicWorld.open();
  const received: StoredEntry[][] = [];
  const wakes = { count: 0 };
  const budget = new FairBudget(world.clock, 1e8);
  const reader: EntryReader = new EntryReader({
    clock: world.clock,
    log: world.log,
    start: world.log.beforeFirst,
    entriesMax: 4,
    bytesMax,
    memory: budget.account('public'),
    isAcknowledged: () => false,
    missed: () => {},
    received: (entries) => {
      received.push([...entries]);
      reader.position = entries.at(-1)!.position;
    },
    wake: () => {
      wakes.count++;
    },
    failed: () => {},
  });
  return { budget, world, reader, received, wakes };
}

t.test('entry reader: a backlog → one read at a time, each twice as large as the last, up to ten times; at the end small again', async (t) => {
  const { world, reader, received } = await open();
  await world.publish(...names('m', 300));
  while (!reader.isWaitingForAppend) {
    reader.readNew(1000);
    t.equal(reader.canRead, reader.isWaitingForAppend);
    await world.settle();
  }
  t.same(
    received.map((entries) => entries.length),
    [4, 8, 16, 32, 40, 40, 40, 40, 40, 40],
  );
  t.equal(reader.entriesMax, 4);
});

t.test('entry reader: at the end → woken once by the next append; closed → never', async (t) => {
  const { world, reader, wakes } = await open();
  reader.readNew(10);
  reader.readNew(10);
  await world.publish('a', 'b');
  t.equal(wakes.count, 1);
  reader.readNew(10);
  await world.settle();
  reader.readNew(10);
  reader.close();
  await world.publish('c');
  t.equal(wakes.count, 1);
  t.equal(world.log.internalStats().waitingCursorsCount, 0);
});

t.test('entry reader: closed during a read → what comes is not handed on', async (t) => {
  const { world, reader, received } = await open();
  await world.publish('a');
  reader.readNew(10);
  reader.close();
  await world.settle();
  t.same(received, []);
});

t.test(
  'entry reader: others use up the memory → small entries come a few at a time, large ones wait; each read gives back what it took',
  async (t) => {
    const { budget, world, reader, received } = await open(1_000_000);
    const memory = budget.account('public');
    await world.publish(...names('m'.repeat(30_000), 10));
    memory.take(budget.bytesMax);
    reader.readNew(4);
    await world.settle();
    t.same([received.length, received[0]?.length], [1, 2]);
    await world.publish(...names('m'.repeat(200_000), 20));
    reader.readNew(4);
    await world.settle();
    t.equal(received.length, 1);
    memory.release(budget.bytesMax);
    await world.settle();
    t.same([received.length, received[1]?.length], [2, 2]);
    t.equal(budget.taken, 0);
    memory.take(budget.bytesMax);
    reader.readNew(4);
    reader.close();
    memory.release(budget.bytesMax);
    await world.settle();
    t.same([received.length, budget.taken], [2, 0]);
  },
);

t.test('entry reader: the position is moved while a read waits for memory → that read delivers nothing', async (t) => {
  const { budget, world, reader, received } = await open(1_000_000);
  await world.publish(...names('m'.repeat(200_000), 3));
  const memory = budget.account('public');
  memory.take(budget.bytesMax);
  reader.moveTo(world.log.next(world.log.beforeFirst));
  reader.readNew(4);
  reader.moveTo(world.log.beforeFirst);
  memory.close();
  await world.settle();
  t.same([received.length, reader.position, reader.canRead], [0, world.log.beforeFirst, true]);
});
