import { SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { LogWorld, smallOptions } from '../testing/log-world.ts';

async function open(world, settings = {}) {
  const broker = world.broker({ cursorBurstWritesMax: 0, ...settings });
  const log = await world.settle(broker.logs.open('tenant/ns/persistent/topic', smallOptions));
  return { broker, log, cursor: await world.settle(log.openCursor('s', log.beforeFirst)) };
}

for (const [keysCount, valueLength] of [
  [5, 10],
  [2000, 200],
]) {
  t.test(`up to ${keysCount} records, with crashes and closes → the next owner has those of the last flush`, async (t) => {
    const random = new SimRandom(Number(process.env.TEST_SEED ?? 1));
    const world = new LogWorld();
    const expected = new Map();
    for (let round = 0; round < 6; round++) {
      const { broker, log, cursor } = await open(world, { cursorEntriesPerLedgerMax: 30 });
      t.same(new Map(cursor.records), expected);
      for (let flush = 0; flush < 40; flush++) {
        for (let change = 0; change <= keysCount / 5; change++) {
          const key = `${random.u32() % keysCount}`;
          const value = random.u32() % 3 === 0 ? undefined : `"${round}.${flush}`.padEnd(valueLength, 'é');
          cursor.setRecord(key, value);
          if (value === undefined) expected.delete(key);
          else expected.set(key, value);
        }
        await world.settle(cursor.flush());
      }
      if (round % 3 === 2) await world.settle(log.close());
      else broker.crash();
    }
  });
}

t.test('one change among many records → one more entry, not all of them again', async (t) => {
  const world = new LogWorld();
  const { cursor } = await open(world);
  for (let key = 0; key < 5000; key++) cursor.setRecord(`${key}`, 'x'.repeat(100));
  await world.settle(cursor.flush());
  const { cursorLedgerLastEntryId: before } = cursor.stats();
  t.ok(before >= 3, 'all records take several entries');
  for (let key = 0; key < 10; key++) {
    cursor.setRecord(`${key}`, undefined);
    await world.settle(cursor.flush());
  }
  t.equal(cursor.stats().cursorLedgerLastEntryId, before + 10);
});

t.test('dropHistory → the ledger with the removed records is replaced, and the others stay', async (t) => {
  const world = new LogWorld();
  const { broker, cursor } = await open(world);
  for (const key of ['erased', 'kept']) cursor.setRecord(key, 'reason');
  await world.settle(cursor.flush());
  cursor.setRecord('erased', undefined);
  const { cursorLedgerId } = cursor.stats();
  await world.settle(cursor.dropHistory());
  t.not(cursor.stats().cursorLedgerId, cursorLedgerId);
  broker.crash();
  t.same([...(await open(world)).cursor.records], [['kept', 'reason']]);
});
