import { MemoryTree } from '@daybook/metadata';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { CountLimits } from './count-limits.ts';

function setUp({ max, revision }: { max: number; revision?: number }) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue, { name: 'test' });
  const tree = new MemoryTree();
  const state = { used: 0, countingsCount: 0, live: ['a', 'b'] };
  const count = async () => {
    state.countingsCount++;
    return state.used;
  };
  const limit = { key: 'things', max, revision, count, refusal: () => new Error('full') };
  const [a, b] = state.live.map((brokerId) => {
    const parts = { clock, brokerId, logger: silentLogger, stop: new AbortController().signal, liveBrokers: async () => state.live };
    const limits = new CountLimits({ ...parts, store: tree.openSession({ clock }) });
    return ({ amount = 1, ms = 5, fails = false } = {}) =>
      limits
        .admit(limit, amount, async () => {
          await clock.sleep(ms);
          if (fails) throw new Error('failed');
          state.used += amount;
          return 'added';
        })
        .catch(({ message }) => message);
  });
  return { queue, state, a, b };
}

for (const revision of [undefined, 1]) {
  t.test(`two brokers reach the limit exactly, although admitted work fails (revision ${revision})`, async (t) => {
    const { queue, state, a, b } = setUp({ max: 100, revision });
    const outcomes = await queue.complete(Promise.all(Array.from({ length: 300 }, (_, index) => (index % 2 ? a : b)({ fails: index % 3 === 0 }))));
    t.equal(state.used, 100);
    t.same(new Set(outcomes), new Set(['added', 'failed', 'full']));
    state.used -= 2;
    t.same(await queue.complete(Promise.all([a({ amount: 3 }), b({ amount: 2 })])), ['full', 'added'], 'a deletion makes room at once');
  });
}

t.test('a costly count is shared between brokers while there is room', async (t) => {
  const { queue, state, a, b } = setUp({ max: 10, revision: 1 });
  for (let index = 0; index < 10; index++) await queue.complete((index % 2 ? a : b)());
  t.match(state, { used: 10, countingsCount: 1 });
});

t.test('a broker that dies in a round leaves neither its lock nor a reservation', async (t) => {
  const { queue, state, a, b } = setUp({ max: 1, revision: 1 });
  void a({ ms: 3_600_000 });
  await queue.runFor(100);
  const waiting = b();
  await queue.runFor(2000);
  t.equal(state.used, 0);
  state.live = ['b'];
  t.equal(await queue.complete(waiting), 'added');
});
