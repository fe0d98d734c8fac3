import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser } from './browser.ts';

t.test('the console shows a partitioned topic as one topic', { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const { base } = await frontEndUnderTest(t);
  const topic = 'persistent/public/default/visits';
  const send = async (method: string, path: string, body: unknown) =>
    t.ok((await fetch(`http://${base}/${path}`, { method, body: JSON.stringify(body), headers: { 'content-type': 'application/json' } })).ok, path);
  await send('PUT', `admin/v2/${topic}/partitions`, 3);
  for (const name of ['audit', 'keep']) await send('PUT', `admin/v2/${topic}/subscription/${name}`, 'earliest');
  for (const index of [0, 1, 2]) await send('POST', `topics/${topic}/partitions/${index}`, { messages: [{ payload: `visit ${index}` }] });
  const browser = await launchBrowser(t);
  const page = await browser.newPage();
  const errors: string[] = [];
  page.on('console', (message) => message.type() === 'error' && errors.push(`${message.text()} ${message.location().url}`));
  await page.goto(`http://${base}/console#/topics`);
  await page.getByRole('link', { name: 'visits' }).click();
  await page.getByText('3 partitions').waitFor();

  const audit = page.locator('details', { hasText: 'audit' });
  const submit = () => page.locator('[role$=dialog] button[type=submit]').click();
  await audit.getByText('3 backlog').waitFor();
  await audit.getByRole('button', { name: 'Clear backlog' }).click();
  await submit();
  await audit.getByText('0 backlog').waitFor();
  await audit.getByRole('button', { name: 'Replay' }).click();
  await page.locator('[role$=dialog] select').selectOption('oldest');
  await submit();
  await audit.getByText('3 backlog').waitFor();

  await page.getByRole('tab', { name: 'Messages' }).click();
  await page.locator('.preview').first().waitFor();
  t.same(await page.locator('.preview').allTextContents(), ['visit 2', 'visit 1', 'visit 0']);
  await page.getByRole('tab', { name: 'Storage' }).click();
  await page.getByRole('link', { name: 'visits-partition-2' }).waitFor();
  await page.getByRole('tab', { name: 'Policies' }).click();
  await page.getByText('messageTTL').first().waitFor();

  // Two versions of an Avro schema: each message is decoded with its own.
  await send('PUT', 'admin/v2/persistent/public/default/orders/partitions', 2);
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'city', type: 'string', default: '' },
  ];
  const orders = ['{"id":7}', '{"id":8,"city":"<b>Oslo</b>"}'];
  for (const [schemaVersion, payload] of orders.entries()) {
    const schema = JSON.stringify({ type: 'record', name: 'Order', fields: fields.slice(0, schemaVersion + 1) });
    await send('POST', 'admin/v2/schemas/public/default/orders/schema', { type: 'AVRO', schema });
    await send('POST', 'topics/persistent/public/default/orders', { schemaVersion, messages: [{ payload }] });
  }
  await page.goto(`http://${base}/console#/topic/${encodeURIComponent('persistent://public/default/orders')}/messages`);
  await page.locator('.preview', { hasText: 'Oslo' }).waitFor();
  t.same(await page.locator('.preview').allTextContents(), orders.toReversed());
  await page.getByRole('tab', { name: 'Schemas' }).click();
  await page.getByText('Version 1: AVRO').waitFor();
  t.match(await page.getByLabel('Definition of version 1').textContent(), '"city"');

  await send('PUT', 'admin/v2/scalable/public/default/clicks', {});
  await send('POST', 'admin/v2/scalable/public/default/clicks/split/0', undefined);
  await page.goto(`http://${base}/console#/topic/${encodeURIComponent('persistent://public/default/clicks')}`);
  await page.getByRole('link', { name: /^Segment 2: 8000 to ffff, .* from 0$/ }).waitFor();
  t.same(errors, []);
});
