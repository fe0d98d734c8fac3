import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { BufferViews } from './buffer-views.ts';

t.test('a view equals that of subarray, for changing sources and any bounds', async () => {
  const memory = Buffer.alloc(100);
  const sources = [memory, memory.subarray(30, 50), Buffer.alloc(40), Buffer.alloc(0)];
  const views = new BufferViews();
  const bound = fc.integer({ min: -5, max: 60 });
  await fc.assert(
    fc.property(fc.constantFrom(...sources), bound, bound, (source, start, end) => {
      const view = views.of(source, start, end);
      const expected = source.subarray(start, end);
      assert.ok(Buffer.isBuffer(view) && view.buffer === source.buffer);
      assert.deepEqual([view.byteOffset, view.length], [expected.byteOffset, expected.length]);
    }),
    { numRuns: 1000 },
  );
});
