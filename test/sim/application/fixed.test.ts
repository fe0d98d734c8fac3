// Level: integration, own-process

import t from 'tap';
import { fixedFaults } from './known/fixed.js';
import { fixedConsumerFaults } from './known/fixed-consuming.js';
import { fixedInboxFaults } from './known/fixed-inbox.js';
import { fixedJobFaults } from './known/fixed-jobs.js';
import { fixedPositionFaults } from './known/fixed-positions.js';
import { fixedReaderFaults } from './known/fixed-readers.js';
import { runProgram } from './run.js';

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
