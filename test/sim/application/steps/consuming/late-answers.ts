import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

/* An attempt outlasts its timeout, and speaks up when the next one is running. */

const leavesAlone = defineCheck('late-answer', 'jobs.md', 'A job that is not finished within `ackTimeoutMs` goes to another worker.');

const answers = {
  nack: (late) => late.nack({ delayMs: 0 }),
  'final nack': (late) => late.nack({ isFinal: true }),
  extend: (late) => late.extend(60_000),
} satisfies Record<string, (late: ConsumerMessage) => unknown>;

function lateAnswer(answer: keyof typeof answers, isSameConsumer: boolean): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { client, topic, world } = stage;
    const options = { type: 'Shared', prefetchCount: 0, ackTimeoutMs: 3000, deadLetters: { maxRetries: 5 } } as const;
    await client.producer(topic.name).send('job');
    const first = stage.consumer(options);
    const late = (await first.receive()) as ConsumerMessage;
    const second = isSameConsumer ? first : stage.consumer(options);
    const current = (await second.receive()) as ConsumerMessage;
    const what = `a late ${answer} of ${isSameConsumer ? 'the same' : 'another'} consumer`;
    if (answer === 'extend') {
      const code = (): Promise<unknown> => answers.extend(late).catch((error) => error.code);
      return stage.expect(leavesAlone, what, code, 'REFUSED');
    }
    answers[answer](late);
    await world.clock.sleep(1000);
    await stage.expect(leavesAlone, `the current attempt's extend after ${what}`, () => current.extend(60_000), 'undefined');
    await stage.expect(leavesAlone, `a third consumer after ${what}`, () => stage.drain(stage.consumer(options)), '');
  };
}

const scripts = (Object.keys(answers) as (keyof typeof answers)[]).flatMap((answer) => [
  [`${answer} of the same consumer`, lateAnswer(answer, true)],
  [`${answer} of another consumer`, lateAnswer(answer, false)],
]);

export const lateAnswers: StepKind = sceneKind('late-answer', 0.5, Object.fromEntries(scripts));
