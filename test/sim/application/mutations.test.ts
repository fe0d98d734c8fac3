// Level: integration, own-process

import { applicationDefects } from '@daybook/broker/testing';
import t from 'tap';
import { finders } from './finders.ts';
import { knownAs } from './known/index.ts';
import type { Program } from './program.ts';
import { runProgram } from './run.ts';

async function failedChecks(finder: Program): Promise<string[]> {
  const { failures } = await runProgram(finder);
  return failures.filter((failure) => knownAs(failure, finder) === undefined).map(({ check }) => check.id);
}

t.setTimeout(600_000);

for (const { name, plant } of applicationDefects)
  t.test(`the world finds it if ${name}`, async (t) => {
    const [check, ...programs] = finders[name] as (typeof finders)[string];
    for (const finder of programs) {
      const undo = plant();
      const failed = await failedChecks(finder).finally(undo);
      if (failed.includes(check)) {
        t.same(await failedChecks(finder), [], 'it passes without the defect');
        return;
      }
    }
    t.fail(`${check} has not failed`);
  });
