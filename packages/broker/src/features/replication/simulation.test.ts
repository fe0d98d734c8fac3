// Level: long

import t from 'tap';
import { geoDefects } from '../../testing/defects.ts';
import { runGeoLife } from '../../testing/geo-life.ts';

t.setTimeout(300_000);

t.test('replication and replicated subscriptions hold under faults', async (t) => {
  for (let seed = 1; seed <= 3; seed++) await t.resolves(runGeoLife(seed), `seed ${seed}`);
});

for (const { name, plant } of geoDefects) {
  t.test(`the simulator finds: ${name}`, { timeout: 300_000 }, async (t) => {
    t.teardown(plant());
    let found: string | undefined;
    let seed = 1;
    for (; seed <= 40 && found === undefined; seed++)
      found = await runGeoLife(seed).then(
        () => undefined,
        ({ message }) => message,
      );
    t.match(found, /(order|skip): /, `seed ${seed - 1}: ${found?.split('\n')[0]}`);
  });
}
