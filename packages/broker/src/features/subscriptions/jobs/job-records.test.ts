import t from 'tap';
import { withoutTexts } from '../../../storage/cursors/record-texts.ts';
import { TopicWorld } from '../testing/topic-world.ts';
import { ownReasons } from './job-records.ts';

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

t.test(
  'a job fails while no ledger can be written, and the topic moves → its count holds, its key still waits, and its reason is unknown',
  async (t) => {
    const world = await TopicWorld.open();
    const [failed] = await world.publishMessages({ text: 'a1', key: 'a' }, { text: 'a2', key: 'a' }, { text: 'b1', key: 'b' });
    await world.complete(world.topic.createSubscription('s', 'earliest'));
    const { cursor } = world.topic.subscriptions.get('s');
    const record = { count: 1, untilMs: world.clock.wallMs() + 60_000, key: 'a', reason: 'busy' };
    cursor.setRecord(`${failed.ledgerId}:${failed.entryId}`, withoutTexts(JSON.stringify(record)));
    await world.complete(cursor.flush());
    await world.crash();
    const next = await world.consumer({ type: 'Key_Shared', caller, flow: { kind: 'window', size: 10 } });
    await world.advance(30_000);
    t.same(next.texts, ['b1']);
    t.match(
      world.topic.subscriptions
        .get('s')
        .knownJobs()
        .find(({ state }) => state === 'retrying'),
      { failuresCount: 1, reason: ownReasons.omitted },
    );
    await world.advance(31_000);
    next.consumer.acknowledge([next.positionOf('a1')]);
    await world.advance(100);
    t.same(next.texts, ['b1', 'a1', 'a2']);
  },
);
