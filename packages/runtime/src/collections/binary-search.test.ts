import t from 'tap';
import { partitionPoint, partitionPointAsync } from './binary-search.ts';

t.test('partition point: every range and boundary up to 6 → the boundary, clamped to the range', async (t) => {
  for (let low = 0; low <= 6; low++) {
    for (let high = low; high <= 6; high++) {
      const boundaries = [0, 1, 2, 3, 4, 5, 6];
      const expected = boundaries.map((boundary) => Math.min(high, Math.max(low, boundary)));
      t.same(
        boundaries.map((boundary) => partitionPoint(low, high, (index) => index < boundary)),
        expected,
      );
      t.same(await Promise.all(boundaries.map((boundary) => partitionPointAsync(low, high, async (index) => index < boundary))), expected);
    }
  }
  t.equal(await partitionPointAsync(0, 2 ** 40, async (index) => index < 2 ** 39 + 1), 2 ** 39 + 1);
});
