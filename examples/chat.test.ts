// Level: long

import { Client } from '@daybook/client';
import { until, withoutChromium } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import type { Page } from 'playwright-core';
import t from 'tap';
import { chatServer } from './chat/chat-server.ts';
import { listen } from './surroundings.ts';
import { openBrowser } from './testing/browser.ts';

const shows = (page: Page, selector: string, ...wanted: string[]) =>
  until(async () => (await page.locator(selector).allTextContents()).join('|') === wanted.join('|'), `${wanted} in ${selector}`);

t.test('chat: two users see history, each other, mentions and the headline, and change rooms', { skip: withoutChromium }, async (t) => {
  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const client = new Client(daybook.url);
  const old = Array.from({ length: 25 }, (_, index) => `${index}`);
  await client.producer('chat-lobby').sendAll(old, { key: 'carol' });
  await client.close();
  const server = await chatServer(daybook.url);
  const url = await listen(server, 0);
  t.teardown(() => server.close());
  const open = await openBrowser(t);
  const ann = await open(`${url}?name=ann`);
  const bob = await open(`${url}?name=bob`);
  const lines = old.map((text) => `carol: ${text}`);

  await shows(ann, '#room li', ...lines.slice(5));
  await ann.getByRole('button', { name: 'Older messages' }).click();
  await shows(ann, '#room li', ...lines);
  t.equal(await ann.getByRole('button', { name: 'Older messages' }).count(), 0);

  await bob.getByLabel('Message').fill('hello @ann');
  await shows(ann, '#here', 'ann, bob (typing)');
  await bob.getByLabel('Message').press('Enter');
  await shows(ann, '#room li', ...lines, 'bob: hello @ann');
  await shows(ann, 'h2', 'Mentions of ann: 1 unread');
  await ann.getByRole('button', { name: 'bob in lobby' }).click();
  await shows(ann, 'h2', 'Mentions of ann: 0 unread');
  t.ok(await ann.getByRole('button', { name: 'bob in lobby' }).isDisabled());

  await ann.getByLabel('Message').fill('/headline Tea at four');
  await ann.getByLabel('Message').press('Enter');
  await shows(bob, 'h1', 'Tea at four');
  await bob.getByLabel('Room').selectOption('kitchen');
  await Promise.all([shows(bob, '#room li'), shows(bob, '#here', 'bob'), shows(ann, '#here', 'ann')]);
});
