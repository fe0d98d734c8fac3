import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';
import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until, withoutChromium } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import t, { type Test } from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { openPage } from './chromium-page.ts';
import { numbers, topics } from './two-brokers.ts';
import { userToken } from './users.ts';

const inRepository = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

async function broker(t: Test) {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  return { client, port: Number(base.split(':')[1]) };
}

t.setTimeout(120_000);
t.test('React hooks in strict mode', { skip: withoutChromium, timeout: 120_000 }, async (t) => {
  const first = await broker(t);
  const second = await broker(t);
  const { client } = first;
  let { port } = first;
  const proxy = await TcpProxy.start(() => port);
  t.teardown(() => proxy.close());
  /** An open socket would stay with the former cluster. */
  const switchTo = (cluster: { port: number }) => {
    port = cluster.port;
    proxy.set('reset');
    proxy.set('none');
  };
  const { page, close } = await openPage('@daybook/client');
  t.teardown(close);
  page.on('pageerror', (error) => t.fail(String(error)));
  page.on('console', (line) => line.type() === 'error' && !/WebSocket/.test(line.text()) && t.fail(line.text()));
  // The examples have the latest React.
  const { outputFiles } = await build({
    entryPoints: [inRepository('test/client/fixtures/hook-page.js')],
    absWorkingDir: inRepository('examples'),
    alias: { react: 'react', 'react-dom': 'react-dom' },
    bundle: true,
    write: false,
  });
  await page.evaluate(outputFiles[0].text);
  const call = (name: string, argument?: unknown) => page.evaluate(`${name}(${JSON.stringify(argument) ?? ''})`);
  const sees = async (t: Test, wanted: object) => {
    let seen: object = {};
    const matches = async () => {
      const all = await call('seen');
      seen = Object.fromEntries(Object.keys(wanted).map((name) => [name, all[name]]));
      return isDeepStrictEqual(seen, wanted);
    };
    await until(matches, 'the hook', 10_000).catch(() => {});
    t.strictSame(seen, wanted);
  };
  const subscriptionsCount = async (topic: string) => Object.keys((await client.admin.get(`${topics}/${topic}/stats`)).subscriptions).length;
  await call('connect', { url: `http://127.0.0.1:${proxy.port}`, connectTimeoutMs: 0 });

  await t.test('on a server → each is connecting and empty, and opens nothing', async (t) => {
    for (const hook of ['useReader', 'usePresence', 'useInbox', 'useTableView'])
      t.equal(await call('renderOnServer', { hook, topic: 'a' }), 'connecting');
    await page.waitForTimeout(200);
    t.same(await page.evaluate('events'), []);
  });

  await t.test('useReader → reports an absent broker, pages through history, follows its arguments, and stays bounded', async (t) => {
    await client.producer('a').sendAll(numbers(5));
    await client.producer('b').send('b');
    const props = { hook: 'useReader', topic: 'a', options: { last: 2, messagesMax: 6 } };
    proxy.set('reset');
    await call('render', props);
    await sees(t, { state: 'connecting', error: 'UNREACHABLE' });
    proxy.set('none');
    await sees(t, { texts: ['3', '4'], hasOlder: true, state: 'connected', error: null });
    await page.evaluate('Promise.all([result.loadOlder(), result.loadOlder()])');
    await sees(t, { texts: ['1', '2', '3', '4'], hasOlder: true });
    await call('render', props);
    await call('result.loadOlder');
    await sees(t, { texts: numbers(5), hasOlder: false });
    await client.producer('a').sendAll(['5', '6', '7']);
    await sees(t, { texts: numbers(8).slice(2), hasOlder: false });
    t.same(await page.evaluate(`render({ hook: 'useReader', topic: 'b' }), seen().texts`), [], 'no render shows the former topic');
    await sees(t, { texts: ['b'], hasOlder: false });
    await call('render', { hook: 'useReader', topic: 'b', options: { lats: 1 } });
    await sees(t, { texts: [], state: 'failed', error: 'BAD_ARGUMENT' });
    await until(async () => (await subscriptionsCount('a')) + (await subscriptionsCount('b')) === 0, 'closed readers');
  });

  await t.test('useReader and useInbox after a gap and a reset → show what is stored', async (t) => {
    for (const hook of ['useReader', 'useInbox']) {
      await client.producer(hook).send('old');
      await second.client.producer(hook).send('elsewhere');
      await call('render', { hook, topic: hook });
      await sees(t, { texts: ['old'], state: 'connected' });
      proxy.set('reset');
      await sees(t, { texts: ['old'], state: 'reconnecting' });
      await client.producer(hook).send('missed');
      await client.admin.delete(`${topics}/${hook}/truncate`);
      await client.producer(hook).send('new');
      proxy.set('none');
      await sees(t, { texts: ['new'], state: 'connected' });
      switchTo(second);
      await sees(t, { texts: ['elsewhere'], state: 'connected' });
      await call('render');
      switchTo(first);
    }
  });

  await t.test('useInbox → marks, also from a first effect and just before an unmount', async (t) => {
    await client.producer('inbox').sendAll(['a', 'b']);
    await call('render', { hook: 'useInbox', topic: 'inbox' });
    await sees(t, { texts: ['a', 'b'], read: [false, false], unread: 2 });
    await page.evaluate('Promise.all([result.markRead(result.messages[0]), render()])');
    await call('render', { hook: 'useInbox', topic: 'inbox' });
    await sees(t, { read: [true, false], unread: 1 });
    await call('render');
    await call('render', { hook: 'useInbox', topic: 'inbox', onMount: 'markAllRead' });
    await sees(t, { read: [true, true], unread: 0 });
  });

  await t.test('usePresence → one member, whose state follows the option and set', async (t) => {
    const props = (n: number) => ({ hook: 'usePresence', topic: 'room', options: { state: { n } } });
    await call('render', props(1));
    await sees(t, { members: [{ n: 1 }], count: 1 });
    const { user } = await call('seen');
    await call('render', props(2));
    await sees(t, { members: [{ n: 2 }], user });
    await call('result.set', { n: 3 });
    await call('render', props(2));
    await sees(t, { members: [{ n: 3 }], user });
    const watcher = await client.presence('room');
    await call('render');
    await until(() => watcher.count === 1, 'the member to leave');
  });

  await t.test('useReader with a start of its own → offers no older messages', async (t) => {
    await call('render', { hook: 'useReader', topic: 'a', options: { startAfter: await client.producer('a').send('start') } });
    await client.producer('a').send('next');
    await sees(t, { texts: ['next'] });
    await call('result.loadOlder');
    await sees(t, { texts: ['next'], hasOlder: false });
  });

  await t.test('useTableView → follows changes, and leaves out an invalid value', async (t) => {
    const put = (key: string, text: string) => client.producer('table').send(text, { key });
    await Promise.all([put('a', '1'), put('b', '-1')]);
    await call('render', { hook: 'useTableView', topic: 'table', options: { hasSchema: true } });
    await sees(t, { values: [['a', 1]], state: 'connected', error: 'BAD_VALUE' });
    await Promise.all([put('a', ''), put('b', '2')]);
    await sees(t, { values: [['b', 2]], error: null });
  });

  await t.test('every hook → names the present cause while it connects, and is empty after a sign-out', async (t) => {
    await client.producer('own').send('1', { key: 'k' });
    const hooks = {
      useReader: [{ texts: ['1'] }, { texts: [] }],
      useInbox: [
        { texts: ['1'], unread: 1 },
        { texts: [], unread: 0 },
      ],
      usePresence: [{ count: 1 }, { count: 0, members: [] }],
      useTableView: [{ values: [['k', 1]] }, { values: [] }],
    };
    for (const [hook, [full, empty]] of Object.entries(hooks)) {
      await page.evaluate(`void (token = () => Promise.reject(new Error('offline')))`);
      await call('render', { hook, topic: 'own' });
      await sees(t, { state: 'connecting', error: 'NO_TOKEN' });
      await page.evaluate('void (token = () => undefined)');
      await sees(t, { ...full, state: 'connected', error: null });
      await call('signOut');
      switchTo(first);
      await sees(t, { ...empty, state: 'failed', error: 'REFUSED' });
    }
  });

  await t.test("usePresence for another user → has the option's state, and not the one that was set", async (t) => {
    const signIn = async (user: string) => page.evaluate(`void (token = () => '${await userToken(user, [])}')`);
    await call('render');
    await signIn('ann');
    await call('render', { hook: 'usePresence', topic: 'desk', options: { state: 'declared' } });
    await call('result.set', 'of ann');
    await sees(t, { members: ['of ann'] });
    await signIn('bob');
    switchTo(second);
    await sees(t, { members: ['declared'], state: 'connected' });
  });
});
