import { EventEmitter, once } from 'node:events';
import { MessageEncoder, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest } from '../../front-ends/shared/testing/front-end-under-test.js';

t.test('the in-process calls of 0.1.0 → publish, redeliver and acknowledge', async (t) => {
  const { broker } = await frontEndUnderTest(t);
  const topic = await broker.topics.load(parseTopicName('t'), { create: true });
  const events = new EventEmitter();
  const next = async () => (await once(events, 'delivery', { signal: AbortSignal.timeout(15_000) }))[0];
  const session = { isWritable: true, deliver: ([first]) => events.emit('delivery', first), ended: () => undefined, published: () => undefined };
  const consumer = await topic.subscribe(
    {
      subscription: 's',
      type: 'Shared',
      isDurable: true,
      initial: 'earliest',
      priorityLevel: 0,
      negativeAckDelayMs: 10,
      ackTimeoutMs: 0,
      flow: { kind: 'window', size: 1 },
      remoteAddress: 'c:1',
    },
    session,
  );
  const producer = await topic.addProducer({ remoteAddress: 'p:1' }, session);
  producer.publish(new MessageEncoder('p').encode({ sequenceId: 0, publishTimeMs: 1, payload: Buffer.from('a') }));
  consumer.negativeAcknowledge((await next()).entry.position);
  const again = await next();
  t.equal(again.redeliveryCount, 1);
  consumer.acknowledge(again.entry.position);
  t.match(topic.stats(), { publishers: [{ address: 'p:1' }], subscriptions: { s: { msgBacklog: 0, consumers: [{ address: 'c:1' }] } } });
  t.equal(broker.topics.loaded()[0].connectionsCount, 2);
});
