import { testClusters } from '@daybook/broker/front-end/testing';
import { withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { launchBrowser, layouts, look, pictures, violations } from './browser.ts';

t.test(
  'one remote replicates and one is down → the topic page shows both, and the overview the problem',
  { skip: withoutChromium, timeout: 200_000 },
  async (t) => {
    const { a, b, c } = await testClusters(t, ['a', 'b', 'c']);
    const path = 'persistent/geo/shop/parts';
    for (const cluster of [a, b]) await cluster.admin('PUT', `${path}/partitions`, 2);
    await c.stop();
    await a.replicateTo('b', 'c');
    await b.replicateTo('a');
    for (const name of ['local', 'roaming']) await a.admin('PUT', `${path}/subscription/${name}`);
    await a.admin('POST', `${path}/subscription/roaming/replicatedSubscriptionStatus`, true);
    for (const partition of ['parts-partition-0', 'parts-partition-1']) {
      await a.publish(partition, 'one', 'two');
      await b.reaches(partition, 'a');
      await a.reaches(partition, 'b');
      await a.reaches(partition, 'c', 'remote-unreachable');
    }
    const browser = await launchBrowser(t);
    for (const [kind, options] of Object.entries(layouts)) {
      const { page, complaints } = await look(t, browser, options);
      await page.route('**/cluster/problems*', (route) =>
        route.continue({
          url: route
            .request()
            .url()
            .replace(/(\?.*)?$/, '?minAgeSeconds=0'),
        }),
      );
      await page.goto(`http://${a.server.base}/console`);
      const problem = page.getByRole('listitem').filter({ hasText: 'Replication of geo/shop/parts to cluster c has stopped: 4 entries wait' });
      await problem.getByRole('link', { name: 'Open topic' }).click();
      const rows = page.getByRole('region', { name: 'Replication' }).getByRole('row');
      const cellsOf = async (text: string): Promise<string[]> => {
        await rows.filter({ hasText: text }).waitFor();
        return rows.filter({ hasText: text }).locator('td').allTextContents();
      };
      t.match(await cellsOf('caught up'), [/^b$/, /^caught up$/, /^0$/, /^0 s$/, /\d/, /^connected$/]);
      t.match(await cellsOf('disconnected'), [/^c$/, /No connection to .*Check that cluster c is up/, /^4$/, /^\d+ /, /^0$/, /^not connected$/]);
      t.same(await page.locator('summary', { hasText: 'replicated' }).locator('.name').allTextContents(), ['roaming']);
      t.same(await violations(page), [], kind);
      t.equal(await page.evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth'), 0, 'nothing sticks out');
      if (pictures !== undefined) await page.screenshot({ path: `${pictures}/replication-${kind}.png`, fullPage: true });
      t.same(complaints, []);
    }
  },
);
