import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { coordinatorOf, tokenOf, twoBrokers } from '@daybook/broker/front-end/testing';
import { startAutoRecovery } from '@daybook/ledger/repair';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { withoutChromium } from '@daybook/runtime/testing';
import type { Page } from 'playwright-core';
import t from 'tap';
import { launchBrowser, layouts, look, pictures, violations } from './browser.ts';

const shop = 'persistent/acme/shop';
const markup = '<img src=x onerror=alert(1)>';
const topicPage = (name: string, tab = '') => `topic/${encodeURIComponent(`persistent://acme/shop/${name}`)}${tab && `/${tab}`}`;
const daybook = fileURLToPath(new URL('../../packages/cli/bin/daybook.js', import.meta.url));

t.test("the console's pages for operators, through a second broker", { skip: withoutChromium, timeout: 400_000 }, async (t) => {
  const browser = await launchBrowser(t);
  const quorums = { managedLedgerDefaultEnsembleSize: 2, managedLedgerDefaultWriteQuorum: 2, managedLedgerDefaultAckQuorum: 2 };
  const { owner, other, call, open } = await twoBrokers(t, quorums);
  const publish = (topic: string, messages: object[]) => call('POST', `/topics/${shop}/${topic}`, { messages });
  const signIn = async (t, role: string, layout = {}) => {
    const { page, complaints } = await look(t, browser, layout);
    await page.addInitScript(`sessionStorage.setItem('daybook.token', '${await tokenOf(role)}')`);
    const go = (path: string) => page.goto(`http://${other.base}/console#/${path}`);
    const press = (name: string, inside = page) => inside.getByRole('button', { name, exact: true }).click();
    const submit = async (done: string) => {
      await page.locator('[role=dialog] button[type=submit]').click();
      await page.getByText(done).first().waitFor();
    };
    return { page, complaints, go, press, submit, row: (text: string | RegExp) => page.getByRole('row').filter({ has: page.getByText(text) }) };
  };
  const previews = (page: Page) => page.locator('.preview').allTextContents();

  // Five readable messages, one of an open transaction, and 295 behind it.
  const order = (id: number) => ({
    payload: JSON.stringify({ id, customer: { city: id % 2 ? 'Oslo' : markup } }),
    key: `customer-${id % 3}`,
    properties: { source: id < 2 ? 'app' : 'web' },
  });
  await publish('orders', [0, 1, 2, 3, 4].map(order));
  await owner.broker.transactions.coordinatorsCount();
  const txnId = await owner.broker.transactions.call(coordinatorOf('0:0'), 'begin', { role: 'admin', timeoutMs: 600_000 });
  const till = await open(`producer/${shop}/orders?producerName=${encodeURIComponent(markup)}`);
  till.send({ payload: 'eA==', txnId });
  await till.take(1);
  await publish(
    'orders',
    Array.from({ length: 295 }, (_, index) => order(index + 5)),
  );
  // Twenty dead letters.
  const billing = await open(`consumer/${shop}/bills/billing?subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0`);
  billing.socket.on('message', (data) => billing.send({ type: 'negativeAcknowledge', messageId: JSON.parse(data).messageId }));
  await publish(
    'bills',
    Array.from({ length: 20 }, (_, index) => order(index)),
  );
  await call('PUT', 'tenants/acme/quotas', { maxTopics: 20, maxNamespaces: 1, maxStoredBytes: 10_000_000 });
  await call('POST', 'namespaces/acme/shop/permissions/reports', ['consume']);
  await call('POST', `${shop}/orders/permissions/till`, ['produce']);
  const { bookies: memory } = owner.cluster;
  const { client: ledgers, records, pool: bookies } = memory.connect();
  const recovery = await startAutoRecovery({
    clock: new RealClock(),
    random: new RealRandom(),
    store: owner.store,
    records,
    bookies,
    ledgers,
    registry: memory.registry,
    name: 'r',
  });
  t.teardown(() => recovery.close().then(() => ledgers.close()));

  await t.test('each page, light, dark and on a phone → accessible, and no wider than the window', async (t) => {
    for (const [kind, layout] of Object.entries(layouts)) {
      const { page, complaints, go, press } = await signIn(t, 'root', layout);
      for (const [name, path, text] of [
        ['transactions', 'transactions', 'publishes'],
        ['connections', 'connections', markup],
        ['bookies', 'storage', 'is estimated from'],
        ['tenants', 'tenants/acme', 'reached'],
        ['permissions', 'permissions/acme%2Fshop', 'reports'],
        ['filters', topicPage('orders', 'messages'), 'Open transaction'],
      ]) {
        await go(path);
        await page.getByText(text).first().waitFor();
        if (name === 'filters') await press('Filters');
        // The phone has the colours of the light layout.
        if (kind !== 'phone') t.same(await violations(page), [], `${name}, ${kind}`);
        t.equal(await page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth'), 0, `${name}, ${kind}`);
        if (pictures !== undefined) await page.screenshot({ path: `${pictures}/${name}-${kind}.png` });
      }
      t.same(complaints, []);
      await page.close();
    }
  });

  await t.test('a blocking transaction → named above the readable messages, and aborted from there', async (t) => {
    const { page, complaints, go, press, submit } = await signIn(t, 'root');
    await go(topicPage('orders', 'messages'));
    await page.getByText('hides 296 entries').waitFor();
    t.same(
      await previews(page),
      [4, 3, 2, 1, 0].map((id) => order(id).payload),
    );
    await page.getByRole('link', { name: txnId }).click();
    await press('Abort');
    await submit('Aborted transaction');
    await page.goBack();
    await page.getByText('100 messages.').waitFor();
    await press('Show more');
    await page.getByText('200 messages.').waitFor();
    t.same(complaints, []);
  });

  await t.test('filters → find messages, follow new ones, and say when the scan limit stops them', async (t) => {
    const { page, complaints, go, press } = await signIn(t, 'reports');
    await go(topicPage('orders', 'messages'));
    await press('Filters');
    await page.getByLabel('Key', { exact: true }).fill('customer-1');
    await page.getByLabel('Property').fill('source=app');
    await page.getByLabel('JSON field').fill('customer.city = Oslo');
    await page.getByLabel('Published from').fill('2020-01-01T00:00');
    await press('Search');
    await page.getByText('1 match. The search is complete.').waitFor();
    await page.getByLabel('Live tail').check();
    await publish('orders', [order(7), { ...order(1), payload: '{"customer":{"city":"Oslo"}}' }]);
    await page.getByText('2 matches.').waitFor();
    t.same(await previews(page), ['{"customer":{"city":"Oslo"}}', order(1).payload]);

    await call('PUT', `${shop}/hay/subscription/keep`);
    const messages = Array.from({ length: 3000 }, () => ({ payload: 'hay' }));
    await go(topicPage('hay', 'messages'));
    await page.getByText('No readable messages').waitFor();
    for (const some of [[{ payload: 'needle' }], ...new Array(7).fill(messages), [{ payload: 'last' }]]) await publish('hay', some);
    await page.getByLabel('Live tail').check();
    await page.getByText('has skipped messages').waitFor();
    t.equal((await previews(page))[0], 'last');
    await page.getByRole('searchbox').fill('needle');
    await press('Search');
    await page.getByText(/No match. The scan limit stopped the search after 20,\d+ messages/).waitFor();
    await press('Continue scan');
    await page.getByText('1 match. The search is complete.').waitFor();
    t.equal(await page.getByRole('button', { name: /Publish|Delete/ }).count(), 0);
    t.same(complaints, []);
  });

  await t.test('Avro on partitions → published with the schema or refused; the download is imported as it was', async (t) => {
    const { page, go, press, submit } = await signIn(t, 'admin');
    await call('PUT', `${shop}/stock/partitions`, 2);
    await call('PUT', `${shop}/stock/subscription/keep`);
    await call('POST', 'schemas/acme/shop/stock/schema', {
      type: 'AVRO',
      schema: '{"type":"record","name":"Item","fields":[{"name":"left","type":"long"}]}',
    });
    await go(topicPage('stock', 'messages'));
    await press('Publish');
    await page.getByLabel('Message', { exact: true }).fill('{"left":"many"}');
    await submit('The value is not a valid AVRO');
    await page.getByLabel('Message', { exact: true }).fill('{"left":7}');
    await submit('Stored as');
    await publish('stock', [
      { payload: '{"left":8}', key: 'a' },
      { payload: '{"left":9}', key: 'b' },
    ]);
    await press('Download');
    const [download] = await Promise.all([page.waitForEvent('download'), submit('Downloaded 3 messages.')]);
    const file = join(t.testdir(), download.suggestedFilename());
    await download.saveAs(file);
    const env = { ...process.env, DAYBOOK_URL: `http://${other.base}`, DAYBOOK_TOKEN: await tokenOf('root') };
    await promisify(execFile)(process.execPath, [daybook, 'import', 'acme/shop/copy', file], { env });
    const stored = async (topic: string) =>
      (await call('POST', `${shop}/${topic}/scan`, {})).json.messages.map(({ messageId, position, ...rest }) => rest);
    t.match(await stored('stock'), { length: 3, 0: { payload: 'Dg==', schemaVersion: 0, decoded: { text: '{"left":7}' } } });
    t.same(await stored('copy'), await stored('stock'));
  });

  await t.test("a tenant's admin → sees its topics and dead letters, changes grants, and is refused nothing", async (t) => {
    const { page, complaints, go, press, submit, row } = await signIn(t, 'admin');
    await go('connections');
    await page.getByRole('link', { name: 'Topics', exact: true }).first().click();
    t.equal(await page.getByRole('link', { name: /^(Transactions|Connections|Storage)$/ }).count(), 0);
    await row('bills-billing-DLQ').locator('.deadLetters', { hasText: '20' }).waitFor();
    await page.getByRole('link', { name: 'bills-billing-DLQ' }).click();
    await page.getByText('20 dead letters are pending').waitFor();
    await page.getByText('Dead letters need none').waitFor();
    t.equal(await page.getByText('Connect a producer').count(), 0);
    await page.getByRole('tab', { name: 'Storage' }).click();
    await page.getByText('being written').waitFor();

    await go('permissions');
    await press('Grant');
    await page.getByLabel('Role').fill(markup);
    await page.getByLabel('Topic', { exact: false }).fill('bills');
    await page.getByLabel('consume').check();
    await submit('Granted consume');
    await press('Revoke', row('reports'));
    await submit('Revoked the grant');
    t.same((await call('GET', `${shop}/bills/permissions`)).json, { [markup]: ['consume'] });
    await go(topicPage('bills', 'permissions'));
    await page.getByRole('heading', { name: 'bills' }).waitFor();
    await press('Revoke', row(markup));
    await submit('No grants.');

    await go('tenants');
    await row('Stored bytes').waitFor();
    t.equal(await page.getByRole('button', { name: /Edit|New tenant/ }).count(), 0);
    await go('policies');
    await row('antiAffinity').waitFor();
    t.equal(await row('antiAffinity').getByRole('button').count(), 0);
    t.same(complaints, []);
  });

  await t.test('a superuser → disconnects a client, edits quotas, rebalances and decommissions', async (t) => {
    const { page, complaints, go, press, submit, row } = await signIn(t, 'root');
    await go('connections');
    await press('Disconnect', row(markup));
    await submit('Disconnected');
    t.equal((await till.end()).code, 1012);

    await go('tenants/acme');
    await press('Edit quotas');
    await page.getByRole('dialog').getByLabel('Namespaces').fill('');
    await page.getByRole('dialog').getByLabel('Open transactions').fill('5');
    await submit('Saved the quotas');
    t.same((await call('GET', 'tenants/acme/quotas')).json, { maxTopics: 20, maxStoredBytes: 10_000_000, maxOpenTransactions: 5 });

    await go('storage');
    await press('Rebalance');
    await submit('The last rebalance moved');
    await press('Decommission', row(/^b1$/));
    await submit('Decommissioning b1');
    await page.getByText('add a bookie first').waitFor();
    t.equal(await page.getByRole('button', { name: 'Decommission' }).count(), 0);
    await press('Cancel');
    await submit('b1 stays in the cluster');
    t.match((await call('GET', 'bookies/members')).json[0], { bookieId: 'b1', state: 'writable' });
    t.same(complaints, []);
  });
});
