import { Authority, frontEndUnderTest, startOpenIdProvider, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { freePort, until, withoutChromium } from '@daybook/runtime/testing';
import { decodeJwt } from 'jose';
import t from 'tap';
import { launchBrowser, look, pictures, violations } from './browser.ts';
import { startReverseProxy } from './reverse-proxy.ts';

t.test(
  'the console signs in at an OpenID provider, behind a proxy with TLS and a path prefix',
  { skip: withoutChromium, timeout: 200_000 },
  async (t) => {
    const port = await freePort();
    const tls = new Authority(t).sign('proxy', 'DNS:tools.test');
    const address = `https://tools.test:${await startReverseProxy(t, { upstream: `127.0.0.1:${port}`, prefix: '/eu', tls })}/eu/console`;
    const provider = await startOpenIdProvider(t, { redirectUris: [`${address}/`], tokenSeconds: 6 });
    await frontEndUnderTest(t, { port, allowedHosts: ['tools.test'], config: { ...withTokens, ...provider.config } });
    const { page, complaints } = await look(t, await launchBrowser(t), { ignoreHTTPSErrors: true });
    const signIn = page.getByRole('button', { name: 'Sign in' });
    const signOut = page.getByRole('button', { name: 'Sign out' });
    const tokens = new Set<string>();
    page.on('response', (response) => {
      const { authorization } = response.request().headers();
      if (authorization !== undefined && response.ok()) tokens.add(authorization.slice('Bearer '.length));
    });

    await page.goto(`${address}#/policies/public%2Fdefault`);
    await signIn.waitFor();
    t.same(await violations(page), []);
    if (pictures !== undefined) await page.screenshot({ path: `${pictures}/sign-in-light.png` });
    await signIn.click();
    await page.getByRole('row', { name: /^retention/ }).waitFor();
    t.equal(page.url(), `${address}/#/policies/public%2Fdefault`, 'back on the page that was asked for, without the code');

    provider.rotateKey(1);
    await page.getByRole('link', { name: 'Topics' }).click();
    await until(() => tokens.size > 1);
    t.same([...new Set(provider.events)], ['authorization_code', 'refresh_token']);
    t.same([...new Set([...tokens].map((token) => decodeJwt(token).sub))], ['root'], 'the broker accepts the renewed token, signed with a new key');
    t.same(
      complaints.filter((text) => !text.includes('401')),
      [],
      'the Content-Security-Policy allows all of it',
    );

    const [duplicate] = await Promise.all([page.waitForEvent('popup'), page.evaluate('void window.open(location.href)')]);
    await duplicate.getByRole('button', { name: 'Sign in' }).waitFor({ timeout: 60_000 });
    await duplicate.close();
    await page.reload();
    const tokensCount = tokens.size;
    await until(() => tokens.size > tokensCount + 1);
    t.notOk(provider.events.includes('error'), 'a duplicated tab leaves the refresh token to the first, which keeps it through a reload');

    await provider.endSessions();
    await signIn.waitFor();
    t.match(await page.getByRole('alert').textContent(), /expired/);
    await signIn.click();
    await signOut.click();
    await signIn.waitFor();
    t.equal(provider.events.at(-1), 'revoked');

    for (const [parameter, reason] of [
      ['state', /"state"/],
      ['nonce', /"nonce"/],
      ['code_challenge', /invalid_grant/],
    ] as const) {
      const change = (route) => {
        const url = new URL(route.request().url());
        url.searchParams.set(parameter, 'x'.repeat(43));
        return route.continue({ url: url.href });
      };
      await page.route(`${provider.issuer}/auth?*`, change, { times: 1 });
      await signIn.click();
      await page.getByRole('alert').filter({ hasText: reason }).waitFor();
      t.equal(await signOut.count(), 0, `another ${parameter} → not signed in`);
    }

    await page.getByLabel('Token').fill(await tokenOf('root'));
    await page.keyboard.press('Enter');
    await signOut.waitFor();
  },
);
