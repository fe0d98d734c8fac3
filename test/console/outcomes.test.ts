import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { tokenOf, twoBrokers } from '@daybook/broker/front-end/testing';
import { createCookieRecords, Departures } from '@daybook/metadata';
import { recordZone } from '@daybook/metadata/internal';
import { RealClock } from '@daybook/runtime/real';
import { until, withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser, layouts, pictures, violations } from './browser.ts';
import { consoleUser } from './console-user.ts';

const shop = 'persistent/acme/shop';
const daybook = fileURLToPath(new URL('../../packages/cli/bin/daybook.js', import.meta.url));
const timeout = 900_000;
t.setTimeout(timeout);

t.test('what the console reports is what two brokers have done', { skip: withoutChromium, timeout }, async (t) => {
  const browser = await launchBrowser(t);
  const { owner, other, call, open: connect } = await twoBrokers(t, { brokerDeleteInactiveTopicsFrequencySeconds: 1 });
  const userOf = (t, role, layout = {}) => consoleUser(t, browser, { base: other.base, role, layout });
  const test = (name, role, body) => t.test(name, { timeout }, async (t) => body(t, await userOf(t, role)));
  const read = async (path: string) => (await call('GET', path)).json;
  const publish = async (topic: string, payloads: string[]) =>
    (await call('POST', `/topics/${shop}/${topic}`, { messages: payloads.map((payload) => ({ payload })) })).json.messagePublishResults;
  const subscribe = (topic: string, name = 's') => call('PUT', `${shop}/${topic}/subscription/${name}`, 'earliest');
  const stored = async (topic: string) => (await call('POST', `${shop}/${topic}/scan`, {})).json.messages.map(({ payload }) => atob(payload));
  const previews = (page) => page.locator('.preview').allTextContents();
  await call('POST', 'namespaces/acme/shop/permissions/reports', ['consume']);
  await call('POST', 'namespaces/acme/shop/permissions/till', ['produce']);

  await test('a new topic with a message → both outlive an unload and the deletion of inactive topics', 'admin', async (t, user) => {
    await call('PUT', 'namespaces/acme/brief');
    await user.go('topics');
    await user.press('New topic');
    await user.dialog.getByLabel('Name').fill('acme/brief/first');
    await user.submit('Created persistent://acme/brief/first');
    await user.press('Publish');
    await user.dialog.locator('[name=payload]').fill('hello');
    await user.submit('Stored as');
    await call('PUT', 'persistent/acme/brief/first/unload');
    await call('GET', 'persistent/acme/brief/first/stats');
    await call('PUT', 'persistent/acme/brief/empty');
    const policy = { deleteWhileInactive: true, maxInactiveDurationSeconds: 1, inactiveTopicDeleteMode: 'delete_when_no_subscriptions' };
    await call('POST', 'namespaces/acme/brief/inactiveTopicPolicies', policy);
    await call('POST', 'persistent/acme/brief/empty/inactiveTopicPolicies', policy);
    await until(async () => !(await read('persistent/acme/brief')).includes('persistent://acme/brief/empty'));
    await user.page.getByRole('tab', { name: 'Messages' }).click();
    await user.page.getByText('hello').click();
    await user.see('waits for a subscription');
    t.same(await read('persistent/acme/brief'), ['persistent://acme/brief/first']);
  });

  await test('a search from a message → covers and downloads every partition', 'reports', async (t, user) => {
    const topic = 'persistent/acme/wide/parts';
    await call('PUT', 'namespaces/acme/wide', { bundles: { numBundles: 16 } });
    await call('POST', 'namespaces/acme/wide/permissions/reports', ['consume']);
    await call('PUT', `${topic}/partitions`, 4);
    const send = async (index, payload) => {
      const [{ messageId }] = (await call('POST', `/topics/${topic}/partitions/${index}`, { messages: [{ payload }] })).json.messagePublishResults;
      const sentMs = Date.now();
      await until(() => Date.now() > sentMs + 1);
      return messageId;
    };
    await send(3, 'needle before');
    const id = await send(1, 'start');
    for (const index of [0, 2, 3]) await send(index, `needle ${index}`);
    await user.go(`topic/${encodeURIComponent('persistent://acme/wide/parts')}/messages`);
    await user.page.getByLabel('Start position').selectOption('position');
    await user.page.getByLabel('Message ID').fill(id);
    await user.page.getByRole('searchbox').fill('needle');
    await user.press('Search');
    await user.see('3 matches. The search is complete.');
    t.same(await previews(user.page), ['needle 0', 'needle 2', 'needle 3']);
    await user.press('Download');
    const [download] = await Promise.all([user.page.waitForEvent('download'), user.submit('Downloaded 3 messages.')]);
    t.match(readFileSync(await download.path(), 'utf8'), '"partitions":4');
  });

  await test('a search → is in the address, with folded filters too; a colon gets a hint', 'reports', async (t, { page, ...user }) => {
    await publish('json', ['{"orderId":"A-1"}', '{"orderId":"A-2"}']);
    await user.open('json', 'messages');
    await user.press('Filters');
    await page.getByLabel('JSON field').fill('orderId: A-1');
    await user.press('Search');
    await user.see('Write name=value');
    await page.getByLabel('JSON field').fill('orderId=A-1');
    await user.press('Filters (1)');
    await user.press('Search');
    await user.see('1 match.');
    await page.getByRole('tab', { name: 'Schemas' }).click();
    await page.getByRole('tab', { name: 'Messages' }).click();
    await user.see('1 match.');
    await page.reload();
    await user.see('1 match.');
    t.equal(await page.getByLabel('JSON field').inputValue(), 'orderId=A-1');
    await page.goBack();
    await user.see('Write name=value');
    t.equal(await page.getByLabel('JSON field').inputValue(), 'orderId: A-1');
  });

  await test('2,500 matches → all are counted and listed', 'reports', async (t, user) => {
    await publish(
      'many',
      Array.from({ length: 2500 }, (_, index) => `match ${index}`),
    );
    await user.open('many', 'messages?search=match&start=oldest');
    const status = user.page.locator('.status');
    for (let count = 100; count < 2500; count += 100) {
      await status.getByText(`${count.toLocaleString('en')} matches. There are more.`).waitFor();
      await status.getByText('Show more').click();
    }
    await user.see('2,500 matches. The search is complete.');
    t.match(await previews(user.page), { length: 2500, 0: /^match 0$/ });
  });

  await test('long values → are whole, or marked as cut', 'reports', async (t, user) => {
    await publish('long', [`${'a'.repeat(225 * 1024)}END`, 'b'.repeat(300 * 1024)]);
    const producer = await connect(`producer/${shop}/long`);
    producer.send({ payload: Buffer.alloc(10 * 1024, 0xff).toString('base64') });
    await producer.take(1);
    await user.open('long', 'messages');
    const shown = async (text) => {
      await user.page.locator('.preview', { hasText: text }).click();
      return user.page.getByLabel('Payload').textContent();
    };
    t.equal((await shown('aaa')).slice(-4), 'aEND');
    t.equal((await shown('binary data')).split('\n').length, 640);
    t.equal(await user.page.getByText('is cut').count(), 0);
    await shown('bbb');
    await user.see('This value is cut after 256 KiB');
  });

  await test('policies → are stored as entered or refused, at their own level', 'admin', async (t, { dialog, ...user }) => {
    await call('PUT', `${shop}/ruled/partitions`, 2);
    await subscribe('ruled');
    t.equal((await call('POST', `${shop}/ruled-partition-0/messageTTL?messageTTL=77`)).status, 204);
    await call('POST', `${shop}/ruled/maxProducers?isGlobal=true`, 5);
    await user.open('ruled', 'policies');
    await user.press('Change', user.row('messageTTL'));
    t.match(await dialog.textContent(), 'Set on this topicnothing');
    await dialog.getByLabel('Value').fill('0.5');
    await user.submit('must be a whole number');
    await user.press('Cancel');
    t.notOk(await read(`${shop}/ruled-partition-1/messageTTL`));

    await user.press('Change', user.row('backlogQuotaMap'));
    await user.submit('Enter a size or an age');
    await dialog.getByLabel('Size (bytes)').fill('10G');
    await user.submit('Size must be a whole number');
    await dialog.getByLabel('Size (bytes)').fill('5000');
    await dialog.getByLabel('Age (seconds)').fill('60');
    await dialog.getByLabel('Beyond this age').selectOption('producer_exception');
    await user.submit('backlogQuotaMap is saved');
    const quotas = { destination_storage: { limitSize: 5000 }, message_age: { limitTime: 60, policy: 'producer_exception' } };
    t.match(await read(`${shop}/ruled/backlogQuotaMap`), quotas);
    await user.press('Change', user.row('backlogQuotaMap'));
    await dialog.getByLabel('Age (seconds)').fill('');
    await user.submit('This removes the quota by age');
    await user.press('Cancel');

    await user.press('Change', user.row('this topic, global'));
    await dialog.getByLabel('Unset the global policy').check();
    await user.submit('maxProducers is unset');
    t.notOk(await read(`${shop}/ruled/maxProducers?isGlobal=true`));
  });

  await test('a change that the broker ignores, or that follows a stale read → no success', 'root', async (t, { page, dialog, ...user }) => {
    await user.go('tenants/acme');
    await user.press('Edit admins');
    await dialog.getByLabel('Admin roles').fill('admin, ann,bob');
    await page.route('**/tenants/acme', (route) => (route.request().method() === 'POST' ? route.fulfill({ status: 204 }) : route.continue()));
    await user.submit('which is not what was asked for');
    await page.unrouteAll();
    await user.submit('Saved the admins');
    t.same((await read('tenants/acme')).adminRoles, ['admin', 'ann', 'bob']);
    await user.press('Edit admins');
    await page.route('**/tenants/acme', async (route) => {
      if (route.request().method() === 'POST') await call('POST', 'tenants/acme', { adminRoles: ['admin'], allowedClusters: ['standalone'] });
      await route.continue();
    });
    await user.submit('changed elsewhere');
    t.same((await read('tenants/acme')).adminRoles, ['admin']);
  });

  await test('a topic that was recreated since the dialog counted it → is not deleted', 'admin', async (t, user) => {
    await publish('doomed', ['a', 'b']);
    await subscribe('doomed');
    await user.open('doomed');
    await user.press('Delete');
    await user.see('It has 2 unconsumed messages');
    await call('DELETE', `${shop}/doomed?force=true`);
    await publish('doomed', ['new']);
    await user.dialog.locator('button[type=submit]').click();
    await user.dialog.getByRole('alert').waitFor();
    t.same(await stored('doomed'), ['new']);
    await user.press('Cancel');
    await user.press('Delete');
    await user.submit('doomed is deleted');
    t.equal((await call('GET', `${shop}/doomed/stats`)).status, 404);
  });

  await test('a topic:// name → a scalable topic with its messages', 'admin', async (t, user) => {
    await user.go('topics');
    await user.press('New topic');
    await user.dialog.getByLabel('Name').fill('topic://acme/shop/sc');
    await user.submit('Created topic://acme/shop/sc');
    await publish('sc', ['in a segment']);
    await user.go(`topic/${encodeURIComponent('topic://acme/shop/sc')}/messages`);
    await user.page.getByText('in a segment').click();
    await user.see('waits for a subscription');
    t.same(await user.page.locator('.title .badge').allTextContents(), ['scalable', '1 segment']);
  });

  await test('dead letters → show why they failed and stay, and are moved back once', 'admin', async (t, user) => {
    const worker = await connect(`consumer/${shop}/jobs/w?subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=0`);
    worker.socket.on('message', (data) =>
      worker.send({ type: 'negativeAcknowledge', messageId: JSON.parse(data).messageId, reason: 'card declined' }),
    );
    await publish('jobs', ['one', 'two']);
    await until(async () => (await read(`${shop}/jobs-w-DLQ/redrive`)).pending === 2);
    worker.socket.close();
    await user.open('jobs-w-DLQ', 'messages');
    await user.page.locator('.preview', { hasText: 'one' }).click();
    await user.see('It is a pending dead letter');
    t.match(await user.page.locator('.facts').textContent(), 'Why it failedcard declined');
    await user.press('Move back');
    await user.submit('Moved 1 message back');
    await user.row('one').getByText('no longer pending').waitFor();
    t.equal(await user.page.getByRole('button', { name: 'Move back' }).count(), 0);
    await subscribe('jobs-w-DLQ', 'late');
    await user.page.reload();
    await user.press('Move all back');
    await user.see('This moves 1 letter.');
    t.equal(await user.dialog.locator('select').count(), 0);
    await user.submit('0 dead letters are pending');
    t.same((await stored('jobs')).sort(), ['one', 'one', 'two', 'two']);
  });

  await test(
    'a publish → is "not sent" or "may have been stored", keeps its draft, and can be cancelled',
    'till',
    async (t, { page, dialog, ...user }) => {
      await user.open('mistyped');
      await page.getByRole('alert').waitFor();
      t.equal(await page.getByRole('button', { name: 'Publish' }).count(), 0);
      await subscribe('sent');
      await user.open('sent');
      await user.press('Publish');
      await dialog.locator('[name=payload]').fill('draft');
      await page.mouse.click(5, 5);
      await dialog.locator('[name=payload]').press('Escape');
      await dialog.waitFor({ state: 'detached' });
      await user.press('Publish');
      t.equal(await dialog.locator('[name=payload]').inputValue(), 'draft');

      await page.route('**/*', (route) => route.abort());
      await user.submit('Not sent. The broker is not responding.');
      await page.unrouteAll();
      await page.route('**/topics/**', (route) => route.fetch().then(() => route.abort()));
      await user.submit('may have been stored');
      await page.unrouteAll();
      t.same(await stored('sent'), ['draft']);
      await user.press('Cancel');

      for (const slow of ['**/partitions', '**/topics/**']) {
        await user.press('Publish');
        await dialog.locator('[name=payload]').fill('cancelled');
        const held = new Promise((resolve) => void page.route(slow, resolve));
        await dialog.locator('button[type=submit]').click();
        const route = await held;
        await user.press('Cancel');
        await route.continue().catch(() => undefined);
        await page.unroute(slow);
      }
      await user.see('had already been sent when you cancelled');
      t.same(await stored('sent'), ['draft']);
      await user.press('Publish');
      await dialog.locator('[name=payload]').fill('too late');
      await call('DELETE', `${shop}/sent?force=true`);
      await dialog.locator('button[type=submit]').click();
      await page
        .locator('.toast, .dialog')
        .getByText(/not (found|exist)/i)
        .waitFor();
      t.notMatch((await read(shop)).join(), /sent|mistyped/);
    },
  );

  await test('a replay to a time inside the backlog → keeps the older part', 'admin', async (t, user) => {
    await subscribe('behind');
    await publish('behind', new Array(90).fill('old'));
    const secondMs = Math.ceil((Date.now() + 1) / 1000) * 1000;
    await until(() => Date.now() > secondMs);
    await publish('behind', new Array(10).fill('new'));
    await user.open('behind');
    await user.press('Replay');
    await user.dialog.locator('[name=time]').evaluate((input, ms) => {
      input.valueAsNumber = ms - new Date(ms).getTimezoneOffset() * 60_000;
    }, secondMs);
    await user.submit('Its backlog is now 100 messages.');
    t.equal((await read(`${shop}/behind/unconsumed`)).count, 100);
  });

  await test('a replay of deleted messages → says that they are gone', 'admin', async (t, user) => {
    await subscribe('trimmed');
    await publish('trimmed', ['old']);
    await call('DELETE', `${shop}/trimmed/truncate`);
    await user.open('trimmed');
    await user.press('Replay');
    await user.submit('Earlier ones are gone');
    await publish('trimmed', ['new']);
    await call('POST', `${shop}/trimmed/subscription/s/skip_all`);
    await user.submit('are gone, so the replay starts there');
    await user.submit('Its backlog is now 1 message.');
    t.equal((await read(`${shop}/trimmed/unconsumed`)).count, 1);
  });

  await test('two backlogs over a quota → "Clear backlog" names both, and the producer resumes', 'admin', async (t, user) => {
    for (const name of ['a', 'b', 'current']) await subscribe('full', name);
    await call('POST', `${shop}/full/backlogQuota`, { limitSize: 1000, policy: 'producer_request_hold' });
    const producer = await connect(`producer/${shop}/full`);
    producer.send({ payload: btoa('x'.repeat(2000)) });
    await producer.take(1);
    await call('POST', `${shop}/full/subscription/current/skip_all`);
    producer.send({ payload: btoa('held') });
    await user.go('overview');
    await user.press('Clear backlog', user.page.getByRole('listitem').filter({ hasText: 'The backlog quota of acme/shop/full' }));
    await user.see('Also clear 1 message of b');
    t.equal(producer.frames.length, 0);
    await user.submit('Cleared the backlog of a, b.');
    t.match(await producer.take(1), [{ result: 'ok' }]);
  });

  await test('a bookie → has the zone of its rack, and the printed command removes one that has left', 'root', async (t, user) => {
    const departures = new Departures(owner.store, new RealClock());
    for (const id of ['gone:3181', 'old']) {
      await createCookieRecords(owner.store).write(id, Buffer.from('cookie'), 'absent');
      await departures.begin(id, 'operator');
      await departures.update(await departures.read(id), { state: 'left' });
    }
    await recordZone(owner.store, 'b1', 'zone-a');
    await call('POST', 'bookies/racks-info/b1?group=default', { rack: '/zone-b/rack-1' });
    await user.go('storage');
    await user.row('b1').getByText('zone-b').waitFor();
    const [, ...words] = (await user.page.locator('code', { hasText: 'gone' }).textContent()).split(' ');
    await promisify(execFile)(process.execPath, [daybook, ...words], { env: { ...process.env, DAYBOOK_TOKEN: await tokenOf('root') } });
    await user.press('Remove', user.row('members/old'));
    await user.submit('Removed old');
    t.same(
      (await read('bookies/members')).map(({ bookieId }) => bookieId),
      ['b1', 'b2', 'b3'],
    );
  });

  await test('a malformed token → an error, and the form again', undefined, async (t, user) => {
    await user.go('topics');
    for (const token of ['tök€n…', 'a b', 'a.b.c', 'x'.repeat(300_000)]) {
      await user.page.getByLabel('Token').fill(token);
      await user.press('Sign in');
      await user.page.getByRole('alert').waitFor();
      await user.page.reload();
    }
    await user.page.getByLabel('Token').fill(await tokenOf('reports'));
    await user.press('Sign in');
    await user.see('Only admins can list topics');
    await user.open('orders');
    await user.page.getByRole('tab', { name: 'Messages' }).waitFor();
    t.same(await user.page.getByRole('tab').allTextContents(), ['Subscriptions', 'Messages', 'Schemas', 'Storage']);
  });

  await t.test(
    'every page on a phone, with long names → fits, is accessible, and has its controls in reach of the Tab key',
    { timeout },
    async (t) => {
      const long = 'a_name_that_is_far_too_long_for_the_screen_of_any_phone';
      await call('PUT', `tenants/${long}`, { adminRoles: [long], allowedClusters: ['standalone'] });
      await call('PUT', `namespaces/${long}/${long}`);
      await call('POST', `namespaces/${long}/${long}/permissions/${long}`, ['produce', 'consume']);
      const path = `persistent/${long}/${long}/${long}`;
      await call('PUT', `${path}/subscription/${long}`);
      await call('POST', `/topics/${path}`, { messages: [{ payload: long, key: long }] });
      await connect(`presence/${path}?state=${encodeURIComponent('{"isTyping":true}')}`, long);
      const topic = `topic/${encodeURIComponent(`persistent://${long}/${long}/${long}`)}`;
      const { page, dialog, go, see } = await userOf(t, 'root', layouts.phone);
      const check = async (name: string, scope: string) => {
        const faults = await page.evaluate(`[document.documentElement, ...document.querySelectorAll('${scope}, ${scope} .scroll')]
        .filter((one) => one.scrollWidth > one.clientWidth + 1 && !one.querySelector(':scope > .ledgers')).map((one) => one.ariaLabel ?? one.tagName)`);
        t.same(faults, [], `${name}: nothing is too wide`);
        t.same(await violations(page), [], name);
        if (pictures !== undefined) await page.screenshot({ path: `${pictures}/narrow-${name}.png` });
      };
      for (const [name, address, text, opener] of [
        ['overview', 'overview', 'Loaded topics by namespace'],
        ['topics', 'topics', 'orders', 'New topic'],
        ['subscriptions', 'subscriptions', long],
        ['connections', 'connections', 'Clients of all', 'Disconnect'],
        ['storage', 'storage', 'Writable bookies'],
        ['tenants', `tenants/${long}`, 'Stored bytes', 'Edit quotas'],
        ['permissions', `permissions/${long}%2F${long}`, 'all topics', 'Revoke'],
        ['policies', `policies/${long}%2F${long}`, 'retentionSizeInMB', 'Change'],
        ['topic', topic, 'New subscription', 'Clear backlog'],
        ['presence', `${topic}/presence`, '{"isTyping":true}', 'Publish'],
        ['messages', `${topic}/messages`, '1 message.'],
      ]) {
        await go(address);
        await see(text);
        if (name === 'messages') {
          await page.locator('.list button').press('Enter');
          await see('It is in the backlog of');
        }
        await check(name, 'main');
        const button = page.getByRole('button', { name: opener, exact: true }).first();
        if (opener === undefined) continue;
        await page.locator('main').focus();
        const isFocused = () => button.evaluate((one) => one === one.ownerDocument.activeElement);
        for (let count = 0; count < 40 && !(await isFocused()); count++) await page.keyboard.press('Tab');
        await page.keyboard.press('Enter');
        await dialog.locator('button[type=submit][aria-disabled=false]').waitFor();
        await check(`${name}-dialog`, '.dialog');
        await page.keyboard.press('Escape');
        await dialog.waitFor({ state: 'detached' });
        await until(isFocused);
      }
    },
  );
});
