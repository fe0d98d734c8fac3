import { mkdirSync } from 'node:fs';
import { as, frontEndUnderTest, type History, Troubles, tokenOf, type UnderTestOptions, withTokens } from '@daybook/broker/front-end/testing';
import { paths } from '@daybook/metadata';
import { RealClock } from '@daybook/runtime/real';
import { until, withoutChromium } from '@daybook/runtime/testing';
import type { Page } from 'playwright-core';
import t, { type Test } from 'tap';
import { launchBrowser, layouts, look, pictures, violations } from './browser.ts';

/** A broker whose time can jump ahead, past the thresholds. */
async function shopUnderTest(t: Test, options: UnderTestOptions = {}, headers: Record<string, string> = {}) {
  const real = new RealClock();
  let skippedMs = 0;
  const clock = Object.assign(new RealClock(), { monoMs: () => real.monoMs() + skippedMs, wallMs: () => real.wallMs() + skippedMs });
  const under = await frontEndUnderTest(t, { ...options, clock, brokerClock: clock });
  const troubles = new Troubles(t, under.base, headers);
  await troubles.createNamespace();
  const skip = async (ms: number): Promise<void> => {
    // A stall counts from when it was first seen.
    await troubles.report();
    skippedMs += ms;
  };
  return { ...under, troubles, skip };
}

async function plantSix({ troubles, skip }: Awaited<ReturnType<typeof shopUnderTest>>): Promise<void> {
  await troubles.call('PUT', 'persistent/shop/live/clicks/partitions', 3);
  await troubles.backlog('clicks', '<b>old-export</b>', 400);
  await troubles.call('PUT', 'persistent/shop/live/clicks/unload');
  await troubles.stall('mails', 'sender', 5);
  await troubles.deadLetters('orders', 20);
  await troubles.openTransaction('payments');
  await troubles.call('PUT', 'tenants/shop/quotas', { maxOpenTransactions: 1 });
  await skip(240_000);
  await troubles.exceedBacklogQuota('stock');
  await until(async () => (await troubles.report('')).problems.length === 6);
}

function problemOn(page: Page, text: string) {
  return page.getByRole('region', { name: 'Problems' }).getByRole('listitem').filter({ hasText: text });
}

t.test('problems, subscriptions and history in a browser', { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const browser = await launchBrowser(t);

  t.test('six problems → the overview shows them worst first, its buttons fix each, and only then is the cluster healthy', async (t) => {
    const shop = await shopUnderTest(t);
    await plantSix(shop);
    const { page, complaints } = await look(t, browser);
    await page.goto(`http://${shop.base}/console`);
    await page.getByText('6 problems').waitFor();
    t.same(await problemOn(page, '').locator('.badge').allTextContents(), [...Array(3).fill('critical'), ...Array(3).fill('warning')]);
    t.match(await problemOn(page, 'Transaction 0:').textContent(), /for 4 min.*Cause.*held back.*Remedy/s);
    t.equal(await page.locator('.side .count.bad').textContent(), '6');
    const dialog = page.getByRole('dialog');
    await problemOn(page, 'dead letters').getByRole('button', { name: 'Discard' }).click();
    await dialog.getByRole('button', { name: 'Cancel' }).click();
    for (const [text, name, effect] of [
      ['backlog quota', 'Raise the quota', 'from 100 B to'],
      ['Tenant shop', 'Raise the quota', 'from 1 to 2'],
      ['blocks shop/live/payments', 'Abort transaction', 'its commit fails'],
      ['is stalled', 'Clear backlog', 'never receive them'],
      ['20 dead letters', 'Redrive', 'move back'],
      ['<b>old-export</b>', 'Delete subscription', 'are deleted'],
    ] as const) {
      t.equal(await page.getByText('healthy').count(), 0);
      await problemOn(page, text).getByRole('button', { name }).click();
      await dialog.getByText(effect).waitFor();
      await dialog.locator('button[type=submit]').click();
      await problemOn(page, text).waitFor({ state: 'detached' });
    }
    await shop.troubles.call('POST', 'persistent/shop/live/stock/subscription/slow/skip_all');
    await page.getByText('The cluster is healthy.').waitFor();
    t.match(await shop.troubles.call('GET', 'persistent/shop/live/orders/stats'), { msgInCounter: 20 });
    t.same(complaints, []);

    await shop.frontEnd.close();
    await page.getByText("The cluster's state is unknown.").waitFor();
    t.equal(await page.getByText('healthy').count(), 0);
  });

  t.test('a problem that the console cannot fix → its command, and a link to the page that helps', async (t) => {
    const { base, cluster, store } = await shopUnderTest(t);
    await store.put('/ledgers/cookies/b3', Buffer.alloc(0), 'any');
    await store.put(paths.backups, Buffer.from(JSON.stringify({ clusterId: 'c', last: { id: 'b', location: '/backups', completedMs: 1 } })), 'any');
    cluster.bookies.kill('b3');
    const { page } = await look(t, browser);
    await page.goto(`http://${base}/console`);
    await problemOn(page, 'The last backup is').getByText('daybook backup /backups').waitFor();
    await problemOn(page, 'Bookie b3 is down').getByRole('link', { name: 'Open storage' }).click();
    await page.getByRole('heading', { name: 'Storage', level: 1 }).waitFor();
    t.match(page.url(), /#\/storage$/);
  });

  t.test('a tenant admin, a stranger and a read-only console → each gets only its own problems and buttons', async (t) => {
    for (const [role, consoleReadOnly, verdict, buttons] of [
      ['shopkeeper', false, '1 problem', ['Redrive', 'Discard']],
      ['stranger', false, 'No problems in the topics that you may use.', []],
      ['root', true, '1 problem', []],
    ] as const) {
      const { base, troubles } = await shopUnderTest(t, { config: withTokens, consoleReadOnly }, await as('root'));
      await troubles.deadLetters('orders', 2);
      const { page } = await look(t, browser);
      await page.goto(`http://${base}/console`);
      await page.getByLabel('Token').fill(await tokenOf(role));
      await page.getByRole('button', { name: 'Sign in' }).click();
      await page.getByText(verdict).waitFor();
      t.same([await page.getByRole('main').getByRole('button').allTextContents(), await page.getByRole('alert').count()], [buttons, 0], role);
    }
  });

  t.test('the list of subscriptions → sorts by backlog, age and time to drain, filters, and loads no topic', async (t) => {
    const { base, broker, troubles, skip } = await shopUnderTest(t);
    await troubles.backlog('a', 'old', 2);
    await skip(600_000);
    await troubles.backlog('b', 'large', 30);
    await troubles.backlog('c', 'empty', 0);
    await troubles.call('PUT', 'namespaces/shop/live/unload');
    const { page, complaints } = await look(t, browser);
    await page.goto(`http://${base}/console`);
    await page.getByRole('navigation').getByRole('link', { name: 'Subscriptions' }).click();
    const shows = (names: string) => until(async () => (await page.locator('tbody .name').allTextContents()).join() === names, names, 15_000);
    await shows('large,old,empty');
    for (const [name, names] of [
      ['Age', 'old,large,empty'],
      ['Drains in', 'large,old,empty'],
      ['Drains in', 'empty,old,large'],
    ] as const) {
      await page.getByRole('button', { name }).click();
      await shows(names);
    }
    await page.getByRole('searchbox').fill('live/a');
    await shows('old');
    t.match(await page.getByRole('cell').allTextContents(), [/no consumers/, /^2$/, '10 min', 'never']);
    t.same([broker.topics.served(), complaints], [[], []]);
  });

  t.test('a backlog quota and an open transaction → badges on their subscriptions, and Publish says why it is refused', async (t) => {
    const { base, troubles, skip } = await shopUnderTest(t);
    await troubles.backlog('payments', 'books', 0);
    await troubles.open('consumer/persistent/shop/live/payments/books');
    await troubles.openTransaction('payments');
    await troubles.backlog('stock', 'fast', 0);
    await troubles.exceedBacklogQuota('stock');
    await troubles.call('POST', 'persistent/shop/live/stock/subscription/fast/skip_all');
    await skip(40_000);
    const { page } = await look(t, browser);
    await page.goto(`http://${base}/console#/subscriptions?sort=name`);
    await page.getByText('blocked by a transaction').waitFor();
    t.same(await page.locator('tbody :is(.name, .badge)').allTextContents(), [
      'books',
      'blocked by a transaction',
      'fast',
      'slow',
      'over backlog quota',
      'no consumers',
    ]);
    await page.goto(`http://${base}/console#/topic/${encodeURIComponent('persistent://shop/live/stock')}/messages`);
    await page.getByRole('button', { name: 'Publish' }).click();
    await page.getByRole('dialog').locator('[name=payload]').fill('more');
    await page.getByRole('dialog').getByRole('button', { name: 'Publish' }).click();
    t.match(await page.getByRole('dialog').getByRole('alert').textContent(), /^(?!.*may have).*backlog quota.* the limit is 100/);
  });

  t.test('an hour has passed unwatched → the charts are full on opening; light, dark and phone layouts are accessible', async (t) => {
    const shop = await shopUnderTest(t);
    const samplesCount = async () => (await shop.troubles.call<History>('GET', 'broker-stats/cluster/history')).backlog.length;
    await until(async () => (await samplesCount()) > 1);
    await shop.skip(3_600_000);
    await plantSix(shop);
    await until(async () => (await samplesCount()) === 361);
    const pages = [
      ['problems', '', /^Backlog over 1 h\. Now: Messages 425$/],
      ['topic-history', `topic/${encodeURIComponent('persistent://shop/live/mails')}`, /^Backlog over 1 h\. Now: Messages 5$/],
      ['all-subscriptions', 'subscriptions', undefined],
    ] as const;
    for (const [kind, options] of Object.entries(layouts)) {
      const { page, complaints } = await look(t, browser, options);
      for (const [name, path, chart] of pages) {
        await page.goto(`http://${shop.base}/console#/${path}`);
        await (chart === undefined ? page.getByRole('cell', { name: 'stalled' }) : page.getByRole('img', { name: chart })).waitFor();
        t.same(await violations(page), [], `${name}, ${kind}`);
        t.equal(await page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth'), 0, 'nothing sticks out');
        if (pictures === undefined) continue;
        mkdirSync(pictures, { recursive: true });
        await page.screenshot({ path: `${pictures}/${name}-${kind}.png`, fullPage: true });
      }
      t.same(complaints, []);
    }
  });
});
