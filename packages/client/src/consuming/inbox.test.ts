import t from 'tap';
import { Inbox } from './inbox.ts';

t.test('inbox: takes from the front and the middle, between arrivals → each message once, in order', async (t) => {
  const inbox = new Inbox();
  const model = [];
  const taken = [];
  const expected = [];
  for (let round = 0; round < 600; round++) {
    for (const id of round < 300 ? [2 * round, 2 * round + 1] : []) {
      inbox.put({ id });
      model.push(id);
    }
    const [wanted] = model.splice(round % 3 === 0 ? model.length >> 1 : 0, 1);
    expected.push([wanted, model.length]);
    taken.push([(await inbox.take({ timeoutMs: 1 }, ({ id }) => id >= wanted)).id, inbox.count]);
  }
  t.strictSame(taken, expected);
});
