import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t, { type Test } from 'tap';
import { runDaybook, temporaryFolder } from './testing/run-daybook.ts';

async function setUp(t: Test) {
  const url = `http://${(await frontEndUnderTest(t, { config: withTokens })).base}`;
  const token = await tokenOf('root');
  const clientOf = (own: string) => {
    const client = new Client({ url, token: own });
    t.teardown(() => client.close());
    return client;
  };
  return { clientOf, root: clientOf(token), run: (...words: string[]) => runDaybook([...words, '--url', url, '--token', token]) };
}

t.test("tokens issuer add, and create with its key → a user's token; mistakes → exit code 2", async (t) => {
  const { clientOf, run } = await setUp(t);
  const key = `${temporaryFolder(t)}/issuer.json`;
  t.equal((await run('tokens', 'issuer', 'add', 'public', 'web', '--output', key)).code, 0);
  const text = readFileSync(key, 'utf8');
  t.equal((await run('tokens', 'issuer', 'add', 'public', 'web', '--output', key)).code, 0);
  t.same([readFileSync(key, 'utf8'), statSync(key).mode & 0o077], [text, 0]);
  const create = (...words: string[]) => runDaybook(['tokens', 'create', 'ann', '--key', key, ...words]);
  const user = clientOf((await create('--consume', 't', '--subscription', '{role}', '--filter', 'key = $role')).output.trim());
  await user.consumer('t', 'ann');
  await t.rejects(user.producer('t').ready(), /no permission to produce/);
  const mistakes = await Promise.all([create(), create('--consume', 'other/n/t'), create('--produce', 't', '--limit', 'sockets=1')]);
  t.same(
    mistakes.map(({ code }) => code),
    [2, 2, 2],
  );
  writeFileSync(key, `// web\n${text}`);
  t.match(await create('--consume', 't'), { output: /^$/, errors: /the key must be the text of a file/ }, 'a damaged key is not used as a secret');
});

t.test('admin permissions on a namespace and a topic → each command names what it leaves out', async (t) => {
  const { run } = await setUp(t);
  const permissions = (...words: string[]) => run('admin', 'permissions', ...words);
  await permissions('grant', 'public/default/payroll', 'svc-1', 'consume');
  t.match((await permissions('grant', 'public/default', 'svc-*', 'produce')).errors, /authorizationAllowWildcardsMatching/);
  t.match(await permissions('list', 'public/default'), { output: /svc-\*/, errors: /payroll/ });
  t.match(await permissions('revoke', 'public/default', 'svc-1'), { code: 1, errors: /svc-\*[\s\S]*payroll/ });
  t.equal((await permissions('revoke', 'public/default', 'svc-1', '--topics')).code, 0);
  t.same(JSON.parse((await permissions('list', 'public/default/payroll')).output), { 'svc-*': ['produce'] });
});

t.test("a dead letter that names another tenant → a superuser's redrive moves it only when asked", async (t) => {
  const { root, run } = await setUp(t);
  await root.admin.put('tenants/bank', { allowedClusters: await root.admin.get('clusters') });
  await root.admin.put('namespaces/bank/n');
  const reader = await root.reader('bank/n/payments');
  await root.producer('t-s-DLQ').send('forged', { properties: { REAL_TOPIC: 'persistent://bank/n/payments' } });
  t.match(await run('admin', 'dead-letters', 'redrive', 't-s-DLQ'), { code: 1, output: /0 moved, 1 skipped.*allowOtherTenants/ });
  t.match(await run('admin', 'dead-letters', 'redrive', 't-s-DLQ', '--allow-other-tenants'), { code: 0, output: /1 moved/ });
  t.equal((await reader.receive())?.text, 'forged');
});
