import t from 'tap';
import { appendBytesMax, TopicWorld } from '../../features/subscriptions/testing/topic-world.ts';
import { blankStamp } from '../../storage/entry-stamp.ts';

t.test(
  'explain publishing: nobody publishes, messages are taken, the memory for appends is used up, no bookie takes anything → its own reason each',
  async (t) => {
    const world = await TopicWorld.open();
    const reasons = () => world.topic.explain().publishing;
    t.match(reasons(), [{ code: 'no-producers', wayOut: 'connect a producer' }]);
    const p = await world.producer();
    t.match(reasons(), [{ code: 'taking', producersCount: 1 }]);
    for (const bookie of world.bookies.bookies.values()) bookie.stall();
    p.publish(Buffer.alloc(appendBytesMax - blankStamp.length));
    t.match(reasons(), [{ code: 'append-memory', pendingAppendsCount: 1, pendingBytes: appendBytesMax, wayOut: /bookies/ }]);
    for (const [name, bookie] of world.bookies.bookies) {
      bookie.resume();
      world.bookies.kill(name);
    }
    await world.advance(60_000);
    p.publish('x');
    await world.advance(1000);
    t.match(reasons(), [{ code: 'storage', text: /to be stored: .*b1 \(down\)/, wayOut: /start the bookies/ }]);
  },
);
