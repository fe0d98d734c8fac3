import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { PulsarProducer } from '../../machines/pulsar-producer.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

/* A Pulsar client sets the publish time itself, so that time may be wrong. */

const skipsNothing = defineCheck('seek-wrong-clock', 'scalable-topics.md', 'A seek to a message replays from that message');

const keys = ['ann', 'bob', 'cy', 'di', 'ed', 'flo'];

/** The first of two partitions or segments, or the plain topic. */
async function firstPartition({ world, topic: { shape, name } }: Stage): Promise<string> {
  if (shape !== 'scalable') return `persistent://${name}${shape === 'plain' ? '' : '-partition-0'}`;
  await world.admin.post(`scalable/${name}/split/0`);
  const { segments } = (await world.admin.get(`scalable/${name}`)) as {
    segments: Record<string, { segmentId: number; hashRange: { start: number } }>;
  };
  return `segment://${name}/0000-7fff-${Object.values(segments).findLast(({ hashRange }) => hashRange.start === 0)?.segmentId}`;
}

function seekBack(offsetMs: number): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { world, client, topic } = stage;
    const device = world.device('stageProducer');
    const address = world.brokers[0]?.address as string;
    const producer = new PulsarProducer(device, world.serviceToken(topic.tenant));
    const partition = await firstPartition(stage);
    device.clock.jumpWall(offsetMs);
    // A segment has no count of partitions, but the connection stays open.
    await producer.connect(address, partition).catch(() => {});
    await producer.attach(address, partition);
    await producer.send([{ text: 'first', key: undefined, properties: {} }], 'single');
    producer.close();
    const consumer = stage.consumer();
    const first = (await consumer.receive()) as ConsumerMessage;
    for (const key of keys) await client.producer(topic.name).send(key, { key });
    await consumer.seek(first);
    const what = `on a ${topic.shape} topic, a seek to a message whose producer's clock was off by ${offsetMs} ms`;
    await stage.expect(skipsNothing, what, async () => (await stage.drain(consumer)).sort(), String([...keys, 'first'].sort()));
  };
}

export const wrongClockSeek: StepKind = sceneKind('seek-wrong-clock', 0.3, { ahead: seekBack(3_600_000), behind: seekBack(-3_600_000) });
