import t from 'tap';
import { AccumulatedAcks } from './accumulated-acks.ts';

const whole = undefined;
const unknown = undefined;

for (const [name, sets, expected] of [
  ['in order', [[0], [0, 1], whole], [0, 1, 2]],
  ['in reverse, with padding bits', [[2, 3, 63], [1, 2, 3, 63], whole], [2, 1, 0]],
  ['a redelivery in between', [[0], [0], [0, 1], [0, 2]], [0, 0, 1, 2]],
  ['two deliveries fit', [[0], [1], [0, 1]], [0, 1, unknown]],
  ['after a reconnect', [[0, 1], whole], [unknown, 2]],
  ['without batch indexes', [whole], [unknown]],
])
  t.test(name, async (t) => {
    const acks = new AccumulatedAcks();
    t.strictSame(
      sets.map((batchIndexes) => acks.added({ ledgerId: 1, entryId: 0, batchIndexes }, 3)),
      expected,
    );
  });
