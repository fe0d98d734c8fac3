import t from 'tap';
import { scalableDefects } from '../../testing/defects.js';
import { runScalableLife } from '../../testing/scalable-life.js';

t.setTimeout(300_000);

t.test('splits and merges keep order under faults', async (t) => {
  for (let seed = 1; seed <= 10; seed++) await t.resolves(runScalableLife(seed), `seed ${seed}`);
});

for (const { name, plant } of scalableDefects) {
  t.test(`the simulator finds: ${name}`, { timeout: 300_000 }, async (t) => {
    t.teardown(plant());
    let found: string | undefined;
    let seed = 1;
    for (; seed <= 100 && found === undefined; seed++)
      found = await runScalableLife(seed).then(
        () => undefined,
        ({ message }) => message,
      );
    t.match(found, /(order|duplicate|completion): /, `seed ${seed - 1}: ${found?.split('\n')[0]}`);
  });
}
