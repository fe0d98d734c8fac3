import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import t from 'tap';
import { Queue } from './queue.ts';

t.test('queue: any bursts of operations → the same as an array', async () => {
  const burst = fc.tuple(fc.constantFrom('push', 'push', 'shift', 'shift', 'takeAll'), fc.nat(200));
  await fc.assert(
    fc.property(fc.array(fc.integer({ max: 0 })), fc.array(burst), (items, bursts) => {
      const queue = new Queue(items);
      const model = [...items];
      let next = 1;
      for (const [operation, count] of bursts) {
        for (let i = 0; i < count; i++, next++) {
          if (operation === 'push') for (const target of [queue, model]) target.push(next);
          else assert.deepEqual(queue[operation](), operation === 'shift' ? model.shift() : model.splice(0));
        }
        assert.deepEqual([queue.length, queue.first, queue.last, queue.toArray()], [model.length, model[0], model.at(-1), model]);
        for (const index of [-1, 0, count, model.length]) assert.equal(queue.get(index), model[index]);
      }
    }),
  );
});

t.test('pop takes the newest item back, also after shifts', async (t) => {
  const queue = new Queue([1, 2, 3, 4]);
  t.same([queue.shift(), queue.pop(), queue.pop(), queue.length], [1, 4, 3, 1]);
  queue.push(5);
  t.same([queue.toArray(), queue.pop(), queue.pop(), queue.pop()], [[2, 5], 5, 2, undefined]);
});
