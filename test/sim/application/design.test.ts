// Level: unit

import t from 'tap';
import { combinationsIn, coverageReport } from './coverage.ts';
import { programOf } from './generate.ts';

for (const from of [1, 1_234_567])
  t.test(`the 3,000 seeds from ${from} reach at least 80% of the combinations`, async (t) => {
    const reached = new Set(Array.from({ length: 3000 }, (_, index) => combinationsIn(programOf(from + index))).flat());
    const [head] = coverageReport(reached, false);
    const [count, total] = head.match(/\d+/g).map(Number);
    t.ok(count >= 0.8 * total, head);
  });
