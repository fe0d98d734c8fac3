import t from 'tap';
import { numbers, textsOf, topics, twoBrokers } from './two-brokers.ts';

const perSecond = 200;
const count = 320;

t.test('sends that are in flight together → a publish rate paces them in order, on any broker and in any shape', async (t) => {
  const { first, second, client, admin, moveTo, read } = await twoBrokers(t);
  const timeOf = async (topic: string, isBatching: boolean): Promise<void> => {
    await admin.post(`${topics}/${topic}/publishRate`, { publishThrottlingRateInMsg: perSecond, publishThrottlingRateInByte: -1 });
    const producer = client.producer(topic, { isBatching });
    await producer.ready();
    const startMs = performance.now();
    await Promise.all(numbers(count).map((text) => producer.send(text, topic.startsWith('plain') ? {} : { key: 'ann' })));
    const tookMs = performance.now() - startMs;
    // One second's allowance passes at once, and the last entry may have a tenth of that.
    t.ok(tookMs >= ((count - 1.1 * perSecond) / perSecond) * 1000 - 20, `${topic}: ${Math.round(tookMs)} ms`);
    t.same(textsOf(await read(count, topic)), numbers(count));
  };
  for (const [place, owner] of Object.entries({ local: first, remote: second })) {
    await moveTo(owner);
    const shapes = [true, false].flatMap((isBatching) => [
      admin.put(`${topics}/plain-${place}-${isBatching}`).then(() => timeOf(`plain-${place}-${isBatching}`, isBatching)),
      admin.put(`${topics}/parts-${place}-${isBatching}/partitions`, 2).then(() => timeOf(`parts-${place}-${isBatching}`, isBatching)),
      admin.put(`scalable/public/default/segments-${place}-${isBatching}`).then(() => timeOf(`segments-${place}-${isBatching}`, isBatching)),
    ]);
    await Promise.all(shapes);
  }
});
