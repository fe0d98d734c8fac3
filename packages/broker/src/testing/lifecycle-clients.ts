import { batchIn, encodeSharedBatch, entryId, MessageEncoder } from '@daybook/proto';
import type { SimClock, SimRandom } from '@daybook/runtime/sim';
import type { MessageIds, SubscribeOptions, TopicConsumer } from '../common/contract/topic.ts';
import { TestConsumer, TestProducer, testCaller, testSubscription } from '../features/subscriptions/testing/topic-world.ts';
import type { Topic } from '../topics/topic/topic.ts';
import { persistent } from '../topics/topic/topic.ts';
import { messagesOf } from './life-clients.ts';

/** Longer than any drawn rate or delay makes a client wait: after this much silence it has everything, or has stalled. */
const quietMs = 6000;

/** Publishes single messages, batches and delayed messages, and obeys back-pressure as a socket does. */
export async function publishAll(topic: Topic, texts: readonly string[], clock: SimClock, random: SimRandom): Promise<void> {
  const session = new TestProducer();
  const producer = await topic.addProducer({ producerName: undefined, initialSequenceId: undefined, caller: testCaller }, session);
  const { producerName } = producer;
  let entriesCount = 0;
  for (const left = [...texts]; left.length > 0; entriesCount++) {
    while (producer.isFull) {
      // A process can be descheduled between the two calls.
      if (random.chance(0.1)) await clock.sleep(random.between(0, 300));
      const drained = new Promise<boolean>((resolve) => producer.onDrain(() => resolve(true)));
      if (!(await Promise.race([drained, clock.sleep(quietMs)]))) throw new Error(`a producer of ${topic.name.local} was never woken`);
    }
    const messages = left
      .splice(0, random.chance(0.3) ? 3 : 1)
      .map((text) => ({ sequenceId: producer.nextSequenceId(), publishTimeMs: clock.wallMs(), payload: Buffer.from(text) }));
    const first = { ...messages[0]!, producerName };
    const deliverAtMs = random.chance(0.1) ? first.publishTimeMs + 3000 : undefined;
    if (messages.length === 1) producer.publish(new MessageEncoder(producerName).encode({ ...first, deliverAtMs }), first);
    else producer.publish(encodeSharedBatch(producerName, messages), { ...first, messagesInBatch: messages.length });
  }
  for (let waits = 0; waits < 300 && session.positions.length < entriesCount; waits++) await clock.sleep(100);
  if (session.positions.length < entriesCount) throw new Error(`publishes to ${topic.name.local} were not acknowledged`);
  producer.close();
}

export interface Drained {
  readonly consumer: TopicConsumer;
  readonly received: { readonly text: string; readonly id: MessageIds; readonly redeliveryCount: number }[];
  /** Waits until nothing more arrives. */
  quiet(): Promise<void>;
}

/** A consumer that acknowledges nothing by itself, because an acknowledgement would wake a stalled subscription. */
export async function receiver(topic: Topic, options: Partial<SubscribeOptions>, clock: SimClock): Promise<Drained> {
  const session = new TestConsumer(() => clock.monoMs());
  const received: Drained['received'] = [];
  session.onDeliver = (deliveries) => {
    for (const delivery of deliveries) {
      for (const { text, place, batchSize } of messagesOf(delivery)) {
        received.push({
          text,
          id: batchSize === undefined ? place : { ...place, batchIndexes: [place.batchIndex], batchSize },
          redeliveryCount: delivery.redeliveryCount,
        });
      }
    }
  };
  const quiet = async (): Promise<void> => {
    // The bound ends an endless stream of redeliveries.
    for (let count = -1, rounds = 0; count < received.length && rounds < 100; rounds++) {
      count = received.length;
      await clock.sleep(quietMs);
    }
  };
  return { consumer: await topic.subscribe({ ...testSubscription, ...options }, session), received, quiet };
}

/** The text of every message that is still stored. */
export async function storedTexts(topic: Topic): Promise<string[]> {
  const texts: string[] = [];
  for (const { ledgerId, entries } of topic.internalStats().log.ledgers) {
    for (let entry = 0; entry < entries; entry++) {
      const message = (await persistent(topic, 'A test').read({ ledgerId, entryId: entryId(entry) }))?.message;
      if (message !== undefined) texts.push(...(batchIn(message) ?? [message]).map(({ payload }) => payload.toString()));
    }
  }
  return texts;
}
