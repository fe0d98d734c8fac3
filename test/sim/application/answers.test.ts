// Level: integration, own-process

import t from 'tap';
import { program, step } from './known/fixed.ts';
import { runProgram } from './run.ts';

const answer = (variant: string) => step('stream-answer', { variant, name: 'answer', pauseMs: 1000, wording: 'different' });

for (const shape of ['partitioned', 'scalable'] as const) {
  t.test(`${shape}: a broker dies at each write of a producer's termination → readers end with one attempt`, async (t) => {
    for (let writesCount = 1; writesCount <= 8; writesCount++) {
      const steps = [answer(writesCount % 2 ? 'succeeds' : 'is overtaken at the end'), step('kill-broker-at-write', { writesCount }, 3800)];
      t.same((await runProgram(program(shape, steps))).failures, [], `write ${writesCount}`);
    }
  });

  t.test(`${shape}: the topic grows during a failing attempt → its role still terminates it`, async (t) => {
    const growth = step(shape === 'scalable' ? 'split' : 'add-partition', { number: 0 }, 600);
    t.same((await runProgram(program(shape, [answer('dies'), growth]))).failures, []);
  });
}
