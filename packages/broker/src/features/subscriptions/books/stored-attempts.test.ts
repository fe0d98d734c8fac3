import t from 'tap';
import { TopicWorld } from '../testing/topic-world.js';

const caller = { role: undefined, address: '/127.0.0.1:1', protocol: 'binary' };

for (const type of ['Shared', 'Key_Shared']) {
  t.test(
    `${type}, a consumer of Pulsar's protocol: two failures and a crash → the count and the delay hold, and the record goes with the job`,
    async (t) => {
      const world = await TopicWorld.open();
      const options = { type, caller, flow: { kind: 'window', size: 10 } };
      const first = await world.consumer(options);
      await world.publish('fails', 'succeeds');
      first.consumer.acknowledge([first.positionOf('succeeds')]);
      for (const delayMs of [0, 60_000]) {
        first.consumer.negativeAcknowledge([first.positionOf('fails')], delayMs, { reason: 'busy' });
        await world.advance(500);
      }
      await world.crash();
      const second = await world.consumer(options);
      const counts = [];
      second.onDeliver = (deliveries) => counts.push(...deliveries.map(({ redeliveryCount }) => redeliveryCount));
      const subscription = world.topic.subscriptions.get('s');
      t.match(subscription.knownJobs(), [{ state: 'retrying', failuresCount: 2, reason: 'busy' }]);
      await world.advance(30_000);
      t.same(counts, []);
      await world.advance(31_000);
      t.same(counts, [2]);
      second.consumer.acknowledge([second.positionOf('fails')]);
      t.same([...subscription.cursor.records], []);
    },
  );
}
