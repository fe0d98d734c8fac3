import { tokenOf, twoBrokers } from '@daybook/broker/front-end/testing';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser, look } from './browser.ts';

const shop = 'persistent/acme/shop';
const topicPage = (name: string, tab = '') => `topic/${encodeURIComponent(`persistent://acme/shop/${name}`)}${tab && `/${tab}`}`;

t.setTimeout(300_000);

t.test("the console's dialogs lose and expose nothing", { skip: withoutChromium, timeout: 300_000 }, async (t) => {
  const { other, call } = await twoBrokers(t);
  const { page } = await look(t, await launchBrowser(t));
  const dialog = page.locator('[role=dialog]:not(.toast)');
  const go = (path: string) => page.goto(`http://${other.base}/console#/${path}`);
  const press = (name: string, inside = page) => inside.getByRole('button', { name, exact: true }).first().click();
  const cancel = () => press('Cancel').then(() => dialog.waitFor({ state: 'detached' }));
  const submit = async (text: string | RegExp) => {
    await dialog.locator('button[type=submit]').click();
    await page.getByText(text).first().waitFor();
  };
  const signIn = async (role: string) => {
    await page.getByLabel('Token').fill(await tokenOf(role));
    await press('Sign in');
    await page.getByRole('button', { name: 'Sign out' }).waitFor();
  };
  const read = async (path: string) => (await call('GET', path)).json;
  await call('POST', `/topics/${shop}/orders`, { messages: ['a', 'b', 'c'].map((payload) => ({ payload })) });
  await go('topics');
  await signIn('root');

  await t.test('a replay keeps the backlog, and refuses a future time and an unknown id', async (t) => {
    await go(topicPage('orders'));
    await press('Replay');
    await dialog.locator('[name=time]').fill('2999-01-01T00:00');
    await submit('This time is in the future');
    await dialog.getByLabel('From').selectOption('message');
    await dialog.locator('[name=position]').fill('9999:0');
    await submit('does not belong to');
    const { ledgerId, entryId } = await read(`${shop}/orders/lastMessageId`);
    await dialog.locator('[name=position]').fill(`${ledgerId}:${entryId}`);
    await submit('gets the stored messages');
    t.equal((await read(`${shop}/orders/unconsumed`)).count, 3);
    await press('Delete');
    await dialog.getByText('It has 3 unconsumed messages').waitFor();
    await cancel();
  });

  await t.test('a policy is not saved with empty fields, over another change, or without a warning that it deletes', async (t) => {
    const path = 'namespaces/acme/shop/retention';
    const edit = async (minutes: string, megabytes: string) => {
      if (!(await dialog.isVisible())) await press('Change', page.getByRole('row').filter({ hasText: 'retentionSizeInMB' }));
      await dialog.getByLabel('retentionTimeInMinutes').fill(minutes);
      await dialog.getByLabel('retentionSizeInMB').fill(megabytes);
    };
    await go('policies/acme%2Fshop');
    await edit('', '');
    await submit('Enter a value for retentionTimeInMinutes and retentionSizeInMB');
    await edit('100000', '-1');
    await submit('This deletes');
    t.notOk(await read(path));
    await submit('retention is saved');
    await dialog.waitFor({ state: 'hidden' });
    await edit('-1', '-1');
    await call('POST', path, { retentionTimeInMinutes: 5, retentionSizeInMB: 5 });
    await submit('changed elsewhere');
    await cancel();
    t.match(await read(path), { retentionTimeInMinutes: 5 });
  });

  await t.test('a stale list of admins or permissions is not saved', async (t) => {
    await call('POST', 'namespaces/acme/shop/permissions/till', ['produce']);
    await go('tenants/acme');
    await press('Edit admins');
    await call('POST', 'tenants/acme', { adminRoles: [], allowedClusters: ['standalone'] });
    await submit('changed elsewhere');
    await cancel();
    t.same((await read('tenants/acme')).adminRoles, []);
    await go('permissions/acme%2Fshop');
    await press('Change', page.getByRole('row').filter({ hasText: 'till' }));
    await call('DELETE', 'namespaces/acme/shop/permissions/till');
    await dialog.locator('button[type=submit]').click();
    await page.getByRole('row').filter({ hasText: 'till' }).waitFor({ state: 'detached' });
    await dialog.waitFor({ state: 'detached' });
    t.same(await read('namespaces/acme/shop/permissions'), {});
  });

  await t.test('a value that does not fit the schema is refused with its field', async (t) => {
    const fields = [
      { name: 'id', type: 'long' },
      { name: 'price', type: 'int', default: 0 },
    ];
    for (const [type, payload, refusal] of [
      ['JSON', '{"id":"abc"}', 'value.id must be'],
      ['AVRO', '{"id":1,"Price":5}', 'value.Price is not a field'],
    ]) {
      await call('PUT', `${shop}/${type}/subscription/s`);
      await call('POST', `schemas/acme/shop/${type}/schema`, { type, schema: JSON.stringify({ type: 'record', name: 'R', fields }) });
      await go(topicPage(type));
      await press('Publish');
      await dialog.locator('[name=payload]').fill(payload);
      await submit(refusal);
      await cancel();
      t.equal((await read(`${shop}/${type}/unconsumed`)).count, 0);
    }
  });

  await t.test('one partition cannot be deleted', async (t) => {
    await call('PUT', `${shop}/parts/partitions`, 2);
    await call('PUT', `${shop}/parts/subscription/s`);
    await go(topicPage('parts-partition-1'));
    await page.getByRole('link', { name: 'One partition of parts' }).waitFor();
    await page.getByRole('button', { name: 'Publish' }).waitFor();
    t.equal(await page.locator('.title').getByRole('button', { name: 'Delete' }).count(), 0);
    t.equal((await call('DELETE', `${shop}/parts-partition-1`)).status, 409);
    t.same(await read(`${shop}/parts-partition-1/subscriptions`), ['s']);
  });

  for (const [how, leave] of Object.entries({
    'signs out': () => press('Sign out'),
    'loses the token': () => page.evaluate("sessionStorage.setItem('daybook.token', 'expired')"),
  }))
    await t.test(`a user ${how} → the next one sees nothing of the first`, async (t) => {
      await go(topicPage('orders'));
      await page.getByText('keep', { exact: true }).first().waitFor();
      await leave();
      await signIn('stranger');
      await go(topicPage('orders'));
      await page.getByText('may neither produce nor consume').waitFor();
      await go('topics');
      t.notMatch(await page.locator('main').textContent(), /orders|keep/);
      await press('Sign out');
      await signIn('root');
    });
});
