import t from 'tap';
import { parseExact, stringifyExact } from '../base/exact-json.ts';
import { recordSchema } from './record-schema.ts';

const node = {
  type: 'record',
  name: 'Node',
  namespace: 'graph',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'weight', type: ['null', 'double'] },
    { name: 'links', type: ['null', { type: 'map', values: { type: 'array', items: 'graph.Node' } }] },
  ],
} as const;
const text = '{"id":-9223372036854775808,"weight":10000000000000000,"links":{"a":[{"id":1}]}}';

t.test('recordSchema: a long beyond 2^53 → a bigint; other numbers stay numbers', async (t) => {
  t.strictSame(recordSchema(node).parse(parseExact(text)), { id: -(2n ** 63n), weight: 1e16, links: { a: [{ id: 1 }] } });
  t.throws(() => recordSchema(node).parse({ id: 2n ** 63n }), /id is not a valid long: 9223372036854775808/);
});

t.test('recordSchema: longs as bigints → every long is one, and the value is written back unchanged', async (t) => {
  const value = recordSchema(node, { longs: 'bigint' }).parse(parseExact(text));
  t.equal(value.id + 1n, 1n - 2n ** 63n);
  t.strictSame(value.links, { a: [{ id: 1n }] });
  t.equal(stringifyExact(value), text);
});

t.test('exact JSON: strings and fractions that resemble longs are left alone', async (t) => {
  const value = ['bigint0:5', '"9007199254740993', 0.30000000000000004, 9007199254740993n];
  t.strictSame(parseExact(stringifyExact(value)), value);
});
