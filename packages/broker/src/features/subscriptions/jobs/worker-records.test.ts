import t from 'tap';
import { TopicWorld } from '../testing/topic-world.ts';

const worker = { worker: 'a'.repeat(16), flow: { kind: 'credit' } };

for (const [how, refuse] of [
  ['fails', () => Promise.reject(new Error('the disks are away'))],
  ['hangs', (until) => until],
])
  t.test(`storing a new worker ${how} → it gets no job until that succeeds, while other consumers go on`, async (t) => {
    const world = await TopicWorld.open();
    const first = await world.consumer(worker);
    const subscription = world.topic.subscriptions.get('s');
    const { cursor } = subscription;
    const flush = cursor.flush.bind(cursor);
    const recovery = Promise.withResolvers();
    cursor.flush = () => refuse(recovery.promise);
    first.consumer.permit(10);
    await world.publish('one');
    await world.advance(5000);
    t.same(first.texts, []);
    t.match(subscription.explain(), [{ kind: 'worker-unstored', count: 1 }]);
    const other = await world.consumer();
    await world.advance(100);
    t.same(other.texts, ['one']);
    other.consumer.close({ isClean: true });
    cursor.flush = flush;
    recovery.resolve(flush());
    await world.advance(1000);
    t.same(first.texts, ['one']);
  });
