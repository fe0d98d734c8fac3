import t from 'tap';
import { fixedFaults } from './known/fixed.js';
import { runProgram } from './run.js';

t.test('faults that the world has found stay fixed', async (t) => {
  for (const [title, program] of Object.entries(fixedFaults)) t.same((await runProgram(program)).failures, [], title);
});
