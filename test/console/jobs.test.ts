import { twoBrokers } from '@daybook/broker/front-end/testing';
import { until, withoutChromium } from '@daybook/runtime/testing';
import type { Page } from 'playwright-core';
import t from 'tap';
import { launchBrowser, layouts, pictures, violations } from './browser.ts';
import { consoleUser } from './console-user.ts';

const orders = 'persistent/acme/shop/orders';
const queue = `queue/${encodeURIComponent('persistent://acme/shop/orders')}/keep`;
const longKey = `bob-${'k'.repeat(300)}`;
const reason = `The card was <b>declined</b>: ${'x'.repeat(600)}`;

t.setTimeout(400_000);

t.test('the console has a page for a queue, and one for each job', { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const { other, open, call } = await twoBrokers(t);
  const producer = await open(`producer/${orders}`);
  const keys = ['ann', longKey, 'cy', 'dee', ...Array.from({ length: 60 }, (_, index) => `user-${index}`)];
  for (const [order, key] of keys.entries()) {
    const payload = btoa(JSON.stringify({ order, note: key === 'cy' ? '<img src=x> gift' : 'Leave it at the door' }));
    producer.send({ payload, key, properties: { source: '<i>shop</i>' }, ...(key === 'dee' && { deliverAfterMs: 3_600_000 }) });
  }
  await producer.take(keys.length);
  const query = 'subscriptionType=Shared&consumerName=worker-1&pullMode=true&negativeAckRedeliveryDelay=3600000&maxRedeliverCount=3';
  const worker = await open(`consumer/${orders}/keep?${query}`);
  worker.send({ type: 'permit', permitMessages: 2 });
  const [running, failing] = await worker.take(2);
  worker.send({ type: 'negativeAcknowledge', messageId: failing.messageId, reason });
  const stateOf = async (id: string) => (await call('GET', `${orders}/subscription/keep/jobs/${encodeURIComponent(id)}`)).json.state;
  await until(async () => (await stateOf(failing.messageId)) === 'retrying');
  const browser = await launchBrowser(t);
  const { page, press, see, submit, row, dialog, go, open: openTopic } = await consoleUser(t, browser, { base: other.base, role: 'admin' });
  const rows = page.locator('.jobs tbody tr');
  const follow = (name: string | RegExp) => page.getByRole('link', { name, exact: true }).click();
  const hasRows = (count: number) => until(async () => (await rows.count()) === count);
  const fits = (shown: Page) =>
    shown.evaluate(() => [...document.querySelectorAll('html, .scroll')].every((one) => one.scrollWidth <= one.clientWidth));

  for (const [name, layout] of Object.entries(layouts))
    await t.test(`${name}: long texts leave the actions in view`, async (t) => {
      const user = await consoleUser(t, browser, { base: other.base, role: 'admin', layout });
      const check = async (view: string) => {
        t.same([await violations(user.page), await fits(user.page)], [[], true], view);
        if (pictures !== undefined) await user.page.screenshot({ path: `${pictures}/${view}-${name}.png` });
      };
      await user.go(queue);
      await user.see('declined');
      await check('jobs');
      await user.go(`${queue}/${encodeURIComponent(failing.messageId)}`);
      await user.see('Why it last failed');
      await check('job');
    });

  await t.test('the subscription leads to counts, payloads, times and failures, all as text', async (t) => {
    await openTopic('orders');
    await follow('Jobs');
    await hasRows(50);
    const counts = await page.getByRole('navigation', { name: 'States' }).getByRole('link').allTextContents();
    t.same(counts, ['Unfinished 64', 'Running 1', 'Retrying 1', 'Waiting 61', 'Delayed 1', 'Dead 0', 'Cancelled 0']);
    t.match(await rows.allTextContents(), [/running.*ann{"order":0.*Sent .*Runs on worker-1/, /<b>declined<\/b>.*1Next try in /, /<img src=x> gift/]);
    t.equal(await page.locator('main').locator('b, img').count(), 0);
  });

  await t.test('pages, a search and a job have addresses, and work with a keyboard', async (t) => {
    await press('Next');
    await hasRows(14);
    await press('Previous');
    await hasRows(50);
    await page.keyboard.press('/');
    await page.keyboard.type('GIFT ');
    await hasRows(1);
    await page.reload();
    await rows.getByRole('link').press('Enter');
    await see('<i>shop</i>');
    t.match([await page.title(), await page.locator('pre').textContent()], [/^Job /, /"note": "<img src=x> gift"/]);
    await follow('Jobs of keep');
    await hasRows(1);
    await page.getByRole('searchbox').fill('nothing');
    await see('No unfinished jobs match the search.');
  });

  await t.test('the rows of one state do not stay under another', async (t) => {
    await go(`${queue}?state=running`);
    await row('ann').waitFor();
    const { promise, resolve } = Promise.withResolvers<void>();
    await page.route(/state=retrying/, (route) => promise.then(() => route.continue()), { times: 1 });
    await follow('Retrying 1');
    await see('Loading…');
    t.equal(await rows.count(), 0);
    resolve();
    await row('bob').waitFor();
  });

  await t.test('the dialog stays while its job leaves the list', async (t) => {
    await press('Cancel', rows);
    await call('POST', `${orders}/subscription/keep/jobs/${encodeURIComponent(failing.messageId)}/run`);
    await until(async () => (await page.locator('.job-states a').allTextContents()).includes('Retrying 0'));
    t.ok(await dialog.isVisible());
    await submit('Cancelled the job.');
    await see('No retrying jobs.');
    await follow('Cancelled 1');
    await row('bob').waitFor();
  });

  await t.test('a delayed and a dead job run now', async (t) => {
    await follow('Delayed 1');
    await press('Run now', row('dee'));
    await submit('The job is due now.');
    await see('No delayed jobs.');
    worker.send({ type: 'negativeAcknowledge', messageId: running.messageId, reason: 'no such customer', isFinal: true });
    await follow('Dead 1');
    await row('no such customer').getByRole('link').click();
    await see('acme/shop/orders-keep-DLQ');
    await press('Run now');
    await submit('The job is on its way back to the queue.');
    t.equal(await stateOf(running.messageId), 'waiting');
  });
});
