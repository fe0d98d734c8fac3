import t from 'tap';
import { parseFilter } from '../../common/filters/parse-filter.ts';
import { giveBack } from '../../features/subscriptions/filter-changes.ts';
import { cancellationsOf } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import { TopicWorld, testSubscription } from '../../features/subscriptions/testing/topic-world.ts';
import { cancellationAgeMinMs } from './cancellations.ts';

const name = testSubscription.subscription;
const caller = { role: undefined, address: '' };

/** Of the jobs `a`, `b` and `c`, the second is cancelled. */
async function setUp() {
  const world = await TopicWorld.open();
  await world.complete(world.topic.createSubscription(name, 'earliest'));
  const positions = await world.publishMessages(...[...'abc'].map((text) => ({ text, partitionKey: text })));
  await world.complete(world.topic.cancellations.cancel(name, [{ ref: positions[1], isJob: true }]));
  return { world, cursor: () => world.topic.subscriptions.get(name).cursor };
}

t.test('a cancellation survives a crash, and is kept for as long as its message', async (t) => {
  const { world, cursor } = await setUp();
  await world.crash();
  await world.advance(3 * cancellationAgeMinMs);
  await world.complete(world.topic.subscriptions.get(name).seek('earliest'));
  const session = await world.consumer();
  await world.settle();
  t.same(session.texts, ['a', 'c']);
  await world.complete(world.topic.storage.truncate(caller));
  await world.advance(cancellationAgeMinMs);
  t.same([...cancellationsOf(cursor())], []);
});

t.test('a wider token gets back what was withheld, apart from cancelled jobs', async (t) => {
  const { world, cursor } = await setUp();
  const { log, subscriptions } = world.topic;
  const from = await world.complete(log.openCursor('withheld', log.beforeFirst));
  cursor().acknowledgeUpTo(log.lastConfirmed);
  const search = { work: { clock: world.clock, owner: 'public' }, log, index: subscriptions.index, user: undefined };
  await world.complete(giveBack(search, { from, to: cursor() }, parseFilter("key = 'x'").negated()));
  t.equal(cursor().backlog, 2);
});
