import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { userOf } from '../../cluster/auth/user-claim.ts';
import { Accounts } from './accounts.ts';

const identityOf = (role: string, limits = {}) => ({ role, user: userOf({ permissions: [], limits }, role) });

function world() {
  const queue = new EventQueue({ seed: 1 });
  return { queue, users: new Accounts(new SimClock(queue)) };
}

t.test('a loop of changes → slows that user after a burst, and nobody else', async (t) => {
  const { queue, users } = world();
  const busy = identityOf('busy');
  const other = identityOf('other');
  let count = 0;
  for (; queue.nowMs < 10_000; count++) {
    const debtMs = users.charge(busy);
    if (debtMs > 0) await queue.run({ untilMs: queue.nowMs + debtMs });
    if (count === 430) t.equal(queue.nowMs, 0, 'all connections and sessions can be opened twice at once');
  }
  t.ok(count > 980 && count < 1000, `${count} changes in 10 s`);
  t.same([users.charge(other), users.charge({ role: 'service' })], [0, 0]);
  await queue.run({ untilMs: 60_000 });
  t.same([users.debtMs(busy), queue.pendingCount], [0, 0]);
});

t.test("at a limit → the user's connections are probed, and one that has ended gives up its slot", async (t) => {
  const { users } = world();
  const identity = identityOf('u', { connections: 1, sessions: 1 });
  const probed: string[] = [];
  const [first, second, stranger] = ['first', 'second', 'stranger'].map((name) => ({ isEnded: false, probe: () => probed.push(name) }));
  users.connect(identityOf('v'), stranger);
  const firstSlot = users.connect(identity, first);
  t.throws(() => users.connect(identity, second), { code: 'AUTH_USER_BUSY' });
  users.occupy(identity, 'sessions');
  t.throws(() => users.occupy(identity, 'sessions'), { code: 'AUTH_USER_BUSY' });
  t.same(probed, ['first', 'first']);
  first.isEnded = true;
  const secondSlot = users.connect(identity, second);
  firstSlot.stop();
  t.throws(() => users.connect(identity, first), { code: 'AUTH_USER_BUSY' }, 'its slot is freed only once');
  secondSlot.stop();
  users.connect(identity, first);
});

t.test("a user → one account, also while many others come and go; any other client → its tenant's", async (t) => {
  const { users } = world();
  const ann = identityOf('ann', { sessions: 1 });
  const account = users.of(ann, 'acme');
  users.occupy(ann, 'sessions');
  for (let number = 0; number < 50_001; number++) users.named(`tenant${number}`);
  t.equal(users.ofUser(identityOf('ann')), account);
  t.throws(() => users.occupy(ann, 'sessions'), { code: 'AUTH_USER_BUSY' });
  t.same([users.of({ role: 'ann' }, 'acme').owner, users.ofUser({ role: 'ann' })], ['acme', undefined]);
});

t.test("publishing → one second's worth at once, and then at the token's rate", async (t) => {
  const { users } = world();
  const ann = identityOf('ann', { messagesPerSecond: 30, bytesPerSecond: 1000 });
  const account = users.of(ann, 'acme');
  const waitAfter = (count: number, bytes: number): number => {
    account.published(count, bytes, ann.user.limits);
    return account.publishWaitMs;
  };
  t.same([waitAfter(29, 0), waitAfter(1, 0), waitAfter(0, 1500)], [0, 33, 500]);
});
