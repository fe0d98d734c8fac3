// Level: long

import { setTimeout as sleep } from 'node:timers/promises';
import { tokenOf } from '@daybook/broker/front-end/testing';
import type * as Library from '@daybook/client';
import { until, withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { openPage } from './chromium-page.ts';
import { securedBrokers } from './users.ts';

/** The globals of the page. */
interface Page {
  daybook: typeof Library;
  issue(lifeS?: number): Promise<string>;
  events: string[];
  texts: string[];
  table: Library.TableView<number>;
  client: Library.Client;
}
declare const window: Page;

t.test(
  'a page with a wrong clock, a faulty token function and a listener that throws, which is frozen and offline',
  { skip: withoutChromium },
  async (t) => {
    const { near, root } = await securedBrokers(t);
    const proxy = await TcpProxy.start(() => Number(near.base.split(':')[1]));
    t.teardown(() => proxy.close());
    const { page, close } = await openPage('@daybook/client');
    t.teardown(close);
    const user = { keys: "'a'", lifeS: 8, tokensCount: 0 };
    await page.exposeFunction('issue', (lifeS = user.lifeS) => {
      const permissions = [{ topic: '*', actions: ['consume'], filter: `key IN (${user.keys})` }];
      return tokenOf('ann', { jti: `${++user.tokensCount}`, exp: Math.ceil(Date.now() / 1000) + lifeS, daybook: { permissions } });
    });
    const [rows, room] = await Promise.all([root.producer('rows'), root.producer('room')]);
    await root.consumer('rows', 'keep');
    for (const key of ['a', 'b']) await rows.send('1', { key });

    await page.evaluate(async (url) => {
      const { now } = Date;
      Date.now = () => now() - 3_600_000;
      const faults = [
        () => Promise.reject(new Error('offline')),
        async () => '<h1>502</h1>',
        () => window.issue(-60),
        () => new Promise<string>(() => {}),
      ];
      const onConnection = ({ kind, of }: Library.ConnectionEvent) => {
        window.events.push(`${of}: ${kind}`);
        throw new Error('no status bar');
      };
      const token = () => (faults.shift() ?? window.issue)();
      const client = new window.daybook.Client({ url, token, onConnection, timeoutMs: 3000, connectTimeoutMs: 60_000 });
      const reader = client.reader('room');
      Object.assign(window, { client, events: [], texts: [], table: client.tableView('rows') });
      await client.reader('closed').close();
      await Promise.all([reader.ready({ timeoutMs: 60_000 }), window.table.ready({ timeoutMs: 60_000 })]);
      void (async () => {
        for await (const { text } of reader) window.texts.push(text.slice(0, 10) + text.length);
      })();
    }, `http://127.0.0.1:${proxy.port}`);
    const eventsOf = (kind: string) => page.evaluate((wanted) => window.events.filter((event) => event.includes(wanted)), kind);
    const keysAre = (keys: string) => page.waitForFunction((wanted) => [...window.table.keys()].join() === wanted, keys);
    await keysAre('a');
    t.same(await eventsOf('closed'), []);

    // The renewal goes by the broker's clock, and brings other rights.
    Object.assign(user, { keys: "'b'", lifeS: 900 });
    await keysAre('b');
    await until(async () => (await eventsOf('connected')).length === 4);
    t.equal((await eventsOf('lost')).length, 2);

    // For longer than a silent network takes to be noticed.
    const session = await page.context().newCDPSession(page);
    await session.send('Debugger.enable');
    const paused = new Promise((resolve) => session.once('Debugger.paused', resolve));
    const resumed = page.evaluate('debugger');
    await paused;
    await sleep(16_000);
    await session.send('Debugger.disable');
    await resumed;
    await sleep(1000);
    t.equal((await eventsOf('lost')).length, 2, 'a freeze is no loss');

    await page.context().setOffline(true);
    proxy.set('reset');
    await until(async () => (await eventsOf('lost')).length === 4);
    await room.send('x'.repeat(3_000_000), { key: 'b' });
    proxy.set('none');
    await page.context().setOffline(false);
    await page.waitForFunction(() => window.texts.length > 0);
    t.same(await page.evaluate(() => window.texts), ['xxxxxxxxxx3000000']);
    await page.evaluate(() => window.client.close());
    await until(() => near.frontEnd.sessionsCount === 1, "only the publisher's socket");
  },
);
