// Level: integration, own-process

import t from 'tap';
import { fixedFaults } from './known/fixed.ts';
import { fixedConsumerFaults } from './known/fixed-consuming.ts';
import { fixedInboxFaults } from './known/fixed-inbox.ts';
import { fixedJobFaults } from './known/fixed-jobs.ts';
import { fixedPositionFaults } from './known/fixed-positions.ts';
import { fixedReaderFaults } from './known/fixed-readers.ts';
import { runProgram } from './run.ts';

t.setTimeout(300_000);

t.test('faults that the world has found stay fixed', async (t) => {
  for (const [title, program] of Object.entries({
    ...fixedFaults,
    ...fixedConsumerFaults,
    ...fixedInboxFaults,
    ...fixedJobFaults,
    ...fixedPositionFaults,
    ...fixedReaderFaults,
  }))
    t.same((await runProgram(program)).failures, [], title);
});
