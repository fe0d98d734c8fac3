// Level: long

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { frontEndUnderTest, visit } from '@daybook/broker/front-end/testing';
import { chromiumPath, freePort, requireBuild, until, withoutChromium } from '@daybook/runtime/testing';
import { chromium, type Page } from 'playwright-core';
import t, { type Test } from 'tap';
import { signInUser } from '../../testing/sign-in-user.ts';

requireBuild();

const version = '26.4.7';
const cache = fileURLToPath(new URL('../../../../../node_modules/.cache/keycloak', import.meta.url));
const home = `${cache}/keycloak-${version}`;
const env = { ...process.env, JAVA_OPTS_APPEND: '-XX:TieredStopAtLevel=1' };
const account = { username: 'root', password: 'of-tests' };

async function installKeycloak(): Promise<void> {
  if (existsSync(`${home}/data/import`)) return;
  mkdirSync(cache, { recursive: true });
  const run = (command: string, ...words: string[]) => promisify(execFile)(command, words, { cwd: cache, env, timeout: 600_000 });
  await run('mvn', '-q', '-B', 'dependency:copy', `-Dartifact=org.keycloak:keycloak-quarkus-dist:${version}:tar.gz`, `-DoutputDirectory=${cache}`);
  await run('tar', 'xzf', `keycloak-quarkus-dist-${version}.tar.gz`);
  await run(`${home}/bin/kc.sh`, 'build', '--db=dev-mem');
  mkdirSync(`${home}/data/import`, { recursive: true });
}

/** With the client that docs/security.md describes, and refresh tokens that work once. Resolves to the issuer. */
async function startKeycloak(t: Test, origin: string): Promise<string> {
  await installKeycloak();
  const client = {
    clientId: 'daybook',
    publicClient: true,
    redirectUris: [`${origin}/console/`, 'http://127.0.0.1/callback'],
    webOrigins: [origin],
    attributes: { 'pkce.code.challenge.method': 'S256', 'oauth2.device.authorization.grant.enabled': 'true' },
  };
  const user = {
    username: account.username,
    enabled: true,
    email: 'root@daybook.test',
    firstName: 'A',
    lastName: 'B',
    credentials: [{ type: 'password', value: account.password }],
    realmRoles: ['offline_access'],
  };
  const realm = { realm: 'company', enabled: true, accessTokenLifespan: 20, revokeRefreshToken: true, clients: [client], users: [user] };
  writeFileSync(`${home}/data/import/company-realm.json`, JSON.stringify(realm));
  const port = await freePort();
  const flags = ['--optimized', '--import-realm', '--cache=local', '--hostname-strict=false', '--http-enabled=true', '--http-host=127.0.0.1'];
  const server = spawn(`${home}/bin/kc.sh`, ['start', ...flags, `--http-port=${port}`], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(server, 'exit');
  // The script forwards this signal to Java.
  t.teardown(() => server.kill('SIGTERM') && ended);
  let log = '';
  server.stdout.on('data', (part) => (log += part));
  await until(() => log.includes('Listening on') || server.exitCode !== null, 'Keycloak has started', 600_000);
  if (server.exitCode !== null) throw new Error(log);
  return `http://127.0.0.1:${port}/realms/company`;
}

t.test(
  'a real Keycloak: the command in both flows, and the console with a duplicated tab',
  { skip: withoutChromium, timeout: 1_200_000 },
  async (t) => {
    const port = await freePort();
    const origin = `http://127.0.0.1:${port}`;
    const signIn = { openIDClientId: 'daybook', openIDAllowedAudiences: ['daybook'], openIDRoleClaim: 'preferred_username' };
    const config = { authenticationEnabled: true, superUserRoles: ['root'], openIDAllowedTokenIssuers: [await startKeycloak(t, origin)], ...signIn };
    const { base } = await frontEndUnderTest(t, { port, config });

    const { login, age, run } = signInUser(t, base, (url) => visit(url, account));
    for (const words of [[], ['--device']]) {
      t.match(await login(...words), { code: 0, output: /as root/ }, `login ${words}`);
      age();
      t.match(await run('admin', 'tenants', 'list'), { code: 0, output: /public/ }, 'the token is renewed');
      t.match(await run('logout'), { code: 0, errors: /^$/ }, 'the refresh token is revoked');
    }

    const browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox', '--no-proxy-server'] });
    t.teardown(() => browser.close());
    const context = await browser.newContext();
    context.setDefaultTimeout(120_000);
    const grants: number[] = [];
    context.on('response', (response) => response.url().endsWith('/openid-connect/token') && grants.push(response.status()));
    const page = await context.newPage();
    await page.goto(`${origin}/console/`);
    const signInAt = async (tab: Page): Promise<void> => {
      await tab.getByRole('button', { name: 'Sign in' }).click();
      await tab.locator('#username').fill(account.username);
      await tab.locator('#password').fill(account.password);
      await tab.keyboard.press('Enter');
      await tab.getByRole('button', { name: 'Sign out' }).waitFor();
    };
    await signInAt(page);
    const [duplicate] = await Promise.all([page.waitForEvent('popup'), page.evaluate('void window.open(location.href)')]);
    await signInAt(duplicate);
    const count = grants.length;
    await until(() => grants.length >= count + 3, 'the tabs have renewed their tokens', 120_000);
    t.same([...new Set(grants)], [200], 'the duplicate signs in by itself, and no renewal is refused');
  },
);
