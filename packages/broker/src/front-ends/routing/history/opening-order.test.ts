import t from 'tap';
import { OpeningOrder } from './opening-order.ts';

/** Ledger N is in partition N, and `1:5` names an entry. */
function orderOf(...names: string[]) {
  return orderWith((planned) => planned, names);
}

function orderWith(orderFrom, names: string[]) {
  const positionOf = (name) => ({ ledgerId: Number(name[0]), entryId: Number(name[2]) });
  const timers = new Set<() => void>();
  const clock = { after: (_, task) => timers.add(task) && { cancel: () => timers.delete(task) } };
  const delivered: string[] = [];
  const deliver = (_, deliveries) => delivered.push(...deliveries.map(({ name }) => name));
  const planned = names.map((name) => ({ partition: Number(name[0]), id: positionOf(name) }));
  const order = new OpeningOrder(clock, orderFrom(planned), { deliver, released() {} });
  const arrive = (...list) =>
    order.deliver(
      { partition: Number(list[0][0]) },
      list.map((name) => ({ name, entry: { position: positionOf(name) } })),
    );
  return { order, arrive, delivered, timers };
}

t.test('later messages wait for earlier ones, a batch counts once, and a deleted one is passed', async (t) => {
  const { order, arrive, delivered, timers } = orderOf('0:1', '0:1', '1:1', '0:2', '1:2', '0:3');
  arrive('1:1', '1:2', '1:9');
  t.same([delivered, order.holds({ partition: 1 }), order.holds({ partition: 0 })], [[], true, false]);
  arrive('0:1', '0:3');
  arrive('0:9');
  t.same([delivered, timers.size], [['0:1', '1:1', '1:2', '0:3', '1:9', '0:9'], 0]);
});

t.test('a message that never comes holds back the others only until the timeout', async (t) => {
  const { order, arrive, delivered, timers } = orderOf('0:1', '1:1');
  arrive('1:1');
  for (const task of timers) task();
  arrive('1:2');
  t.same([delivered, order.holds({ partition: 1 })], [['1:1', '1:2'], false]);
});

t.test('without last messages, the first one to arrive waits for an older one, unless there is none or the search fails', async (t) => {
  const finders = [async (due) => due, async () => undefined, () => Promise.reject(new Error('unavailable'))];
  const results = [];
  for (const find of finders) {
    const { arrive, delivered, timers } = orderWith(
      ([due]) =>
        () =>
          find(due),
      ['0:1'],
    );
    arrive('1:1');
    await new Promise(setImmediate);
    arrive('0:1');
    results.push(`${delivered} ${timers.size}`);
  }
  t.same(results, ['0:1,1:1 0', '1:1,0:1 0', '1:1,0:1 0']);
});
