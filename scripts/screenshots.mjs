// Takes the pictures of the README and the manual from the current console: `npm run screenshots [-- FOLDER]`.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startAutoRecovery } from '@daybook/ledger/repair';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { frontEndUnderTest } from '../packages/broker/src/front-ends/shared/testing/front-end-under-test.ts';
import { lettersTopic, openShop, ordersTopic } from '../packages/broker/src/front-ends/shared/testing/shop.ts';
import { launchBrowser, look } from '../test/console/browser.ts';
import { root } from './steps.mjs';

const folder = process.argv[2] ?? join(root, 'docs', 'pictures');
/** A topic's chart gets a point every 30 s. */
const trafficMs = 65_000;
const topicPage = (topic, tab) => `topic/${encodeURIComponent(topic)}/${tab}`;

/** Each picture waits for a text. `selects` is clicked before that. */
const pictures = [
  { name: 'subscriptions', path: topicPage(ordersTopic, 'subscriptions'), text: 'not acknowledged, among' },
  { name: 'overview', path: 'overview', text: 'dead letters wait' },
  { name: 'messages', path: topicPage(ordersTopic, 'messages'), selects: '.preview', text: 'It is in the backlog' },
  { name: 'dead-letters', path: topicPage(lettersTopic, 'messages'), selects: '.preview', text: 'It is a pending dead letter' },
  { name: 'policies', path: 'policies/shop%2Fproduction', text: 'this namespace' },
  { name: 'bookies', path: 'storage', text: 'is estimated from' },
];

const ends = [];
const scope = { teardown: (end) => ends.unshift(end) };
try {
  const { base, cluster, store } = await frontEndUnderTest(scope);
  const { client: ledgers, records, pool: bookies } = cluster.bookies.connect();
  const { registry } = cluster.bookies;
  const recovery = await startAutoRecovery({
    clock: new RealClock(),
    random: new RealRandom(),
    store,
    records,
    bookies,
    ledgers,
    registry,
    name: 'r',
  });
  scope.teardown(() => recovery.close().then(() => ledgers.close()));
  scope.teardown((await openShop(base)).close);
  await sleep(trafficMs);
  const { page, complaints } = await look(scope, await launchBrowser(scope), { colorScheme: 'light' });
  for (const { name, path, selects, text } of pictures) {
    await page.goto('about:blank');
    await page.goto(`http://${base}/console#/${path}`, { waitUntil: 'networkidle' });
    if (selects !== undefined) await page.locator(selects).first().click();
    await page.getByText(text).first().waitFor();
    // The broker of the tests has no real version.
    await page.evaluate('scrollTo(0, 0); document.querySelector(".version").hidden = true');
    await page.screenshot({ path: join(folder, `${name}.png`) });
    console.log(join(folder, `${name}.png`));
  }
  if (complaints.length > 0) throw new Error(`The console reported errors: ${complaints.join('\n')}`);
} finally {
  for (const end of ends) await end();
}
