import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

const tellsGap = defineCheck('seek-gap', 'reference/client.md', 'The event `gap` says that messages from that date or message on are deleted.');

function seekTo(target: 'date' | 'message'): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { world, client, topic } = stage;
    const consumer = stage.consumer();
    const sendAndTake = async (text: string): Promise<ConsumerMessage> => {
      await world.clock.sleep(100);
      await client.producer(topic.name).send(text, { key: 'ann' });
      return (await consumer.receive()) as ConsumerMessage;
    };
    const gone = await sendAndTake('gone');
    await world.admin.delete(`${topic.path}/truncate`);
    const kept = await sendAndTake('kept');
    let gapsCount = 0;
    consumer.on('gap', () => gapsCount++);
    const gapsAfter = (message: ConsumerMessage): Promise<number> =>
      consumer.seek(target === 'date' ? message.publishTime : message).then(() => gapsCount);
    await stage.expect(tellsGap, `the gaps of a seek to a stored ${target} of a ${topic.shape} topic`, () => gapsAfter(kept), '0');
    await stage.expect(tellsGap, `the gaps of a seek to a deleted ${target} of a ${topic.shape} topic`, () => gapsAfter(gone), '1');
  };
}

export const seekGaps: StepKind = sceneKind('seek-gap', 0.3, { date: seekTo('date'), message: seekTo('message') });
