import { createHash } from 'node:crypto';
import { atOnce } from '@daybook/runtime/internal';
import t from 'tap';
import { hashed, mayContain, pageOf, RunBuilder, recordsOf } from './record-pages.ts';

const keyOf = (index: number): string => createHash('sha256').update(`${index}`).digest('base64url').slice(0, 22);

t.test('a run → each key has its records on one page, and the filter rejects nearly all others', async (t) => {
  const builder = new RunBuilder();
  const recordsFor = (index: number) => ['', `${index}`].map((value) => ({ key: keyOf(index), storedAtMs: index, value }));
  const indexes = [...Array(2500).keys()];
  for (const record of indexes.flatMap(recordsFor)) builder.add(record);
  const [filter, ...pages] = atOnce(builder.entries());
  const find = (index: number) => {
    const key = hashed(keyOf(index));
    return mayContain(filter, key) ? [...recordsOf(key.key, pages[pageOf(key, pages.length)].toString('latin1'))] : undefined;
  };
  t.equal(JSON.stringify(indexes.map(find)), JSON.stringify(indexes.map(recordsFor)));
  const others = indexes.map((index) => find(-1 - index)).filter((found) => found !== undefined);
  t.same(others.flat(), []);
  t.ok(others.length < 10);
});
