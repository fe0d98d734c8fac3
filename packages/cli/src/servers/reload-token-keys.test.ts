import { generateKeyPairSync, type KeyObject, randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brokerConfigSchema, checkBrokerConfig } from '@daybook/broker';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '@daybook/broker/front-end/testing';
import { silentLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import { SignJWT } from 'jose';
import t from 'tap';
import { withKeysRead } from '../members/broker-keys.ts';
import { Daybook, runDaybook, temporaryFolder } from '../testing/run-daybook.ts';
import { reloadTokenKeys } from './reload-token-keys.ts';

type Files = Record<string, string | Buffer>;
type Headers = Record<string, string>;

/** Replaces the files of a folder in the kubelet's steps for a mounted Secret, and calls `between` after each. */
function mount(folder: string, files: Files, between: () => void = () => undefined): void {
  const version = `..${randomBytes(4).toString('hex')}`;
  mkdirSync(join(folder, version));
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, version, name), content);
  symlinkSync(version, join(folder, '..next'));
  renameSync(join(folder, '..next'), join(folder, '..data'));
  between();
  const before = readdirSync(folder).filter((name) => !name.startsWith('.'));
  for (const name of Object.keys(files)) if (!before.includes(name)) symlinkSync(join('..data', name), join(folder, name));
  for (const name of before) if (!(name in files)) rmSync(join(folder, name));
}

async function signedBy(key: Buffer | KeyObject): Promise<Headers> {
  const token = await new SignJWT({ sub: 'root' }).setProtectedHeader({ alg: Buffer.isBuffer(key) ? 'HS256' : 'ES256' }).sign(key);
  return { authorization: `Bearer ${token}` };
}

const secretKey = (key = randomBytes(32)) => ({ file: key, signing: key });
const keyPair = ({ publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })) => ({
  file: publicKey.export({ format: 'pem', type: 'spki' }),
  signing: privateKey,
});
const configOf = (values: object) => brokerConfigSchema.parse({ authenticationEnabled: true, superUserRoles: ['root'], ...values });

for (const [setting, newKey] of [
  ['tokenSecretKey', secretKey],
  ['tokenPublicKey', keyPair],
] as const) {
  t.test(`${setting}: two brokers rotate at different times → no valid token is refused, and the old key's connections end`, async (t) => {
    const old = newKey();
    const next = newKey();
    const oldToken = await signedBy(old.signing);
    const nextToken = await signedBy(next.signing);
    const cluster = new TestCluster();
    const warnings: unknown[] = [];
    const start = async () => {
      const folder = temporaryFolder(t);
      mount(folder, { 'a.key': old.file, 'admin.token': 'not a key' });
      const config = configOf({ [setting]: `file:${folder}/a*.key` });
      const started = withKeysRead(config);
      const { base, broker } = await frontEndUnderTest(t, { cluster, config: started });
      let tick = (): void => undefined;
      const after = (_delayMs: number, task: () => void) => {
        tick = task;
        return { cancel: () => undefined };
      };
      const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
      reloadTokenKeys({ config, started, gate: broker.gate, clock: Object.assign(new RealClock(), { after }), logger });
      const update = (files: Files): void => {
        mount(folder, files, () => tick());
        for (let count = 0; count < 3; count++) tick();
      };
      return { base, update };
    };
    const brokers = [await start(), await start()];
    const topic = 'persistent/public/default/orders';
    await rest(brokers[0].base, 'PUT', `/admin/v2/${topic}`, undefined, { headers: oldToken });
    // One of the two brokers forwards to the topic's owner.
    const statuses = (headers: Headers) =>
      Promise.all(brokers.map(async ({ base }) => (await rest(base, 'GET', `/admin/v2/${topic}/stats`, undefined, { headers })).status));
    const producers = (headers: Headers) => Promise.all(brokers.map(({ base }) => TestClient.open(base, `producer/${topic}`, headers)));
    const roll = async (files: Files, valid: Headers[], open: TestClient[]): Promise<void> => {
      for (const { update } of brokers) {
        update(files);
        for (const token of valid) t.same(await statuses(token), [200, 200]);
        for (const producer of open) {
          producer.send({ payload: '' });
          t.match(await producer.take(1), [{ result: 'ok' }]);
        }
      }
    };

    const early = await producers(oldToken);
    t.same(await statuses(nextToken), [401, 401]);
    await roll({ 'a.key': old.file, 'a-next.key': next.file }, [oldToken], early);
    const late = await producers(nextToken);
    await roll({ 'a.key': next.file }, [nextToken], late);
    t.same(await statuses(oldToken), [401, 401]);
    for (const producer of early) t.match(await producer.end(), { code: 1008, reason: /key has been removed/ });

    await roll({ 'a.key': old.file, 'a-moved.key': next.file }, [nextToken], late);
    t.same(warnings, [], 'a key that only changes its file stays in use');
    await roll({ 'a.key': 'cut short' }, [nextToken], late);
    await roll({}, [nextToken], late);
    t.match(warnings, { length: 4, 0: { reason: /\(a\.key\) cannot be used/ }, 2: { reason: /no file matches/ } });
  });
}

t.test('tokenSecretKey: a pattern that matches something public → refused', async (t) => {
  const { publicKey } = generateKeyPairSync('ed25519');
  const der = publicKey.export({ format: 'der', type: 'spki' });
  for (const content of [der, der.toString('base64'), publicKey.export({ format: 'pem', type: 'spki' })]) {
    const folder = temporaryFolder(t);
    mount(folder, { 'my-secret.key': randomBytes(32), 'my-public.key': content });
    t.throws(() => withKeysRead(configOf({ tokenSecretKey: `file:${folder}/*.key` })), { message: /my-public\.key.*not a secret key/ });
  }
});

t.test('tokenSecretKey: several data: URLs → each signs', async (t) => {
  const keys = [randomBytes(32), randomBytes(32)];
  const tokenSecretKey = keys.map((key) => `data:;base64,${key.toString('base64')}`).join(', ');
  const { base } = await frontEndUnderTest(t, { config: withKeysRead(configOf({ tokenSecretKey })) });
  for (const key of keys) t.match(await rest(base, 'GET', '/admin/v2/tenants', undefined, { headers: await signedBy(key) }), { status: 200 });
  t.throws(() => checkBrokerConfig(configOf({ tokenSecretKey: `${tokenSecretKey},data:;base64,AAAA` })), { message: /it has 3 bytes/ });
});

t.test('daybook standalone with the settings of `tokens init`: a new key file → in use without a restart', async (t) => {
  const folder = temporaryFolder(t);
  await runDaybook(['tokens', 'init', '--folder', folder]);
  const standalone = new Daybook(['standalone', '--port', '0', '--data', `${folder}/data`, '--config', `${folder}/settings.json`]);
  t.teardown(() => standalone.end());
  const url = await standalone.printed(/Daybook is ready: (http:\/\/[\d.]+:\d+)/);
  writeFileSync(`${folder}/secret-next.key`, randomBytes(32).toString('hex'));
  const { output: token } = await runDaybook(['tokens', 'create', 'admin', '--key', `${folder}/secret-next.key`]);
  await until(() => /token keys loaded.*secret-next\.key/.test(standalone.errors));
  t.equal((await fetch(`${url}/admin/v2/tenants`, { headers: { authorization: `Bearer ${token.trim()}` } })).status, 200);
});
