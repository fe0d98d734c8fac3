import { mkdirSync } from 'node:fs';
import {
  frontEndUnderTest,
  lettersTopic,
  openShop,
  ordersTopic,
  rest,
  stockTopic,
  type TopicStats,
  tokenOf,
  withTokens,
} from '@daybook/broker/front-end/testing';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser, layouts, look, pictures, violations } from './browser.ts';
import { startReverseProxy } from './reverse-proxy.ts';

t.test('the console in a browser', { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const browser = await launchBrowser(t);

  t.test('behind a reverse proxy with a path prefix → files, REST calls and WebSockets work', async (t) => {
    const { base } = await frontEndUnderTest(t, { allowedHosts: ['tools.test'] });
    await rest(base, 'PUT', '/admin/v2/persistent/public/default/proxied/subscription/s');
    await rest(base, 'POST', '/topics/persistent/public/default/proxied', '{"messages":[{"payload":"through the proxy"}]}');
    const port = await startReverseProxy(t, { upstream: base, prefix: '/console/eu' });
    for (const path of ['/', '/console', '/console/', '/console/index.html']) {
      const { page, complaints } = await look(t, browser);
      await page.goto(`http://tools.test:${port}/console/eu${path}#/topic/${encodeURIComponent('persistent://public/default/proxied')}/messages`);
      await page.waitForSelector('text=through the proxy');
      t.same(complaints, [], path);
    }
  });

  t.test('an offloaded topic → its Storage tab shows both tiers', async (t) => {
    const config = { managedLedgerOffloadDriver: 'filesystem', fileSystemURI: t.testdir(), managedLedgerOffloadDeletionLagMs: 0 };
    const { base } = await frontEndUnderTest(t, { config });
    await rest(base, 'PUT', '/admin/v2/persistent/public/default/cold/subscription/s');
    await rest(base, 'POST', '/topics/persistent/public/default/cold', '{"messages":[{"payload":"old"}]}');
    await rest(base, 'PUT', '/admin/v2/persistent/public/default/cold/offload?keepBytes=0', '{"ledgerId":9223372036854775807}');
    const { page, complaints } = await look(t, browser);
    await page.goto(`http://${base}/console#/topic/${encodeURIComponent('persistent://public/default/cold')}/storage`);
    await page.waitForSelector('td >> text=offloaded');
    await page.waitForSelector('text=On bookies');
    t.same(complaints, []);
  });

  t.test('every page, light, dark and on a phone → no complaint, nothing in anybody’s way', async (t) => {
    const { base } = await frontEndUnderTest(t);
    const shop = await openShop(base);
    t.teardown(() => shop.close());
    const pages: [name: string, path: string, waitFor: string][] = [
      ['overview', '', 'text=dead letters wait'],
      ['topics', 'topics', 'text=payments'],
      ['subscriptions', `topic/${encodeURIComponent(ordersTopic)}`, 'text=not acknowledged, among'],
      ['messages', `topic/${encodeURIComponent(ordersTopic)}/messages`, '.preview'],
      ['dead-letters', `topic/${encodeURIComponent(lettersTopic)}/messages`, 'text=Move all back'],
      ['storage', `topic/${encodeURIComponent(ordersTopic)}/storage`, 'text=being written'],
      ['policies', 'policies/shop%2Fproduction', 'text=this namespace'],
    ];
    for (const [kind, options] of Object.entries(layouts)) {
      const { page, complaints } = await look(t, browser, options);
      for (const [name, path, waitFor] of pages) {
        await page.goto(`http://${base}/console#/${path}`);
        await page.waitForSelector(waitFor, { state: 'attached' });
        if (name === 'dead-letters') await page.locator('.preview').first().click();
        t.same(await violations(page), [], `${name}, ${kind}`);
        const widthPx = await page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth');
        t.equal(widthPx, 0, `${name}, ${kind}: nothing sticks out`);
        if (pictures !== undefined) {
          mkdirSync(pictures, { recursive: true });
          await page.screenshot({ path: `${pictures}/${name}-${kind}.png` });
        }
      }
      t.same(complaints, []);
    }
  });

  t.test('somebody publishes, replays, moves dead letters and changes a policy → it is so', async (t) => {
    const { base } = await frontEndUnderTest(t);
    const shop = await openShop(base);
    t.teardown(() => shop.close());
    const { page, complaints } = await look(t, browser);
    const dialog = page.getByRole('dialog');
    const backlogOf = async (topic: string, subscription: string) => {
      const { json } = await rest(base, 'GET', `/admin/v2/${topic.replace('://', '/')}/stats`);
      return (json as TopicStats).subscriptions[subscription]?.msgBacklog;
    };

    await page.goto(`http://${base}/console#/topic/${encodeURIComponent(stockTopic)}/messages`);
    await page.getByRole('button', { name: 'Publish' }).click();
    await dialog.getByLabel('Message', { exact: true }).fill('{"article":"Ä-1","left":9007199254740993}');
    await dialog.getByLabel('Key').fill('Ä-1');
    await dialog.getByLabel('Properties').fill('from=the console');
    t.same(await violations(page), []);
    await dialog.getByRole('button', { name: 'Publish' }).click();
    await page.locator('.preview').click();
    const payload = page.getByLabel('Payload');
    await payload.waitFor();
    t.equal(await payload.textContent(), '{\n  "article": "Ä-1",\n  "left": 9007199254740993\n}', 'every digit is there');
    t.match(await page.locator('.facts').textContent(), /fromthe console/);

    await page.goto(`http://${base}/console#/topic/${encodeURIComponent(lettersTopic)}/messages`);
    await page.getByText('Move all back').waitFor();
    await page.locator('.preview').first().click();
    // Else its consumer would give them up again at once.
    shop.close();
    const before = await backlogOf(lettersTopic, 'review');
    await page.getByRole('button', { name: 'Move back' }).click();
    await dialog.getByRole('button', { name: 'Move back' }).click();
    await page.getByText('Moved 1 message back').waitFor();
    t.equal(await backlogOf(lettersTopic, 'review'), Number(before) - 1);
    await page.getByRole('button', { name: 'Move all back' }).click();
    await dialog.getByRole('button', { name: 'Move back' }).click();
    await page.getByText('0 dead letters are pending').waitFor();
    t.equal(await backlogOf(lettersTopic, 'review'), 0);

    await page.goto(`http://${base}/console#/topic/${encodeURIComponent(ordersTopic)}`);
    const warehouse = page.locator('details', { hasText: 'warehouse' });
    await warehouse.getByRole('button', { name: 'Clear backlog' }).click();
    await dialog.getByRole('button', { name: 'Clear backlog' }).click();
    await page.getByText('Cleared the backlog of').waitFor();
    const skipped = Number(await backlogOf(ordersTopic, 'warehouse'));
    await warehouse.getByRole('button', { name: 'Replay' }).click();
    await dialog.getByLabel('From').selectOption('the oldest stored message');
    await dialog.getByRole('button', { name: 'Replay' }).click();
    await page.getByText('gets the stored messages').waitFor();
    t.ok(Number(await backlogOf(ordersTopic, 'warehouse')) >= skipped + 120);

    await page.getByRole('tab', { name: 'Policies' }).click();
    await page
      .getByRole('row', { name: /^messageTTL/ })
      .getByRole('button', { name: 'Change' })
      .click();
    await dialog.getByLabel('Value').fill('3600');
    t.same(await violations(page), []);
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByRole('button', { name: 'Save anyway' }).click();
    await page.getByRole('row', { name: /^messageTTL 3600 this topic/ }).waitFor();
    t.same(complaints, []);
  });

  t.test('ten thousand topics → as few rows as fit, found by name, walked through with the keyboard', async (t) => {
    const { base } = await frontEndUnderTest(t);
    const { page, complaints } = await look(t, browser);
    const rows = Array.from({ length: 10_000 }, (_, index) => [
      `persistent://public/default/topic-${String(index).padStart(4, '0')}`,
      'b:1',
      index,
      0,
      0,
      0,
      0,
    ]);
    const answer = {
      total: rows.length,
      columns: ['topic', 'broker', 'msgRateIn', 'msgThroughputIn', 'msgRateOut', 'msgThroughputOut', 'msgBacklog'],
      rows,
      silent: [],
    };
    await page.route('**/cluster/topics*', (route) => route.fulfill({ json: answer }));
    await page.goto(`http://${base}/console#/topics`);
    await page.getByText('10,000 topics').waitFor();
    t.ok((await page.getByRole('row').count()) < 100);
    await page.getByRole('button', { name: 'In /s' }).click();
    await page.getByRole('link', { name: 'topic-9999' }).waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('topic-77');
    await page.getByText('100 of 10,000 topics').waitFor();
    await page.getByRole('link', { name: 'topic-7799' }).focus();
    for (let times = 0; times < 60; times++) await page.keyboard.press('ArrowDown');
    await page.locator('a:focus', { hasText: 'topic-7739' }).waitFor();
    t.same(complaints, []);
  });

  t.test('a broker that asks who somebody is → the console asks for a token; read only → nothing to press that changes something', async (t) => {
    const { base } = await frontEndUnderTest(t, { config: withTokens, consoleReadOnly: true });
    const { page } = await look(t, browser);
    await page.goto(`http://${base}/console#/policies`);
    await page.getByLabel('Token').fill('wrong');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('alert').waitFor();
    t.same(await violations(page), []);
    await page.getByLabel('Token').fill(await tokenOf('root'));
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('row', { name: /^retention/ }).waitFor();
    t.equal(await page.getByRole('button', { name: 'Change' }).count(), 0);
    await page.getByRole('button', { name: 'Sign out' }).click();
    await page.getByLabel('Token').fill(await tokenOf('somebody'));
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('link', { name: 'Topics' }).click();
    await page.getByText('Only admins can list topics').waitFor();
    await page.getByLabel('Topic name').fill('shop/production/orders');
    t.same(await violations(page), []);
    await page.getByRole('button', { name: 'Open' }).click();
    await page.getByRole('heading', { name: 'orders' }).waitFor();
  });
});
