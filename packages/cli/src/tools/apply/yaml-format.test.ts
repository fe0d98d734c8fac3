import t from 'tap';
import { parseSource } from './yaml-format.js';

t.test('aliases that repeat a long text → refused beyond the limit, and read below it', async (t) => {
  const file = (count: number) => parseSource(`[&text ${'x'.repeat(100_000)}${', *text'.repeat(count)}]`, 'file');
  t.equal(file(100).data().length, 101);
  t.throws(() => file(1000).data(), /exceeds 50000000 characters/);
});
