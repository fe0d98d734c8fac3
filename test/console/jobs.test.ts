import { twoBrokers } from '@daybook/broker/front-end/testing';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser, layouts, pictures, violations } from './browser.ts';
import { consoleUser } from './console-user.ts';

const orders = 'persistent/acme/shop/orders';

t.test('the console shows and cancels jobs', { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const { other, open } = await twoBrokers(t);
  const producer = await open(`producer/${orders}`);
  for (const key of ['ann', 'bob', 'cy', 'dee']) producer.send({ payload: 'am9i', key, ...(key === 'dee' && { deliverAfterMs: 3_600_000 }) });
  await producer.take(4);
  const query = 'subscriptionType=Shared&consumerName=worker-1&pullMode=true&negativeAckRedeliveryDelay=3600000';
  const worker = await open(`consumer/${orders}/keep?${query}`);
  worker.send({ type: 'permit', permitMessages: 2 });
  const [, failing] = await worker.take(2);
  const browser = await launchBrowser(t);
  const showJobs = async (layout) => {
    const user = await consoleUser(t, browser, { base: other.base, role: 'admin', layout });
    await user.open('orders');
    await user.press('Jobs');
    await user.see('1 delayed');
    await user.row('dee').waitFor({ state: 'attached' });
    return user;
  };
  const { page, press, see, submit, row } = await showJobs(layouts.light);
  const rows = page.getByRole('region', { name: 'Jobs of keep' }).locator('tbody tr');

  await t.test('counts, filter and cancellation', async (t) => {
    for (const text of ['2 running', '0 retrying', '1 waiting']) await see(text);
    t.same(await page.locator('summary .figure', { hasText: 'delayed' }).allTextContents(), ['1 delayed']);
    t.match(await rows.allTextContents(), [/runningann0.*worker-1/, /runningbob0/, /waitingcy0/, /delayeddee0due /]);
    await press('1 waiting');
    await row('ann').waitFor({ state: 'detached' });
    t.equal(await rows.count(), 1);
    await press('Cancel', rows);
    await submit('Cancelled a waiting job.');
    await see('No waiting jobs.');
    await press('0 waiting');
    await row('ann').waitFor();
  });

  await t.test('a retrying job has its attempts and reason', async (t) => {
    worker.send({ type: 'negativeAcknowledge', messageId: failing.messageId, reason: 'The card was <b>declined</b>' });
    await see('1 running');
    t.match(await row('bob').textContent(), /retryingbob1The card was <b>declined<\/b>next try /);
  });

  for (const [name, layout] of Object.entries(layouts)) {
    const { page: shown } = await showJobs(layout);
    t.same(await violations(shown), [], name);
    if (pictures !== undefined) await shown.screenshot({ path: `${pictures}/jobs-${name}.png`, fullPage: true });
  }
});
