import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { chromiumPath, freePort, until, withoutChromium } from '@daybook/runtime/testing';
import { chromium } from 'playwright-core';
import t, { type Test } from 'tap';
import { ChildProgram, temporaryFolder } from '../chaos/processes.js';
import { codeBlocks } from './code-blocks.js';
import { root } from './generated-docs.js';

/** Follows the page, with free ports. */
async function setUp(t: Test): Promise<{ page: string; broker: string }> {
  const { path, remove } = temporaryFolder();
  const [brokerPort, pagePort] = [await freePort(), await freePort()];
  const [broker, page] = [brokerPort, pagePort].map((port) => `http://127.0.0.1:${port}`);
  const [start, administer, server, html] = codeBlocks()
    .filter((block) => block.page === 'docs/browser.md')
    .map(({ text }) => text.replace('8080', `${brokerPort}`).replace('8000', `${pagePort}`));
  writeFileSync(join(path, 'server.mjs'), server);
  writeFileSync(join(path, 'index.html'), html);
  mkdirSync(join(path, 'node_modules/@daybook'), { recursive: true });
  symlinkSync(join(root, 'packages/client'), join(path, 'node_modules/@daybook/client'));
  const prelude = `set -e; cd '${path}'; export PATH='${join(root, 'packages/cli/bin')}':"$PATH" DAYBOOK_URL=${broker}\n`;
  const programs: ChildProgram[] = [];
  t.teardown(() => Promise.all(programs.map((program) => program.kill9())).then(remove));
  const serve = async (script: string, url: string) => {
    programs.push(new ChildProgram('sh', ['-c', prelude + script]));
    await until(async () => (await fetch(url).catch(() => undefined)) !== undefined, url, 30_000);
  };
  await serve(`${start.trim().replace(/^daybook standalone/m, 'exec $&')} --port ${brokerPort} --set brokerServicePort=-1`, `${broker}/readyz`);
  await promisify(execFile)('sh', ['-c', prelude + administer], { timeout: 60_000 });
  await serve(`exec '${process.execPath}' server.mjs`, page);
  return { page, broker };
}

t.test('docs/browser.md: a room, private inboxes and two tabs', { skip: withoutChromium }, async (t) => {
  const urls = await setUp(t);
  const browser = await chromium.launch({ executablePath: chromiumPath as string, args: ['--no-sandbox'] });
  t.teardown(() => browser.close());
  const open = async (username: string) => {
    const page = await browser.newPage({ httpCredentials: { username, password: `${username}-password` } });
    const tab = {
      page,
      socketsCount: 0,
      received: '',
      texts: (list: string) => page.locator(`#${list} li`).allTextContents(),
      async send(to: string, text: string) {
        await page.fill('[name=to]', to);
        await page.fill('[name=text]', text);
        await page.click('button');
        await until(async () => (await page.inputValue('[name=text]')) === '', 'the receipt', 20_000);
      },
    };
    page.on('websocket', (socket) => {
      tab.socketsCount++;
      socket.on('framereceived', ({ payload }) => (tab.received += payload.toString()));
    });
    await page.goto(urls.page);
    await until(() => tab.received.split('"opened"').length === 5, 'four channels', 20_000);
    return tab;
  };
  t.equal((await fetch(`${urls.page}/token`)).status, 401);
  const tabs = [await open('alice'), await open('alice')];
  const [alice] = tabs;
  await alice.send('', '<b>hello</b>');
  await alice.send('bob', 'secret while offline');
  const bob = await open('bob');
  await alice.send('bob', 'secret while online');
  await bob.send('alice', 'reply');
  const inboxOfAlice = async () => (await Promise.all(tabs.map((tab) => tab.texts('inbox')))).flat();
  await until(async () => (await bob.texts('inbox')).length === 2 && (await inboxOfAlice()).length === 1, 'the private messages', 20_000);
  t.same(await bob.texts('inbox'), ['alice: secret while offline', 'alice: secret while online']);
  t.same(await inboxOfAlice(), ['bob: reply']);
  for (const tab of [...tabs, bob]) t.same([await tab.texts('room'), tab.socketsCount], [['alice: <b>hello</b>'], 1]);

  const attempts = await alice.page.evaluate(`(async () => {
    const { Client } = await import('@daybook/client');
    const client = new Client({ url: '${urls.broker}', token: await (await fetch('/token')).text() });
    await client.producer('acme/chat/room').send('forged', { properties: { 'daybook.sender': 'bob' } });
    const reader = client.reader('acme/chat/inbox', { startAfter: 'earliest', filter: "key = 'bob' OR key EXISTS" });
    const refused = [client.consumer('acme/chat/inbox', 'bob'), client.reader('acme/chat/other'), client.admin.get('persistent/acme/chat/inbox/stats')];
    return [...(await Promise.allSettled(refused)).map(({ reason }) => reason?.status), (await reader.receive()).text];
  })()`);
  t.same(attempts, [403, 403, 401, 'reply']);
  await until(async () => (await bob.texts('room')).length === 2, 'the forged message');
  t.equal((await bob.texts('room'))[1], 'alice: forged');
  for (const tab of tabs) t.notMatch(tab.received, /secret/);
});
