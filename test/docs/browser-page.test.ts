import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client } from '@daybook/client';
import { chromiumPath, freePort, requireBuild, until, withoutChromium, withoutZooKeeper } from '@daybook/runtime/testing';
import { chromium } from 'playwright-core';
import t, { type Test } from 'tap';
import { ChildProgram, temporaryFolder } from '../cluster/processes.ts';
import { root } from '../root.ts';
import { codeBlocks } from './code-blocks.ts';

requireBuild();

const blocksOf = (page: string) => codeBlocks().flatMap((block) => (block.page === page && block.runBy?.includes('browser-page') ? block.text : []));

/** Follows the page, on a cluster with two brokers and free ports. */
async function setUp(t: Test) {
  const { path, remove } = temporaryFolder();
  const [yaml, start, administer, server, html, revoke, revokeTopic] = blocksOf('docs/browser.md');
  writeFileSync(join(path, 'app.yaml'), yaml);
  mkdirSync(join(path, 'node_modules/@daybook'), { recursive: true });
  symlinkSync(join(root, 'packages/client'), join(path, 'node_modules/@daybook/client'));
  const prelude = `set -e; cd '${path}'; export PATH='${join(root, 'packages/cli/bin')}':"$PATH"\n`;
  const cluster = new ChildProgram('sh', [
    '-c',
    `${prelude}${start.trim().replace(/^daybook standalone/m, 'exec daybook cluster --port 0 --bookies 1')}`,
  ]);
  const programs = [cluster];
  t.teardown(() => Promise.all(programs.map((program) => program.stop())).then(remove));
  await until(() => cluster.output.includes('The cluster is ready'), 'the cluster', 120_000);
  const brokers = JSON.parse(readFileSync(join(path, 'cluster/cluster.json'), 'utf8')).filter(({ role }) => role === 'broker');
  const urls = brokers.map(({ address }) => `http://${address}`);
  const shell = (script: string) =>
    promisify(execFile)('sh', ['-c', `${prelude}export DAYBOOK_URL=${urls} DAYBOOK_TOKEN=file:daybook-keys/admin.token\n${script}`], {
      timeout: 60_000,
    });
  await shell(administer);
  const port = await freePort();
  const placed = (text: string) => text.replace("['http://127.0.0.1:8080']", JSON.stringify(urls)).replace('8000', `${port}`);
  writeFileSync(join(path, 'server.mjs'), placed(server));
  writeFileSync(join(path, 'index.html'), placed(html));
  programs.push(new ChildProgram('sh', ['-c', `${prelude}exec '${process.execPath}' server.mjs`]));
  const site = `http://127.0.0.1:${port}`;
  await until(async () => (await fetch(site).catch(() => undefined))?.status === 401, site, 30_000);
  const token = readFileSync(join(path, 'daybook-keys/admin.token'), 'utf8').trim();
  const admin = new Client({ url: urls, token });
  t.teardown(() => admin.close({ timeoutMs: 100 }));
  return { site, brokers, admin, token, shell, revoke, revokeTopic };
}

t.setTimeout(300_000);
t.test('docs/browser.md: two users, two tabs and a broker kill', { skip: withoutChromium || withoutZooKeeper }, async (t) => {
  const { site, brokers, admin, token, shell, revoke, revokeTopic } = await setUp(t);
  const browser = await chromium.launch({ executablePath: chromiumPath as string, args: ['--no-sandbox'] });
  t.teardown(() => browser.close());
  const open = async (username: string, query = '') => {
    const page = await browser.newPage({ httpCredentials: { username, password: `${username}-password` } });
    const tab = {
      page,
      errors: [] as string[],
      received: '',
      texts: (selector: string) => page.locator(selector).allTextContents(),
      shows: (selector: string, ...wanted: string[]) =>
        until(async () => (await tab.texts(selector)).join('|') === wanted.join('|'), `${username} sees ${wanted} in ${selector}`),
      async send(text: string) {
        await page.fill('input', text);
        await page.click('form button');
        await until(async () => (await page.inputValue('input')) === '', 'the receipt');
      },
    };
    page.on('pageerror', ({ message }) => tab.errors.push(message));
    page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (tab.received += payload.toString())));
    await page.goto(site + query);
    return tab;
  };
  const old = Array.from({ length: 30 }, (_, index) => `${index}`);
  await admin.producer('acme/chat/room-lobby').sendAll(old, { key: 'carol' });
  const lines = old.map((text) => `carol: ${text}`);
  const laptop = await open('alice');
  const phone = await open('alice');
  const bob = await open('bob');
  const tabs = [laptop, phone, bob];
  for (const tab of tabs) await Promise.all([tab.shows('#here', 'alice, bob'), tab.shows('#room li', ...lines.slice(10)), tab.shows('#unread', '0')]);
  for (const { page } of tabs) await page.click('#older');
  await bob.page.fill('input', 'Hm');
  await laptop.shows('#here', 'alice, bob (typing)');
  await bob.send('<b>hello</b>');
  await laptop.send('Is it tea time?');
  lines.push('bob: <b>hello</b>', 'alice: Is it tea time?');
  for (const tab of tabs) await tab.shows('#room li', ...lines);
  await Promise.all([phone.shows('#unread', '1'), laptop.shows('#unread', '1'), laptop.shows('#here', 'alice, bob')]);

  const watcher = await admin.presence('acme/chat/room-lobby');
  const left: string[] = [];
  void (async () => {
    for await (const change of watcher.changes()) left.push(...change.left);
  })();
  const { httpUrl } = (await admin.admin.call('GET', '/lookup/v2/topic/persistent/acme/chat/room-lobby-partition-0')) as { httpUrl: string };
  const survivor = brokers.find(({ address }) => !httpUrl.endsWith(address));
  process.kill(brokers.find((broker) => broker !== survivor).pid, 'SIGKILL');
  await bob.send('still here');
  lines.push('bob: still here');
  for (const tab of tabs) await tab.shows('#room li', ...lines);
  await phone.page.reload();
  await phone.shows('#inbox button[style*=bold]', 'Is it tea time?');
  await phone.page.click('#inbox button');
  await Promise.all([phone.shows('#answer', 'You have asked: Is it tea time? '), laptop.shows('#unread', '0')]);
  t.notMatch(bob.received, /answer-alice/);
  await watcher.close();
  t.same([left, ...tabs.map(({ errors }) => errors)], [[], [], [], []]);

  await laptop.send(`${'long '.repeat(50)}?`);
  const letter = await admin.reader('acme/chat/questions-bot-DLQ', { startAfter: 'earliest' }).receive();
  t.equal(letter?.properties.FAILURE_REASON, 'the question is too long');
  const [curl] = blocksOf('docs/jobs.md');
  await admin.producer('answer-17').send('done');
  await admin.admin.post('persistent/public/default/answer-17/terminate');
  const { stdout } = await shell(`${curl.trim().replace('127.0.0.1:8080', survivor.address)} -H 'authorization: Bearer ${token}'`);
  t.match(stdout, /"text":"done".*event: end/s);

  const intruder = await open('bob', '?room=notes-of-alice');
  await until(() => intruder.errors.some((text) => text.includes('no permission')), 'a refusal');
  t.match((await shell(revokeTopic)).stdout, 'revoked: ann on acme/chat/room-lobby');
  await shell(revoke);
  await until(() => bob.errors.some((text) => text.includes('has been revoked')), 'the revocation');
  await laptop.page.close();
  await phone.shows('#here', 'alice');
});
