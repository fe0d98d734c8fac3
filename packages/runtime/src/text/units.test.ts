import t from 'tap';
import { bytesText, durationText, parseDurationMs } from './units.ts';

t.test('sizes and durations are printed in their largest unit', async (t) => {
  t.same([0, 1023.2, 1024, 1.5 * 2 ** 20, 2 ** 60].map(bytesText), ['0 B', '1023 B', '1.0 KiB', '1.5 MiB', '1024.0 PiB']);
  t.same([-5000, 400, 59_600, 200_000, 7_205_000, 90_061_000].map(durationText), ['0 s', '0 s', '1 min', '3 min 20 s', '2 h', '1 d 1 h']);
});

t.test('a duration needs a known unit', async (t) => {
  t.same(['5 ms', '90s', '15m', '1.5 hours', '1 day'].map(parseDurationMs), [5, 90_000, 900_000, 5_400_000, 86_400_000]);
  for (const text of ['', '10', '1M', '1 month', '-1s', '1.2.3s', 's']) t.ok(Number.isNaN(parseDurationMs(text)), text);
});
