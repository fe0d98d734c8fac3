import { statSync, writeFileSync } from 'node:fs';
import { brokerConfigSchema, checkBrokerConfig } from '@daybook/broker';
import {
  frontEndUnderTest,
  type ProviderOptions,
  rest,
  startOpenIdProvider,
  TestCluster,
  tokenOf,
  visit,
  withTokens,
} from '@daybook/broker/front-end/testing';
import { until } from '@daybook/runtime/testing';
import { decodeJwt, decodeProtectedHeader } from 'jose';
import t, { type Test } from 'tap';
import { signInUser } from '../../testing/sign-in-user.ts';

async function site(t: Test, options: ProviderOptions = {}, settings: object = {}) {
  const provider = await startOpenIdProvider(t, options);
  const config = { ...withTokens, ...provider.config, ...settings };
  const cluster = new TestCluster();
  const { base } = await frontEndUnderTest(t, { cluster, config });
  return { provider, config, cluster, base, ...signInUser(t, base, visit) };
}

const list = ['admin', 'tenants', 'list'];
const works = { code: 0, output: /public/ };

t.test('daybook login, with opaque access tokens: commands use and renew the ID token until the sign-in ends', async (t) => {
  const { provider, config, cluster, base, file, start, pageOf, stored, run, login, age } = await site(t);
  t.match(await run(...list), { code: 1, errors: /daybook login/ });
  const waiting = start('login');
  const page = await pageOf(waiting);
  t.match(await visit(`${new URL(page).searchParams.get('redirect_uri')}?code=1&state=other`), /does not belong/);
  t.match(await visit(page), /return to the terminal/);
  t.match(await waiting.ended, { code: 0, output: /as root\n/ });
  t.equal(statSync(file).mode & 0o777, 0o600);
  t.match(await run(...list, '--url', `http://${base}/`), works);
  t.match(await run(...list, '--token', await tokenOf('alice')), { code: 1, errors: /"alice"/ }, 'an explicit token wins');
  const other = await frontEndUnderTest(t, { cluster, config });
  t.match(await run(...list, '--url', `http://${other.base},http://${base}`), { code: 1, errors: /Authentication required/ }, 'bound to its URL');

  age();
  t.match(await Promise.all([run(...list), run(...list), run(...list)]), [works, works, works]);
  t.same(
    provider.events,
    ['authorization_code', 'authorization_code', 'refresh_token'],
    'it asks for consent, and concurrent commands share one renewal',
  );

  age();
  provider.isAvailable = false;
  t.match(await run(...list), { code: 1, errors: /cannot be renewed now.*HTTP 503/ });
  provider.isAvailable = true;
  const keyOf = () => decodeProtectedHeader(stored()[0].session.token).kid;
  const oldKey = keyOf();
  const oldToken = stored()[0].session.token;
  provider.rotateKey(1);
  t.match(await run(...list), works, 'the sign-in outlasts an outage and a rotation of keys');
  t.not(keyOf(), oldKey);
  t.match(await rest(base, 'GET', '/admin/v2/tenants', undefined, { headers: { authorization: `Bearer ${oldToken}` } }), { status: 200 });

  await provider.endSessions();
  age();
  t.match(await run(...list), { code: 1, errors: /sign-in has expired: run 'daybook login --url http/ });
  await login();
  t.match(await run('logout'), { code: 0, output: /Signed out/ });
  t.same([stored(), provider.events.at(-1)], [[], 'revoked']);
  writeFileSync(file, '[{"urls":');
  t.match(await run(...list), { code: 2, errors: /tokens.json is damaged/ });
});

t.test('daybook login --device, with JWT access tokens: consume outlives its token, and stops when the sign-in ends', async (t) => {
  const { provider, base, start, stored, login } = await site(t, { hasJwtAccessTokens: true, tokenSeconds: 4 });
  t.match(await login('--device'), { code: 0, errors: /confirm the code \w+-\w+/ });
  t.equal(decodeJwt(stored()[0].session.token).aud, 'https://daybook.test');
  const headers = { authorization: `Bearer ${await tokenOf('root')}` };
  const publish = (payload: string) =>
    rest(base, 'POST', '/topics/persistent/public/default/orders', JSON.stringify({ messages: [{ payload }] }), { headers });
  await rest(base, 'PUT', '/admin/v2/persistent/public/default/orders/subscription/s', undefined, { headers });
  await publish('first');
  const consume = start('consume', 'orders', '-s', 's');
  await until(() => consume.output.includes('first'));
  const { exp } = decodeJwt(stored()[0].session.token);
  await until(() => Date.now() > exp * 1000);
  await publish('second');
  await until(() => consume.output.includes('second'));
  await provider.endSessions();
  t.match(await consume.ended, { code: 1, errors: /run 'daybook login/ });
});

t.test('daybook login: nothing that the broker would accept → the error names the setting', async (t) => {
  t.match(await (await site(t, {}, { openIDAllowedAudiences: ['api'] })).login(), { code: 1, errors: /add "daybook" to openIDAllowedAudiences/ });
  t.match(await (await site(t, {}, { openIDRoleClaim: 'email' })).login(), { code: 1, errors: /lack the claim "email"/ });
  t.match(await (await site(t, {}, { openIDClientId: undefined })).run('login'), { code: 1, errors: /set openIDClientId/ });
  const valid = { authenticationEnabled: true, openIDClientId: 'a', openIDAllowedTokenIssuers: ['https://id.test'], openIDAllowedAudiences: ['a'] };
  for (const [change, message] of [
    [{ authenticationEnabled: false }, /needs authenticationEnabled/],
    [{ openIDAllowedTokenIssuers: [] }, /openIDAllowedTokenIssuers/],
    [{ openIDAllowedAudiences: [] }, /openIDAllowedAudiences/],
    [{ openIDScopes: ['email'] }, /must include openid/],
    [{ openIDScopes: ['openid'], openIDClientId: undefined }, /no effect/],
    [{ openIDCommandClientId: 'b', openIDClientId: undefined }, /openIDCommandClientId has no effect/],
  ])
    t.throws(() => checkBrokerConfig(brokerConfigSchema.parse({ ...valid, ...change })), { message });
});
