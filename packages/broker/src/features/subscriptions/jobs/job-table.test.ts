import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { Permits } from '../base/permits.ts';
import { TopicWorld } from '../testing/topic-world.ts';
import { Job } from './job.ts';
import { Jobs } from './jobs.ts';

const ledgerId = 1_000_000;

function consumerOf(worker) {
  return {
    worker,
    heldCount: 0,
    retrying: { count: 0 },
    permits: new Permits({ kind: 'window', size: 1_000_000 }),
    deadLetters: { maxRedeliverCount: 3 },
    session: {},
    release(count) {
      this.heldCount -= count;
    },
  };
}

/** Every third entry is a batch. */
function deliveryOf(entryId) {
  const messagesInBatch = entryId % 3 === 0 ? 3 : undefined;
  return {
    entry: { position: { ledgerId, entryId } },
    message: { metadata: { messagesInBatch, encryptionKeys: [] } },
    messagesCount: messagesInBatch ?? 1,
  };
}

async function open() {
  const world = await TopicWorld.open();
  const cursor = {
    records: [],
    markDelete: { ledgerId: 0, entryId: -1 },
    setRecord: () => {},
    isAcknowledged: () => false,
    unacknowledgedPart: (_, size, { from = 0, countMax }) => [...Array(size).keys()].slice(from, from + countMax),
  };
  return { world, newJobs: () => new Jobs(cursor, world.clock) };
}

t.test('plain deliveries → they share one object, however many there are', async (t) => {
  const jobs = (await open()).newJobs();
  const consumer = consumerOf();
  const items = new Set();
  for (let entryId = 1; entryId < 30_000; entryId += 3) {
    jobs.deliver(deliveryOf(entryId), consumer, undefined);
    items.add(jobs.table.at({ ledgerId, entryId }));
    if (entryId > 1) jobs.finish({ ledgerId, entryId });
  }
  t.same([items.size, jobs.table.size, consumer.heldCount], [1, 0, 1]);
  t.ok([...items][0].positions.length < 100, 'one stuck message keeps no memory for the others');
});

t.test('random transitions → every count is that of the states, and nothing is left in the end', async () => {
  const { world, newJobs } = await open();
  const kinds = ['deliver', 'deliver', 'start', 'extend', 'fail', 'release', 'abandon', 'giveUp', 'crash', 'runNow', 'finish', 'tick'];
  const step = fc.record({ kind: fc.constantFrom(...kinds), entryId: fc.nat(6), index: fc.nat(2), who: fc.nat(1) });
  const property = fc.asyncProperty(fc.array(step, { minLength: 30, maxLength: 80 }), async (steps) => {
    const jobs = newJobs();
    const { table } = jobs;
    const consumers = [consumerOf(), consumerOf({ state: { kind: 'working' } })];
    for (const { kind, entryId, index, who } of steps) {
      const consumer = consumers[who];
      const position = { ledgerId, entryId };
      const ref = entryId % 3 === 0 ? { ...position, batch: { index, size: 3 } } : position;
      const held = () => jobs.heldOf({ ...position, batchIndexes: ref.batch && [index] }, consumer);
      const isFree = table.at(position) === undefined || (table.find(position)?.isFree && !table.find(position).batch?.parts);
      if (kind === 'deliver' && isFree) jobs.deliver(deliveryOf(entryId), consumer, who === 0 ? world.clock.monoMs() + 150 : undefined);
      else if (kind === 'start') jobs.start({ ref, count: table.find(position, index)?.failuresCount ?? 0 }, consumers[1]);
      else if (kind === 'extend') for (const job of held()) jobs.extend(job, 150);
      else if (kind === 'fail') for (const job of held()) jobs.fail(job, 'busy', index * 100);
      else if (kind === 'release' || kind === 'abandon' || kind === 'giveUp') for (const job of held()) jobs[kind](job);
      else if (kind === 'crash') jobs.takeBack(consumer, { hasCrashed: true });
      else if (kind === 'runNow') jobs.runNow(ref);
      else if (kind === 'finish') jobs.finish(position);
      else if (kind === 'tick') await world.advance(100).then(() => jobs.tick());
      const counts = { waiting: 0, running: 0, retrying: 0, dead: 0 };
      const heldCounts = [0, 0];
      table.forEach((_, item) => {
        const messagesCount = item instanceof Job ? item.messagesCount : 1;
        if (item.holder !== undefined || item.state !== 'waiting') counts[item.state] += messagesCount;
        if (item.holder !== undefined) heldCounts[consumers.indexOf(item.holder)] += messagesCount;
      });
      assert.deepEqual(
        [Object.values(table.counts).map(({ messagesCount }) => messagesCount), consumers.map(({ heldCount }) => heldCount)],
        [Object.values(counts), heldCounts],
      );
    }
    jobs.finishUpTo(undefined);
    const left = [
      table.size,
      table.count,
      table.crashedCount,
      ...consumers.map(({ retrying }) => retrying.count),
      ...Object.values(table.counts).map(({ count }) => count),
    ];
    assert.deepEqual([new Set(left), table.retries.nextMs, table.deadlines.nextMs], [new Set([0]), undefined, undefined]);
  });
  await fc.assert(property);
});
