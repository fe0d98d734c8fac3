import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { checkPlatform } from './common/preconditions.ts';
import { daybookCommand } from './package-files.ts';
import { storeAll } from './terminal/store-all.ts';
import { Daybook, plainEnvironment, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

const folder = temporaryFolder(t);
function file(name: string, content: string | Buffer): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}
await runDaybook(['tokens', 'init', '--folder', folder]);
const token = readFileSync(join(folder, 'admin.token'), 'utf8');
// Every test runs with a key and a token that a Windows editor has saved again.
for (const name of ['secret.key', 'admin.token']) file(name, Buffer.from(`\ufeff${readFileSync(join(folder, name))}\r\n`, 'utf16le'));
const conf = file(
  'broker.conf',
  'webServicePort=0\nauthenticationEnabled=true\nsuperUserRoles=admin\ntokenSecretKey=file:secret.key\nmaxMessageSize=1000',
);
const broker = new Daybook(['standalone', '--config', conf, '--data', join(folder, 'data')]);
t.teardown(() => broker.end('SIGKILL'));
const env = { DAYBOOK_URL: await broker.printed(/ready: (http:\S+)/), DAYBOOK_TOKEN: `file:${folder}/admin.token` };
const run = (words: string) => runDaybook(words.split(' '), env);
const shell = { env: plainEnvironment(env), timeout: 60_000 };
const daybook = `"${process.execPath}" "${daybookCommand}"`;

t.test('payload bytes are unchanged, in and out', async (t) => {
  const bytes = Buffer.from('efbbbf80000d0aff', 'hex');
  await run('admin subscriptions create bytes keep');
  await run(`produce bytes --file ${file('payload', bytes)}`);
  execFileSync('sh', ['-c', `printf 'caf\\351\\r\\n' | ${daybook} produce bytes`], shell);
  t.equal(execFileSync('sh', ['-c', `${daybook} consume bytes -s a -p earliest -n 2`], shell).toString('hex'), 'efbbbf80000d0aff0a636166e90a');
  t.match(JSON.parse((await run('consume bytes -s keep -n 1 --json')).output), { payload: bytes.toString('base64'), payloadEncoding: 'base64' });
  t.match(String(spawnSync('sh', ['-c', `${daybook} produce bytes -m "$(printf '\\351')"`], shell).stderr), /argument 4 is not UTF-8/);
});

t.test('produce stops at a refused line, also while its input stays open', async (t) => {
  for (const rest of ['', 'more\n'.repeat(3000)]) {
    const producer = new Daybook(['produce', 'lines'], env);
    producer.input(`a\nb\n${'x'.repeat(2000)}\n${rest}`, { keepOpen: true });
    t.match(await producer.ended, { code: 1, output: /^\S+\n\S+\n$/, errors: /^daybook: line 3 failed: .* Stored: line 1 to line 2\n$/ });
  }
});

t.test('storeAll reports payloads that were in flight behind a failure', async (t) => {
  const store = (payload: Buffer) =>
    new Promise<void>((resolve, reject) => setImmediate(() => (String(payload) === 'b' ? reject(new Error('no')) : resolve())));
  await t.rejects(
    storeAll(
      [...'abcd'].map((text) => Buffer.from(text)),
      { store, nameOf: String, stopReading() {} },
    ),
    { message: '2 failed: no. Stored: 1, 3 to 4' },
  );
});

t.test('REST bodies may have a byte order mark and quoted numbers, but no invalid bytes', async (t) => {
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const send = (method: string, path: string, body?: string | Buffer) => fetch(`${env.DAYBOOK_URL}/admin/v2/${path}`, { method, headers, body });
  const policies = { retention: { retentionTimeInMinutes: 5, retentionSizeInMB: -1 }, maxProducersPerTopic: 9, deduplication: false };
  for (const [name, value] of Object.entries(policies)) {
    await send('POST', `namespaces/public/default/${name}`, `\ufeff${JSON.stringify(value).replaceAll(/-?\d|false/g, '"$&"')}`);
    t.strictSame(await (await send('GET', `namespaces/public/default/${name}`)).json(), value);
  }
  t.equal((await send('PUT', 'persistent/public/default/quoted/partitions', '"2"')).status, 204);
  const refused = await send('PUT', 'persistent/public/default/latin', Buffer.from('{"a":"é"}', 'latin1'));
  t.match([refused.status, await refused.text()], [400, /not UTF-8/]);
});

t.test('tokens revoke takes a bare path and refuses a role', async (t) => {
  const path = file('other.token', (await run(`tokens create admin --key ${folder}/secret.key`)).output);
  t.match(await run('tokens revoke admin'), { code: 2, errors: /nothing was revoked/ });
  t.equal((await run(`tokens revoke ${path}`)).code, 0);
  t.match(await run(`admin tenants list --token file:${path}`), { code: 1, errors: /revoked/ });
});

t.test('an unknown current context is an error that contexts use can repair', async (t) => {
  const own = {
    DAYBOOK_CONTEXTS: file('contexts', `\ufeff{"current": "prod", "contexts": {"live": {"url": "${env.DAYBOOK_URL}", "token": "${token}"},}}`),
  };
  t.match(await runDaybook(['admin', 'contexts', 'list'], own), { code: 2, errors: /no context prod/ });
  t.equal((await runDaybook(['admin', 'contexts', 'use', 'live'], own)).code, 0);
  t.match(await runDaybook(['admin', 'tenants', 'list'], own), { code: 0, output: /public/ });
});

t.test('an unsupported operating system is named', async (t) => {
  t.throws(() => checkPlatform('win32'), /supports Linux and macOS, not win32/);
});
