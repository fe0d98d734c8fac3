import t from 'tap';
import { ReceiveQueue } from './receive-queue.ts';

t.test('queue: takes from the front and the middle, between arrivals → each message once, in order', async (t) => {
  const queue = new ReceiveQueue();
  const model = [];
  const taken = [];
  const expected = [];
  for (let round = 0; round < 600; round++) {
    for (const id of round < 300 ? [2 * round, 2 * round + 1] : []) {
      queue.put({ id });
      model.push(id);
    }
    const [wanted] = model.splice(round % 3 === 0 ? model.length >> 1 : 0, 1);
    expected.push([wanted, model.length]);
    taken.push([(await queue.take({ timeoutMs: 1 }, ({ id }) => id >= wanted)).id, queue.count]);
  }
  t.strictSame(taken, expected);
});
