import { stringifyJson } from '@daybook/proto';
import { atOnce } from '@daybook/runtime/internal';
import t from 'tap';
import { slicedJsonAnswer } from './sliced-json.ts';

t.test('JSON in slices → the same text as at once, at any depth', async (t) => {
  const value = { 'ü"': [1n << 60n, null, undefined, {}, []], none: undefined, many: Array(30_000).fill('näme') };
  for (const depth of [0, 1, 2, 5]) t.equal(String(atOnce(slicedJsonAnswer(value, depth)).body), stringifyJson(value));
  t.ok([...slicedJsonAnswer(value, 2)].length > 1);
});
