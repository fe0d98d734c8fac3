import t, { type Test } from 'tap';
import { checkMetricsSettings } from '../../common/config/auth-settings.ts';
import { brokerConfigSchema } from '../../common/config/config.ts';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../shared/testing/tokens.ts';

async function withTenant(t: Test, config = {}) {
  const under = await frontEndUnderTest(t, { config: { ...withTokens, ...config } });
  const call = async (role: string, method: string, path: string, body?: unknown) =>
    (await rest(under.base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers: await as(role), isUndescribed: true })).status;
  await call('root', 'PUT', 'tenants/t', { adminRoles: ['admin'], allowedClusters: ['standalone'] });
  await call('admin', 'PUT', 'namespaces/t/n', { bundles: { numBundles: 1 } });
  return { ...under, call };
}

t.test("placement → refused to a tenant's admin on every route, and done for a superuser", async (t) => {
  const { call, broker } = await withTenant(t);
  const groups = { bookkeeperAffinityGroupPrimary: 'fast' };
  for (const bookie of ['b1', 'b2']) await call('root', 'POST', `bookies/racks-info/${bookie}?group=fast`, { rack: '/r', hostname: '' });
  const bundle = 't/n/0x00000000_0xffffffff';
  const place = `${bundle}/unload?destinationBroker=${broker.brokerId}`;
  t.equal(await call('root', 'PUT', `namespaces/${place}`), 204);
  t.equal(await call('admin', 'PUT', `namespaces/${bundle}/unload`), 204);
  t.match(await broker.directory.bundlePlaces.get(bundle), { brokerId: broker.brokerId }, "the admin's unload keeps the placement");
  for (const [method, path, body] of [
    ['POST', 't/n/persistence/bookieAffinity', groups],
    ['DELETE', 't/n/persistence/bookieAffinity'],
    ['POST', 't/n/persistence%2FbookieAffinity', groups],
    ['DELETE', 't/n/persistence%2FbookieAffinity'],
    ['POST', 't/n/antiAffinity', 'group'],
    ['PUT', 't/n/antiAffinity', 'group'],
    ['DELETE', 't/n/antiAffinity'],
    ['PUT', 't/with-bookies', { bookieAffinityGroup: groups }],
    ['PUT', 't/with-group', { antiAffinityGroup: 'group' }],
    ['PUT', place],
    ['PUT', `${bundle}/split`],
  ]) {
    t.same(
      [await call('admin', method, `namespaces/${path}`, body), await call('root', method, `namespaces/${path}`, body)],
      [401, 204],
      `${method} ${path}`,
    );
  }
});

t.test('authentication → only superusers, metricsRole and metricsToken read /metrics', async (t) => {
  const metricsToken = 'a-static-token-for-prometheus';
  const { base } = await withTenant(t, { metricsRole: 'prometheus', metricsToken });
  const status = async (path: string, headers = {}) => (await rest(base, 'GET', path, undefined, { headers, isUndescribed: true })).status;
  const scraper = { authorization: `Bearer ${metricsToken}` };
  const callers = [{}, await as('admin'), await as('metricsToken'), await as('root'), await as('prometheus'), scraper];
  t.same(await Promise.all(callers.map((headers) => status('/metrics', headers))), [401, 403, 403, 200, 200, 200]);
  t.same([await status('/admin/v2/clusters', scraper), await status('/healthz')], [403, 200]);
});

t.test('a metrics setting that would protect nothing → refused', async (t) => {
  for (const config of [
    { authenticateMetricsEndpoint: true },
    { metricsRole: 'a' },
    { ...withTokens, authenticateMetricsEndpoint: false, metricsRole: 'a' },
  ])
    t.throws(() => checkMetricsSettings(brokerConfigSchema.parse(config)), { code: 'AUTH_CONFIG_NEEDS_SETTING' });
});
