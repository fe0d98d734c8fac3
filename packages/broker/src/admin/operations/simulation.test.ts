// Level: long

import t from 'tap';
import { runAdminLife } from '../../testing/admin-life.ts';
import { adminDefects } from '../../testing/defects.ts';

t.setTimeout(300_000);

t.test('operations are atomic, and leave a recreated topic alone', async (t) => {
  for (let seed = 1; seed <= 30; seed++) await t.resolves(runAdminLife(seed), `seed ${seed}`);
});

for (const { name, plant } of adminDefects) {
  t.test(`the simulator finds: ${name}`, { timeout: 300_000 }, async (t) => {
    t.teardown(plant());
    let found: string | undefined;
    let seed = 1;
    for (; seed <= 1000 && found === undefined; seed++)
      found = await runAdminLife(seed).then(
        () => undefined,
        ({ message }) => message,
      );
    t.match(found, /(incarnation|atomicity|loss): /, `seed ${seed - 1}: ${found?.split('\n')[0].slice(0, 100)}`);
  });
}
