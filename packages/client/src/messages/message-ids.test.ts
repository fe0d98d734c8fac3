import t from 'tap';
import { compareIds, partitionIn } from './message-ids.ts';

const base64 = (...bytes: number[]) => btoa(String.fromCharCode(...bytes));
const single = base64(8, 7, 16, 5, 24, 2, 48, 0);
const batched = (index: number) => base64(8, 7, 16, 0x80, 1, 24, 2, 32, index, 48, 4);

t.test('compareIds: every form, in ascending order', async (t) => {
  const ascending = [
    [base64(8, 7, 16, ...Array(9).fill(0xff), 1, 24, 2)],
    ['@7:5:2:0'],
    [single, '7:5', '7:5:2', '7:5:-1', '7:5:2:-1'],
    [batched(0), '7:128:0', '7:128:-1:0'],
    ['@7:128:2:1'],
    [batched(1), '7:128:2:1'],
    ['9:0:2:-1', '9:0'],
    ['10:0:1'],
  ].flatMap((forms, rank) => forms.map((id) => ({ id, rank })));
  const pairs = ascending.flatMap((a) => ascending.map((b) => [a, b]));
  t.same(
    pairs.filter(([a, b]) => Math.sign(compareIds(a.id, b.id)) !== Math.sign(a.rank - b.rank)),
    [],
  );
  t.same([partitionIn(single), partitionIn('CAcQBTAA')], [2, -1]);
});

t.test('compareIds: different partitions, and what is no id → BAD_ARGUMENT', async (t) => {
  for (const other of ['8:1:3:0', '@8:1:3:0', base64(8, 8, 16, 1, 24, 3), '', 'latest', 'earliest', '7:', '@7:5:0:0,@8:5:1:0', undefined])
    t.throws(() => compareIds(single, other), { code: 'BAD_ARGUMENT' }, String(other));
});
