import { MessageEncoder } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import { TopicWorld, testCaller, testSubscription, testTopicName } from '../../features/subscriptions/testing/topic-world.ts';
import { ConsumerSocket, type ConsumerSocketOptions } from './consumer-socket.ts';

t.test(
  'consumer socket: messages with hundreds of properties at once → a few in each turn, in order, and none more until all are sent',
  async (t) => {
    const world = await TopicWorld.open();
    const producer = await world.producer();
    const encoder = new MessageEncoder('p');
    const properties = Object.fromEntries(Array.from({ length: 400 }, (_, i) => [String(i), 'v']));
    for (let i = 0; i < 9; i++) producer.publish(encoder.encode({ sequenceId: 0, publishTimeMs: 0, payload: Buffer.from([i]), properties }));
    await world.settle();

    const sent: string[] = [];
    const session = {
      isEnded: false,
      isWritable: true,
      release() {},
      memory: { take() {}, release() {} },
      caller: testCaller,
      send: (text: string) => sent.push(text),
    };
    const { clock } = world;
    const options = {
      session,
      broker: { memory: {}, owner: async () => ({ isSelf: true }), topics: { load: async () => world.topic } },
      topic: testTopicName(),
      subscribe: testSubscription,
      framing: { isBinary: false, isTopicNamed: false },
      clock,
      logger: silentLogger,
    } as unknown as ConsumerSocketOptions;
    const consumer = new ConsumerSocket(options);
    await world.complete(consumer.open({ create: false, patienceMs: 0 }));
    const countsByTurn: number[] = [];
    while (sent.length < 9) {
      const before = sent.length;
      await world.queue.run({ until: () => sent.length > before });
      countsByTurn.push(sent.length);
      t.equal(consumer.isWritable, sent.length === 9);
    }
    t.same(countsByTurn, [2, 4, 6, 8, 9]);
    t.same(
      sent.map((text) => (JSON.parse(text) as { payload: string }).payload),
      Array.from({ length: 9 }, (_, i) => Buffer.from([i]).toString('base64')),
    );
  },
);
