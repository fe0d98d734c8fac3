import t from 'tap';
import { Permits } from './permits.ts';

t.test('permits: window → its size minus what is held; permits mean nothing', async (t) => {
  const permits = new Permits({ kind: 'window', size: 2 });
  permits.take(1);
  permits.add(5);
  t.equal(permits.available, 1);
  permits.take(1);
  t.throws(() => permits.take(1), /room/);
  permits.release(1);
  permits.release(1);
  t.equal(permits.available, 2);
  t.throws(() => permits.release(1), /taken slot/);
});

t.test('permits: credit → what was permitted; releasing gives none back; only positive numbers count', async (t) => {
  const permits = new Permits({ kind: 'credit' });
  t.equal(permits.available, 0);
  permits.add(3);
  for (const count of [0, -2, Number.NaN]) permits.add(count);
  permits.take(1);
  permits.release(1);
  t.equal(permits.available, 2);
  permits.add(Number.MAX_SAFE_INTEGER);
  permits.add(Number.MAX_SAFE_INTEGER);
  t.equal(permits.available, Number.MAX_SAFE_INTEGER);
});
