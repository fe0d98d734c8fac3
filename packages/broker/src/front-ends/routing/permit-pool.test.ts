import t from 'tap';
import { TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';
import { PermitPool } from './permit-pool.ts';
import { Prefetch } from './prefetch.ts';

/** Two subscriptions of one topic stand in for a local partition L and a remote one R, which is 2 ms away. */
async function partitions(...others) {
  const world = await TopicWorld.open();
  const local = {};
  const remote = {};
  const wake = () => {
    for (const { consumer } of [remote, local]) consumer.writable();
  };
  const pool = new PermitPool(world.clock, wake);
  let received = '';
  const near = await world.consumer({ subscription: 'L', flow: { kind: 'credit', pool: pool.viewOf(local) } });
  near.onDeliver = () => (received += 'L');
  local.consumer = near.consumer;
  const far = await world.consumer({ subscription: 'R', flow: { kind: 'credit' }, ackTimeoutMs: 1000, isPrefetching: true });
  const listener = { deliver: () => (received += 'R'), expired() {} };
  const prefetch = new Prefetch(world.clock, { flow: { kind: 'credit', pool: pool.viewOf(remote) } }, listener, {
    permit: (count) => world.clock.after(2, () => far.consumer.permit(count)),
  });
  far.onDeliver = (deliveries) => prefetch.add(deliveries);
  far.prefetchExpired = (position) => prefetch.expire(position);
  remote.consumer = { hasBacklog: true, writable: () => prefetch.release() };
  prefetch.start();
  await world.publish(...'abcdefgh');
  await world.advance(10);
  /** Gives single permits, and returns the partitions of all messages so far. */
  return async (count, intervalMs) => {
    for (let i = 0; i < count; i++) {
      pool.add(1);
      pool.reserveForNext([...others, local, remote]);
      wake();
      await world.advance(intervalMs);
    }
    return received;
  };
}

for (const intervalMs of [10, 1500]) {
  t.test(`one permit every ${intervalMs} ms → local and remote partitions take turns, and an empty one is skipped`, async (t) => {
    const pull = await partitions({ consumer: { hasBacklog: false } });
    t.equal(await pull(6, intervalMs), 'LRLRLR');
  });
}

t.test('a partition does not use its reservation → the others get the permit, and do not wait again within a second', async (t) => {
  const pull = await partitions({ consumer: { hasBacklog: true } });
  t.equal((await pull(1, 60)).length, 1);
  t.equal((await pull(4, 10)).length, 5);
});

t.test("a batch overdraws the pool → another partition's reservation holds", async (t) => {
  const pool = new PermitPool((await TopicWorld.open()).clock, () => {});
  const users = [0, 1].map(() => ({ consumer: { hasBacklog: true } }));
  const [first, second] = users.map((user) => pool.viewOf(user));
  pool.add(2);
  pool.reserveForNext(users);
  second.take(10);
  t.equal(first.available, 1);
  first.take(1);
  t.same([first.available, second.available], [-9, -9]);
});
