// Level: long

import t from 'tap';
import { transactionDefects } from '../../testing/defects.ts';
import { runTransactionLife } from '../../testing/transaction-life.ts';

t.setTimeout(300_000);

t.test('transactions hold under faults', async (t) => {
  for (let seed = 1; seed <= 5; seed++) await t.resolves(runTransactionLife(seed), `seed ${seed}`);
});

t.test('consumers attach only after their workers have given up → the other workers get all inputs', async (t) => {
  await t.resolves(runTransactionLife(29_102_096));
});

for (const { name, plant } of transactionDefects) {
  t.test(`the simulator finds: ${name}`, { timeout: 300_000 }, async (t) => {
    t.teardown(plant());
    let found: string | undefined;
    for (let seed = 1; seed <= 200 && found === undefined; seed++)
      found = await runTransactionLife(seed).then(
        () => undefined,
        ({ message }) => message,
      );
    t.match(found, /isolation|durability|exactly once|atomicity|completion/, found?.split('\n')[0]);
  });
}
