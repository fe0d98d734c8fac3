import t from 'tap';
import { TopicWorld, textOf } from '../../features/subscriptions/testing/topic-world.ts';
import { Prefetch } from './prefetch.ts';

const ackTimeoutMs = 1000;

/** The topic holds a and b, and a is prefetched. `pull` gives permits, and returns the texts with their redelivery counts. */
async function prefetching(type) {
  const world = await TopicWorld.open();
  const owner = await world.consumer({ type, flow: { kind: 'credit' }, ackTimeoutMs, isPrefetching: true });
  const pool = { available: 0, take: (count) => (pool.available -= count) };
  const received = [];
  const listener = { deliver: (deliveries) => received.push(...deliveries), expired() {} };
  const prefetch = new Prefetch(world.clock, { type, flow: { kind: 'credit', pool } }, listener, owner.consumer);
  owner.onDeliver = (deliveries) => prefetch.add(deliveries);
  owner.prefetchExpired = (position) => prefetch.expire(position);
  prefetch.start();
  await world.publish('a', 'b');
  const pull = async (count) => {
    pool.available += count;
    prefetch.release();
    await world.advance(10);
    return received.splice(0).map((delivery) => `${textOf(delivery)}${delivery.redeliveryCount}`);
  };
  return { world, owner, pull };
}

for (const type of ['Exclusive', 'Failover', 'Shared', 'Key_Shared']) {
  t.test(`${type}: a prefetched message times out → the client gets it once, as a first delivery`, async (t) => {
    const { world, pull } = await prefetching(type);
    await world.advance(3000);
    t.same(await pull(9), ['a0', 'b0']);
  });

  t.test(`${type}: a permit crosses the report of a timeout → a duplicate, but no message is overtaken`, async (t) => {
    const { world, owner, pull } = await prefetching(type);
    owner.prefetchExpired = () => {};
    await world.advance(3000);
    t.same(await pull(9), ['a0', 'a0', 'b0']);
  });

  t.test(`${type}: a prefetched message is requested late → the client has the whole timeout`, async (t) => {
    const { world, pull } = await prefetching(type);
    await world.advance(800);
    t.same(await pull(9), ['a0', 'b0']);
    await world.advance(800);
    t.same(await pull(0), []);
    await world.advance(300);
    t.same(await pull(0), ['a1', 'b1']);
  });
}
