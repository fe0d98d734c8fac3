// Level: integration, own-process

import t from 'tap';
import { explains, knownFailures } from './known/index.ts';
import { runProgram } from './run.ts';

t.setTimeout(300_000);

t.test('each known failure still fails', async (t) => {
  for (const known of knownFailures) {
    const { failures } = await runProgram(known.program);
    t.ok(
      failures.some((failure) => explains(known, failure, known.program)),
      `remove this entry if it has been fixed: ${known.title}`,
    );
  }
});
