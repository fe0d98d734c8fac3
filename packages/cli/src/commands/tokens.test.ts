import { readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { Client } from '@daybook/client';
import t from 'tap';
import { WebSocket } from 'ws';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';

const readyPattern = /Daybook is ready: (http:\/\/[\d.]+:\d+)/;

t.test(
  'daybook standalone: for other machines, and nobody has to say who they are → refused with the two ways out; by name → it starts',
  async (t) => {
    const words = ['standalone', '--host', '0.0.0.0', '--port', '0', '--data', temporaryFolder(t)];
    const refused = await runDaybook(words);
    t.equal(refused.code, 2);
    t.match(refused.errors, /daybook tokens init.*--allow-anonymous/);
    const started = new Daybook([...words, '--allow-anonymous']);
    await started.printed(readyPattern);
    t.equal((await started.end()).code, 0);
  },
);

t.test('daybook tokens: a key, an admin, a broker that takes them; a token for somebody else, and its end', async (t) => {
  const folder = temporaryFolder(t);
  const keys = `${folder}/keys`;
  t.equal((await runDaybook(['tokens', 'init', '--folder', `${folder}/first place`])).code, 0);
  renameSync(`${folder}/first place`, keys);
  const admin = ['--token', `file:${keys}/admin.token`];
  const token = readFileSync(`${keys}/admin.token`, 'utf8');
  t.equal(statSync(`${keys}/secret.key`).mode & 0o077, 0, 'for its owner alone');
  t.match((await runDaybook(['tokens', 'init', '--folder', keys])).output, /^Kept/);
  t.equal(readFileSync(`${keys}/admin.token`, 'utf8'), token);

  const standalone = new Daybook(['standalone', '--host', '0.0.0.0', '--port', '0', '--data', `${folder}/data`, '--config', `${keys}/settings.json`]);
  const url = ['--url', await standalone.printed(readyPattern)];
  const alice = (await runDaybook(['tokens', 'create', 'alice', '--expires', '1h', '--key', `${keys}/secret.key`])).output.trim();
  t.match((await runDaybook(['tokens', 'show', alice])).output, /role +alice/);
  t.match(await runDaybook(['produce', 'orders', '-m', 'x', ...url]), { code: 1, errors: /Authentication required/ });
  t.match(await runDaybook(['produce', 'orders', '-m', 'x', ...url, '--token', alice]), { code: 1, errors: /"alice"/ });
  t.match(await runDaybook(['produce', 'orders', '-m', 'x', ...url, ...admin]), { code: 0 });
  await t.test('the client library in a web page, which cannot set headers', async (t) => {
    const page = new Client({ url: String(url[1]), token, WebSocket }).producer('orders');
    t.ok(await page.send('x'));
    await page.close();
    const refused = new Client({ url: String(url[1]), WebSocket }).producer('orders').send('x');
    await t.rejects(refused, { code: 'REFUSED', status: 401, message: /Authentication required/ });
  });
  t.match(await runDaybook(['tokens', 'revoke', alice, ...url], { DAYBOOK_TOKEN: token }), { code: 0 });
  t.match(await runDaybook(['tokens', 'revoked', ...url, ...admin]), { output: /Z\n/ });
  t.match(await runDaybook(['admin', 'clusters', 'list', ...url, '--token', alice]), { code: 1, errors: /revoked/ });
  const { errors } = await standalone.end();
  for (const secret of [token, alice, readFileSync(`${keys}/secret.key`, 'utf8')]) t.notOk(errors.includes(secret), 'the log has no secrets');
});

t.test(
  'daybook standalone: the token of an admin is a text in a file, as the Helm chart makes it → good for everything; a short one → refused',
  async (t) => {
    const folder = temporaryFolder(t);
    const key = `file:${folder}/key`;
    const token = `file:${folder}/token`;
    writeFileSync(`${folder}/key`, 'k'.repeat(64));
    writeFileSync(`${folder}/token`, 'too short');
    const environment = {
      DAYBOOK_AUTHENTICATION_ENABLED: 'true',
      DAYBOOK_SUPER_USER_ROLES: 'admin',
      DAYBOOK_TOKEN_SECRET_KEY: key,
      DAYBOOK_ADMIN_TOKEN: token,
      DAYBOOK_TOKEN: token,
    };
    const words = ['standalone', '--host', '0.0.0.0', '--port', '0', '--data', `${folder}/data`];
    t.match(await runDaybook(words, environment), { code: 2, errors: /24 characters/ });
    writeFileSync(`${folder}/token`, 't'.repeat(48));
    const standalone = new Daybook(words, environment);
    const url = await standalone.printed(readyPattern);
    t.match(await runDaybook(['produce', 'orders', '-m', 'x', '--url', url], { DAYBOOK_TOKEN: token }), { code: 0 });
    await standalone.end();
  },
);

t.test(
  'daybook: a token on the command line → other users of the machine do not see it',
  { skip: process.platform !== 'linux' && 'needs Linux' },
  async (t) => {
    const folder = temporaryFolder(t);
    const standalone = new Daybook(['standalone', '--port', '0', '--data', folder, '--set', `tokenSecretKey=data:;base64,${'QUJD'.repeat(20)}`]);
    await standalone.printed(readyPattern);
    t.match(readFileSync(`/proc/${standalone.pid}/cmdline`, 'utf8'), /^(?!.*QUJD).*tokenSecretKey=\*\*\*/s);
    await standalone.end();
  },
);
