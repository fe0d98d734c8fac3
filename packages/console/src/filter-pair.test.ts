import t from 'tap';
import { pairIn } from './filter-pair.ts';

t.test('a name, or a name and a value → both parts, with quoted text taken literally', async (t) => {
  t.equal(pairIn(' '), undefined);
  for (const [text, name, value] of [
    ['order', 'order', undefined],
    [' a.b == 7 ', 'a.b', '7'],
    ['a=', 'a', ''],
    ['url=/x?a=1&b=2', 'url', '/x?a=1&b=2'],
    ['dish=fish and chips', 'dish', 'fish and chips'],
    ['"a>b"=" <c>"', 'a>b', ' <c>'],
  ] as const)
    t.same(pairIn(text), { name, value }, text);
});

t.test('a colon or a space in place of the equals sign → a hint', async (t) => {
  for (const text of ['orderId: A-1', 'orderId:A-1', '"orderId": "A-1"', '{"orderId":"A-1"}', 'orderId A-1'])
    t.throws(() => pairIn(text), /Write name=value/, text);
  t.same([pairIn('"app:source"')?.name, pairIn('app:source=web')?.name], ['app:source', 'app:source']);
});

t.test('any other operator → refused', async (t) => {
  for (const text of ['order>7000', 'a < 1', 'a>=1', 'a!=1', 'a<>1', 'a=>1', 'a~x', 'a=~x', '!a', 'a gt 1', 'a=1 AND b=2'])
    t.throws(() => pairIn(text), /is not supported/, text);
  t.throws(() => pairIn('=1'), /must be a name/);
});
