import t from 'tap';
import { pastTimeMs } from './past-time.ts';

const nowMs = Date.UTC(2030, 2, 10, 12);

t.test('pastTimeMs: ages, zoned times and milliseconds are read; ambiguous and future times are refused', async (t) => {
  for (const text of ['2h', '120m', '2030-03-10T10:00Z', '2030-03-10 11:00:00.000+01:00', String(nowMs - 7_200_000)])
    t.equal(pastTimeMs(text, nowMs), nowMs - 7_200_000, text);
  t.equal(pastTimeMs('Earliest', nowMs), 0);
  for (const text of ['10', '1899367200', '2030-03-10', '2030-03-10T10:00', '2030-02-30T10:00Z', '01/02/2030', '1M'])
    t.throws(() => pastTimeMs(text, nowMs), /expected an age/, text);
  t.throws(() => pastTimeMs('2031-01-01T00:00Z', nowMs), /future/);
});
