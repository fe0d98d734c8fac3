import { frontEndUnderTest, rest, TestClient } from '@daybook/broker/front-end/testing';
import { messageIdText } from '@daybook/proto';
import { withoutChromium } from '@daybook/runtime/testing';
import type { Page } from 'playwright-core';
import t from 'tap';
import { launchBrowser, look } from './browser.ts';

t.test("a topic's messages in the console", { skip: withoutChromium, timeout: 200_000 }, async (t) => {
  const browser = await launchBrowser(t);
  const { base } = await frontEndUnderTest(t);
  const pathOf = (name: string): string => `persistent/public/default/${encodeURIComponent(name)}`;
  const subscribe = (name: string, subscription: string) =>
    rest(base, 'PUT', `/admin/v2/${pathOf(name)}/subscription/${encodeURIComponent(subscription)}`);
  const backlogs = async (name: string) => (await rest(base, 'GET', `/admin/v2/${pathOf(name)}/stats`)).json.subscriptions;
  const publish = async (path: string, messages: object[]): Promise<string[]> =>
    (await rest(base, 'POST', `/topics/${path}`, JSON.stringify({ messages }))).json.messagePublishResults.map(({ messageId }) => messageId);
  const open = async (page: Page, name: string): Promise<void> => {
    await page.goto(`http://${base}/console#/topic/${encodeURIComponent(`persistent://public/default/${name}`)}/messages`);
    await page.locator('.preview').first().waitFor();
  };

  t.test('bidirectional controls → escaped wherever they are shown, and unchanged in requests', async (t) => {
    const topic = 'names\u2067';
    const subscription = 'billing\u202e';
    for (const name of ['audit', subscription]) await subscribe(topic, name);
    await publish(pathOf(topic), [{ payload: 'first' }, { payload: '{"a":"\u202e"}', key: '\u202b', properties: { '\u061c': '\u200f' } }]);
    await rest(base, 'POST', `/admin/v2/${pathOf(topic)}/subscription/${encodeURIComponent(subscription)}/skip_all`);
    const { page } = await look(t, browser);
    const shown = async (): Promise<string> => `${await page.title()} ${await page.locator('body').textContent()}`;
    await open(page, topic);
    await page.locator('.preview').first().click();
    await page.getByRole('button', { name: 'Replay from here' }).click();
    await page.getByRole('dialog').getByLabel('Subscription').selectOption({ label: 'billing\\u202e' });
    t.notMatch(await shown(), /\p{Bidi_Control}/u);
    await page.getByRole('dialog').getByRole('button', { name: 'Replay' }).click();
    await page.getByText('billing\\u202e gets the stored messages').waitFor();
    t.match(await backlogs(topic), { audit: { msgBacklog: 2 }, [subscription]: { msgBacklog: 1 } });
    await page.getByRole('link', { name: 'Subscriptions' }).click();
    await page.getByRole('row', { name: /billing\\u202e/ }).waitFor();
    t.notMatch(await shown(), /\p{Bidi_Control}/u);
  });

  t.test('the property REAL_TOPIC alone → no dead letter', async (t) => {
    const origin = { REAL_TOPIC: 'persistent://public/default/other' };
    for (const [topic, properties, buttonsCount] of [
      ['ordinary', origin, 0],
      ['other-s-RETRY', { ...origin, ORIGIN_MESSAGE_ID: '1:1:-1' }, 0],
      ['failures', { ...origin, ORIGIN_MESSAGE_ID: '1:1:-1' }, 2],
    ] as const) {
      await subscribe(topic, 's');
      await publish(pathOf(topic), [{ payload: 'x', properties }]);
      const { page } = await look(t, browser);
      await Promise.all([page.waitForResponse(/redrive$/), open(page, topic)]);
      await page.locator('.preview').click();
      await page.getByLabel('Payload').waitFor();
      t.equal(await page.getByRole('button', { name: /^Move (all )?back/ }).count(), buttonsCount, topic);
    }
  });

  t.test('the reason of a dead letter → text in the list and in the details', async (t) => {
    const reason = '<img src=x> card declined';
    await publish(pathOf('jobs-s-DLQ'), [{ payload: 'x', properties: { FAILURE_REASON: reason } }]);
    const { page } = await look(t, browser);
    await open(page, 'jobs-s-DLQ');
    await page.getByText(`Failed: ${reason}`).click();
    t.equal(await page.locator('.detail dd', { hasText: 'declined' }).textContent(), reason);
  });

  t.test('a message id in any printed form → the list and a replay start there', async (t) => {
    await rest(base, 'PUT', `/admin/v2/${pathOf('ids')}/partitions`, '2');
    await subscribe('ids', 's');
    const [, restId] = await publish(`${pathOf('ids')}/partitions/1`, [{ payload: 'a' }, { payload: 'b' }, { payload: 'c' }]);
    await rest(base, 'POST', `/admin/v2/${pathOf('ids')}/subscription/s/skip_all`);
    const [ledger, entry] = restId.split(':').map(Number);
    const base64 = messageIdText(ledger, entry, 1, -1, 0);
    const { page } = await look(t, browser);
    await open(page, 'ids');
    await page.getByLabel('Start position').selectOption('position');
    const search = async (id: string): Promise<void> => {
      await page.getByLabel('Message ID').fill(id);
      await page.getByRole('button', { name: 'Search' }).click();
    };
    for (const id of [base64, restId, `${ledger}:${entry}`, `${ledger}:${entry}:-1`, `${ledger}:${entry}:1:0`]) {
      await Promise.all([page.waitForResponse(/scan$/), search(id)]);
      await page.getByText('2 messages.').waitFor();
      t.same(await page.locator('.preview').allTextContents(), ['b', 'c'], id);
    }
    await search(`${ledger}:${entry}x`);
    await page.getByText('Expected a message id').waitFor();
    await page.getByRole('tab', { name: 'Subscriptions' }).click();
    await page.getByRole('button', { name: 'Replay', exact: true }).click();
    await page.getByRole('dialog').locator('select').selectOption('message');
    await page.getByRole('dialog').locator('input').fill(base64);
    await page.getByRole('dialog').getByRole('button', { name: 'Replay' }).click();
    await page.getByText('gets the stored messages').waitFor();
    t.match(await backlogs('ids-partition-1'), { s: { msgBacklog: 2 } });
  });

  t.test('Protobuf values → decoded, in a list that fills a desktop window and starts on the first screen of a phone', async (t) => {
    await subscribe('cities', 's');
    const properties = { __PARSING_INFO__: '[{"number":1,"name":"city","type":"STRING","label":"LABEL_OPTIONAL"}]' };
    const schema = JSON.stringify({ type: 'record', name: 'Visit', fields: [{ name: 'city', type: 'string' }] });
    await rest(base, 'POST', '/admin/v2/schemas/public/default/cities/schema', JSON.stringify({ type: 'PROTOBUF', schema, properties }));
    const producer = await TestClient.open(base, `producer/${pathOf('cities')}?schemaVersion=0`);
    for (let count = 0; count < 40; count++) producer.send({ payload: Buffer.from('\n\x04Oslo').toString('base64') });
    await producer.take(40);
    const { page } = await look(t, browser, { viewport: { width: 1360, height: 900 } });
    await open(page, 'cities');
    t.equal(await page.locator('.preview').first().textContent(), '{"city":"Oslo"}');
    t.same(await page.getByRole('columnheader').allTextContents(), ['ID', 'Published', 'Key', 'Value']);
    const { y, width, height } = await page.locator('.list').boundingBox();
    t.ok(width * Math.min(height, 900 - y) > (1360 * 900) / 2);
    await page.setViewportSize({ width: 390, height: 800 });
    t.ok((await page.locator('.preview').nth(3).boundingBox()).y < 700);
  });
});
