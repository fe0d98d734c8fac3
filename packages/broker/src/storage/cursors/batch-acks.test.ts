import * as fc from 'fast-check';
import t from 'tap';
import { position } from '../testing/log-world.ts';
import { BatchAcks } from './batch-acks.ts';

const at = position(14, 3);

t.test('parts of batches: any acknowledgements, stored and read back in between → as in a set', async () => {
  const size = fc.integer({ min: 1, max: 200 });
  await fc.assert(
    fc.property(
      size,
      fc.array(fc.oneof(fc.array(fc.nat(220), { maxLength: 70 }), fc.record({ firstCount: fc.nat(220) }), fc.constant('stored' as const))),
      (size, steps) => {
        let acks = new BatchAcks();
        const model = new Set<number>();
        for (const step of steps) {
          if (step === 'stored') {
            const records = acks.toRecords();
            acks = new BatchAcks();
            for (const record of records) acks.restore(record);
            continue;
          }
          const before = model.size;
          const indexes = 'firstCount' in step ? Array.from({ length: step.firstCount }, (_, index) => index) : step;
          for (const index of indexes) if (index < size) model.add(index);
          const { addedCount, isDone } = acks.add(at, step, size);
          if (addedCount !== model.size - before) throw new Error(`${addedCount} added, not ${model.size - before}`);
          if (isDone !== (model.size === size && addedCount > 0)) throw new Error(`done: ${isDone}`);
          // Then the entry is acknowledged, and nothing more is asked.
          if (isDone) return acks.isEmpty;
          t.same(
            acks.acknowledged(at, size),
            [...model].sort((a, b) => a - b),
          );
        }
        return true;
      },
    ),
  );
});

t.test('parts of batches: as Pulsar stores them → a bit for each message that is left', async (t) => {
  const acks = new BatchAcks();
  acks.add(at, [1, 66], 70);
  acks.add(position(14, 2), [1], 2);
  t.same(acks.toRecords(), [
    { position: position(14, 2), deleteSet: [1n] },
    { position: at, deleteSet: [-3n, 0b111011n] },
  ]);
  acks.forgetUpTo(position(14, 2));
  t.equal(acks.toRecords().length, 1);
});

t.test('parts of batches: more than are kept durably → the oldest', async (t) => {
  const acks = new BatchAcks();
  for (let entry = 10_100; entry >= 0; entry--) acks.add(position(14, entry), [0], 10);
  const records = acks.toRecords();
  t.equal(records.length, 10_000);
  t.same(records.at(-1)?.position, position(14, 9_999));
});

t.test('parts of very large batches → recorded up to a limit, which a finished batch makes room in', async (t) => {
  const acks = new BatchAcks();
  const added = Array.from({ length: 100 }, (_, entryId) => acks.add(position(1, entryId), [5], 870_000).addedCount);
  t.equal(added.indexOf(0), 77);
  t.equal(acks.add(at, [5], 1000).addedCount, 1, 'an ordinary batch');
  t.same(acks.unacknowledged(position(1, 0), 870_000, 4, 2), [4, 6]);
  t.same(acks.add(position(1, 0), { firstCount: 870_000 }, 870_000), { addedCount: 869_999, isDone: true });
  t.equal(acks.add(position(1, 77), [5], 870_000).addedCount, 1);
});
