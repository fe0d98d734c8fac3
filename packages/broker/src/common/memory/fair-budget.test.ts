import { below } from '@daybook/runtime';
import { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { FairBudget } from './fair-budget.ts';

const mebibyte = 1024 * 1024;

function world() {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const budget = new FairBudget(clock, 64 * mebibyte);
  const granted = [];
  const evicted = [];
  const client = (tenant, name, { bytesPerMs = 0, isPaused = false } = {}) => {
    const account = budget.account(tenant, {
      movedBytes: () => clock.monoMs() * bytesPerMs,
      isPaused: () => isPaused,
      evict: () => evicted.push(name),
    });
    return Object.assign(account, { ask: (mebibytes) => account.acquireThen(mebibytes * mebibyte, () => granted.push(name)) });
  };
  return { budget, client, granted, evicted, pass: (ms) => queue.runFor(ms) };
}

t.test('one tenant gets three quarters, and another passes its queue', async (t) => {
  const { budget, client, granted } = world();
  for (let index = 0; index < 40; index++) client('acme', 'acme').ask(4);
  t.equal(budget.taken, 48 * mebibyte);
  client('other', 'other').ask(5);
  t.equal(granted.at(-1), 'other');
});

t.test('an overdraft does not stop other tenants, and idle holders beyond twice the limit are evicted', async (t) => {
  const { budget, client, granted, evicted, pass } = world();
  client('acme', 'reading', { bytesPerMs: 1000 }).take(4 * mebibyte);
  for (let index = 0; index < 40; index++) client('acme', 'idle').take(4 * mebibyte);
  client('other', 'other').ask(5);
  t.same(granted, ['other']);
  await pass(1000);
  t.equal(budget.taken, 125 * mebibyte);
  await pass(11_000);
  t.equal(budget.taken, 69 * mebibyte);
  t.same(new Set(evicted), new Set(['idle']));
});

t.test('several tenants fill the budget → idle connections make room for a tenant that holds less', async (t) => {
  const { client, granted, evicted, pass } = world();
  for (const tenant of 'abcdef') client(tenant, 'idle', { isPaused: true }).take(10.5 * mebibyte);
  client('other', 'other').ask(5);
  await pass(1000);
  t.same([granted, evicted], [[], []]);
  await pass(500);
  t.same([granted, evicted], [['other'], ['idle']]);
});

t.test('within a tenant, only a client that is idle by its own fault loses its memory, and only while others wait', async (t) => {
  const { client, granted, evicted, pass } = world();
  client('acme', 'slow', { bytesPerMs: 10 }).ask(16);
  client('acme', 'paused', { isPaused: true }).ask(16);
  client('acme', 'trickling', { bytesPerMs: 1 }).ask(16);
  await pass(60_000);
  client('acme', 'waiting').ask(5);
  await pass(10_000);
  t.same(evicted, []);
  await pass(500);
  t.same([evicted, granted.at(-1)], [['trickling'], 'waiting']);
});

t.test('random use → every request is granted or cancelled, and nothing stays taken', async (t) => {
  const random = new SimRandom(Number(process.env.TEST_SEED ?? 1));
  const { budget } = world();
  const open = () => ({ account: budget.account(`t${below(random, 4)}`), held: [], waitingCount: 0 });
  const users = Array.from({ length: 12 }, open);
  for (let step = 0; step < 5000; step++) {
    const index = below(random, users.length);
    const user = users[index];
    const bytes = 1 + below(random, below(random, 20) === 0 ? 80 * mebibyte : 8 * mebibyte);
    const action = below(random, 10);
    if (action < 4) {
      user.waitingCount++;
      user.account.acquireThen(bytes, () => user.held.push(bytes) && user.waitingCount--);
    } else if (action < 8) user.account.release(user.held.pop() ?? 0);
    else if (action < 9) user.account.tenant = `t${below(random, 4)}`;
    else {
      user.account.close();
      users[index] = open();
    }
  }
  while (users.some(({ held }) => held.length > 0)) for (const { account, held } of users) account.release(held.pop() ?? 0);
  t.same([budget.taken, [...budget.usage()], users.filter(({ waitingCount }) => waitingCount > 0)], [0, [], []]);
});

t.test('a holder that waits for a producer has 10 s, even beyond twice the limit', async (t) => {
  const { budget, pass } = world();
  budget.account('acme', { movedBytes: () => 0, isPaused: () => false, waitsForProducer: true, evict() {} }).take(200 * mebibyte);
  await pass(9900);
  t.equal(budget.taken, 200 * mebibyte);
  await pass(1000);
  t.equal(budget.taken, 0);
});
