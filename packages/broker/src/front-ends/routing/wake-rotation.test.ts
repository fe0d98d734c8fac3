import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { WakeRotation } from './wake-rotation.ts';

/** Topics with one message each, which they deliver when they are woken while there is room. */
function topicsWithOneMessage(count) {
  const queue = new EventQueue({ seed: 1 });
  const world = { queue, room: 0, readsCount: 0, delivered: [] };
  const topics = Array.from({ length: count }, (_, index) => {
    const consumer = {
      hasBacklog: true,
      writable() {
        if (!consumer.hasBacklog) return;
        world.readsCount++;
        if (world.room === 0) return;
        world.room--;
        consumer.hasBacklog = false;
        world.delivered.push(index);
      },
    };
    return { consumer };
  });
  const rotation = new WakeRotation(
    new SimClock(queue),
    () => topics,
    () => world.room > 0,
  );
  const give = async (room) => {
    world.room += room;
    rotation.wake();
    await queue.runFor(1000);
  };
  return { world, give };
}

t.test('5,000 topics and room for 100 messages at a time: all deliver, with few wasted reads', async (t) => {
  const { world, give } = topicsWithOneMessage(5000);
  for (let round = 0; round < 50; round++) await give(100);
  t.equal(new Set(world.delivered).size, 5000);
  t.ok(world.readsCount < 2 * 5000, `${world.readsCount} reads`);
});

t.test('one wake reaches every topic while room remains', async (t) => {
  const { world, give } = topicsWithOneMessage(1000);
  await give(1000);
  t.equal(world.delivered.length, 1000);
});

t.test('every topic always has a backlog, and the first takes all the room: each is first at some time', async (t) => {
  for (const count of [3, 128, 130, 256]) {
    const firsts = new Set();
    let hasRoom = false;
    const topics = Array.from({ length: count }, (_, index) => {
      const writable = () => {
        if (hasRoom) firsts.add(index);
        hasRoom = false;
      };
      return { consumer: { hasBacklog: true, writable } };
    });
    const rotation = new WakeRotation(
      new SimClock(new EventQueue({ seed: 1 })),
      () => topics,
      () => hasRoom,
    );
    for (let round = 0; round < 20 * count; round++) {
      hasRoom = true;
      rotation.wake();
    }
    t.equal(firsts.size, count);
  }
});
