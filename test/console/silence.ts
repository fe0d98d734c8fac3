import type { Test } from 'tap';
import type { Stage } from './stage.ts';

/** A broker that does not answer. These tests move the time of a page of their own. */
export async function testSilence(t: Test, shared: Stage): Promise<void> {
  const browser = shared.page.context().browser();
  if (browser === null) throw new Error('the page has no browser');
  const page = await browser.newPage();
  t.teardown(() => page.close());
  await page.clock.install();
  const stage = shared.on(page);
  const unknown = "The cluster's state is unknown.";
  const stall = () => page.route('**/admin/**', () => undefined);
  /** Lets requests that have hung time out, and their successors succeed. */
  const recover = async (): Promise<void> => {
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.clock.fastForward(31_000);
    await page.clock.runFor(5000);
    await stage.see('The cluster is healthy.');
    await page.locator('.stale').waitFor({ state: 'detached' });
  };

  await t.test('a paused broker → unknown within seconds, with the age of the data, and then a timeout', async (t) => {
    await stage.go('overview');
    await stage.see('The cluster is healthy.');
    await stall();
    await Promise.all([page.waitForRequest('**/problems'), page.clock.fastForward(8000)]);
    await stage.see(unknown);
    await stage.see(/Its data is up to \d+ s old/);
    t.equal(await page.getByText('healthy').count(), 0);
    await page.clock.fastForward(30_000);
    await stage.see('The broker has not responded for 30 s');
    await recover();
  });

  await t.test('a browser that is offline → unknown, with the age of the data', async (t) => {
    await page.context().setOffline(true);
    await page.clock.fastForward(8000);
    await stage.see(unknown);
    await stage.see(/Its data is up to \d+ s old/);
    t.equal(await page.getByText('healthy').count(), 0);
    await page.context().setOffline(false);
    await recover();
  });

  await t.test('one slow answer → the next request follows as usual', async (t) => {
    await stage.go('overview');
    await stage.see('The cluster is healthy.');
    await page.route('**/problems', (route) => page.clock.fastForward(4000).then(() => route.continue()), { times: 1 });
    await Promise.all([page.waitForResponse('**/problems'), page.clock.fastForward(2000)]);
    const startMs = await page.evaluate<number>('Date.now()');
    await Promise.all([page.waitForRequest('**/problems'), page.clock.runFor(10_000)]);
    t.ok((await page.evaluate<number>('Date.now()')) - startMs < 30_000);
  });

  await t.test('a rarely refreshed verdict → is unknown as soon as anything is overdue, and recovers promptly', async (t) => {
    await stage.go('overview');
    await stage.see('The cluster is healthy.');
    await page.route('**/problems', (route) => page.clock.fastForward(1500).then(() => route.continue()), { times: 2 });
    for (let count = 0; count < 2; count++) await Promise.all([page.waitForResponse('**/problems'), page.clock.fastForward(2000)]);
    await page.route('**/admin/**', (route) => route.abort());
    await page.clock.runFor(9000);
    await stage.see('This page cannot be refreshed');
    t.equal(await page.getByText('healthy').count(), 0);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    const startMs = await page.evaluate<number>('Date.now()');
    await stage.see('The cluster is healthy.');
    t.ok((await page.evaluate<number>('Date.now()')) - startMs < 12_000);
  });

  await t.test('a live tail whose request has timed out → resumes within seconds', async (t) => {
    await stage.publish('tailed', 1);
    await stage.openTopic('tailed', 'messages');
    await stage.see('message 0');
    await page.route('**/scan', () => undefined, { times: 1 });
    await Promise.all([page.waitForRequest('**/scan'), page.getByLabel('Live tail').check()]);
    await page.clock.fastForward(31_000);
    await stage.publish('tailed', 1, { payload: 'after the pause' });
    await stage.see('after the pause');
    t.equal(await page.getByText('has not responded').count(), 0);
    await stage.call('DELETE', 'persistent/public/default/tailed');
  });

  await t.test('grants that change elsewhere, also on a subscription → appear on the open page', async () => {
    await stage.go('permissions/public%2Fdefault');
    await stage.see('No grants.');
    await stage.call('POST', 'namespaces/public/default/permissions/visitor', ['produce']);
    await stage.call('POST', 'namespaces/public/default/permissions/subscription/billing', ['accountant']);
    for (const text of ['visitor', 'accountant']) await stage.see(text);
    for (const grant of ['visitor', 'billing/accountant']) await stage.call('DELETE', `namespaces/public/default/permissions/${grant}`);
    await stage.see('No grants.');
  });

  await t.test('a change that hangs → shows its progress, and ends as unknown', async (t) => {
    await stage.go('topics');
    await stage.press('New topic');
    await stage.dialog.getByLabel('Name').fill('hanging');
    await stall();
    await Promise.all([page.waitForRequest('**/hanging'), stage.dialog.locator('button[type=submit]').press('Enter')]);
    await page.clock.fastForward(5000);
    await stage.see(/Waiting for the broker… \d+ s/);
    await page.clock.fastForward(120_000);
    t.match(await stage.dialog.getByRole('alert').textContent(), 'has not responded for 120 s. The change may have been made');
  });
}
