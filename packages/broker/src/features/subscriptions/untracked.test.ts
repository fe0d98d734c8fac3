import t from 'tap';
import { names, TopicWorld } from './testing/topic-world.ts';

const credit = { flow: { kind: 'credit' } } as const;

for (const type of ['Exclusive', 'Failover'] as const) {
  t.test(`${type}: a consumer that does not acknowledge → gets everything, in bounded memory, and again in order after a reconnect`, async (t) => {
    const world = await TopicWorld.open({ unackedPerSubscriptionMax: 2, unackedPerConsumerMax: 2, orderedTrackedMax: 5 });
    const all = names('m', 20);
    await world.publish(...all);
    const first = await world.consumer({ type, ...credit });
    first.consumer.permit(100);
    await world.settle();
    t.same([first.texts, world.topic.stats().subscriptions.s.unackedMessages], [all, 5]);
    first.ack('m1', 'm10');
    first.consumer.negativeAcknowledge([first.positionOf('m15')], 0);
    await world.settle();
    t.same(first.take().slice(20), ['m15']);
    const rest = all.filter((text) => text !== 'm1' && text !== 'm10');
    first.consumer.negativeAcknowledge('all', 0);
    await world.settle();
    t.same(first.texts, rest);
    first.consumer.close();
    t.same((await world.consumer({ type: 'Shared' })).texts, rest.slice(0, 2), 'the policy applies to Shared');
  });
}

t.test('Exclusive with key ranges → gets the keys of its ranges, and leaves the others to the next consumer', async (t) => {
  const world = await TopicWorld.open();
  await world.publishMessages(...[...'abcdefgh'].map((key) => ({ key, text: key })));
  const low = [{ first: 0, last: 32_767 }];
  const high = [{ first: 32_768, last: 65_535 }];
  const reader = await world.consumer({ type: 'Exclusive', subscription: 'r', isDurable: false, keyRanges: low });
  reader.ack(...reader.texts);
  t.same([reader.texts.join(''), reader.consumer.hasPassed(world.topic.lastPosition)], ['abde', true], 'as in Pulsar 4.0.8');
  const first = await world.consumer({ type: 'Exclusive', keyRanges: low });
  first.ack('a', 'b', 'd');
  t.match(world.topic.explainSubscription('s').reasons.at(-1), { code: 'outside-key-ranges', count: 4 });
  first.consumer.close();
  t.equal((await world.consumer({ type: 'Exclusive', keyRanges: high })).texts.join(''), 'cfgh');
});
