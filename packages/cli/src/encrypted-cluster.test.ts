import { readFileSync, writeFileSync } from 'node:fs';
import { Authority } from '@daybook/broker/front-end/testing';
import { valueBytesMax } from '@daybook/metadata';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { openZooKeeperStore } from '@daybook/metadata/zookeeper';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { chosenPort } from './common/free-port.ts';
import { plainFetch } from './common/plain-fetch.ts';
import { nodeParts } from './members/node-parts.ts';
import { Daybook, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

/** As docs/security.md says: with another port, for encrypted connections alone. */
async function startZooKeeper(t: Test, authority: Authority, securePort: number, ...more: string[]): Promise<void> {
  authority.sign('zookeeper', 'DNS:localhost');
  const store = authority.file('store.pem');
  writeFileSync(store, ['zookeeper.key', 'zookeeper.pem'].map((name) => readFileSync(authority.file(name), 'utf8')).join(''));
  const server = await ZooKeeperServer.start({
    settings: [
      'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory',
      `secureClientPort=${securePort}`,
      'secureClientPortAddress=127.0.0.1',
      `ssl.keyStore.location=${store}`,
      `ssl.trustStore.location=${authority.file('ca.pem')}`,
      ...more,
    ],
  });
  t.teardown(() => server.stop());
}

t.test('metadata in a ZooKeeper with TLS: who trusts it is served; whoever cannot be is told why', { skip: withoutZooKeeper }, async (t) => {
  const authority = new Authority(t);
  const strangers = new Authority(t);
  for (const each of [authority, strangers]) each.sign('own');
  const port = await chosenPort('127.0.0.1', 0);
  // It asks for a certificate, but needs none.
  await startZooKeeper(t, authority, port, 'ssl.clientAuth=want');
  const trusting = { metadataTlsTrustCertsFilePath: authority.file('ca.pem') };
  const showing = (by: Authority) => ({ metadataTlsCertificateFilePath: by.file('own.pem'), metadataTlsKeyFilePath: by.file('own.key') });
  const open = async (settings: object, host = 'localhost', metadataSessionTimeoutMs = 3_000, more = {}) => {
    const { clock, metadataCertificates: certificates } = nodeParts({ logFormat: 'text', logLevel: 'error', ...settings });
    t.teardown(() => certificates?.close());
    return await openZooKeeperStore({ url: `zk://${host}:${port}/tree`, clock, certificates, metadataSessionTimeoutMs, ...more });
  };
  const value = Buffer.alloc(valueBytesMax, 'x');
  for (const settings of [trusting, { ...trusting, ...showing(authority) }]) {
    // A cold JVM can take seconds for its first handshake.
    const store = await open(settings, 'localhost', 30_000);
    await store.put('/a', value, 'any');
    t.ok(value.equals((await store.get('/a'))?.value ?? Buffer.alloc(0)));
    await store.close();
  }
  await t.test('with credentials and a client certificate → the certificate alone opens no key, new or closed later', async (t) => {
    const connect = async (root: string, credentials?: string) => {
      const store = await open({ ...trusting, ...showing(authority) }, 'localhost', 30_000, { url: `zk://localhost:${port}/${root}`, credentials });
      t.teardown(() => store.close());
      return store;
    };
    const stranger = await connect('tree');
    const own = await connect('tree', 'daybook:secret');
    await own.closeOwnKeys();
    await own.put('/b/c', value.subarray(0, 1), 'absent');
    for (const path of ['/', '/a', '/b', '/b/c']) await t.rejects(stranger.get(path), { code: 'METADATA_NOT_ALLOWED' }, path);
    t.ok(await (await connect('tree', 'daybook:secret')).get('/b/c'));
    await (await connect('new', 'daybook:secret')).put('/a', value.subarray(0, 1), 'absent');
    for (const path of ['/', '/a']) await t.rejects((await connect('new')).get(path), { code: 'METADATA_NOT_ALLOWED' }, path);
    await own.setOpen(true);
  });
  const refused = (message: RegExp) => ({ code: 'METADATA_UNAVAILABLE', message });
  await Promise.all([
    t.rejects(open({}), refused(/requires TLS, set metadataTlsTrustCertsFilePath/)),
    t.rejects(open({ metadataTlsTrustCertsFilePath: strangers.file('ca.pem') }), refused(/certificate/)),
    t.rejects(open({ ...trusting, ...showing(strangers) }), refused(/alert/)),
    t.rejects(open(trusting, '127.0.0.1'), refused(/127\.0\.0\.1 is not in the cert's list/)),
    t.rejects(open(showing(authority)), { code: 'TLS_BAD_FILES', message: /: metadataTlsTrustCertsFilePath is not set/ }),
  ]);
});

t.test(
  'a cluster with TLS on every port → bookies and autorecovery wait, start and are asked, all of it encrypted',
  { skip: withoutZooKeeper },
  async (t) => {
    const authority = new Authority(t);
    authority.sign('member', 'DNS:bookie.example');
    const zookeeperPort = await chosenPort('127.0.0.1', 0);
    const httpPort = await chosenPort('127.0.0.1', 0);
    const tools = {
      DAYBOOK_METADATA: `zk://localhost:${zookeeperPort}/daybook`,
      DAYBOOK_METADATA_TLS_CERTIFICATE_FILE_PATH: authority.file('member.pem'),
      DAYBOOK_METADATA_TLS_KEY_FILE_PATH: authority.file('member.key'),
      DAYBOOK_METADATA_TLS_TRUST_CERTS_FILE_PATH: authority.file('ca.pem'),
      DAYBOOK_BOOKKEEPER_TLS_CERTIFICATE_FILE_PATH: authority.file('member.pem'),
      DAYBOOK_BOOKKEEPER_TLS_KEY_FILE_PATH: authority.file('member.key'),
      DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH: authority.file('ca.pem'),
    };
    const servers = { ...tools, DAYBOOK_HTTP_SERVER_TLS_ENABLE: 'true' };
    const ask = async (url: string) => {
      const trust = { ca: readFileSync(authority.file('ca.pem')), checkServerIdentity: () => undefined };
      return await (await plainFetch(url, { method: 'GET', headers: {}, signal: AbortSignal.timeout(10_000) }, trust)).text();
    };
    const bookieWords = ['bookie', '--bookie-id', 'b1', '--data', temporaryFolder(t), '--port', '0', '--http-port', String(httpPort)];
    const bookie = new Daybook(bookieWords, servers);
    const autorecovery = new Daybook(['autorecovery', '--http-port', '0'], servers);
    t.teardown(() => Promise.all([bookie.end('SIGKILL'), autorecovery.end('SIGKILL')]));
    let waiting: string | undefined;
    for (const endMs = Date.now() + 30_000; waiting === undefined && Date.now() < endMs;)
      waiting = await ask(`https://127.0.0.1:${httpPort}/readyz`).catch(() => undefined);
    t.match(waiting, /waiting for the metadata store/);

    await startZooKeeper(t, authority, zookeeperPort);
    t.match(await ask(await bookie.printed(/https:\S+\/metrics/)), /daybook_/);
    t.match(await ask(await autorecovery.printed(/https:\S+\/status/)), /underReplicatedLedgers/);
    await t.rejects(ask(`http://127.0.0.1:${httpPort}/metrics`));
    t.match(await runDaybook(['shell', 'listbookies', '-rw'], tools), { code: 0, output: /b1/ });
    for (const address of [`127.0.0.1:${httpPort}`, `https://localhost:${httpPort}`])
      t.match(await runDaybook(['shell', 'readonly', 'on', '--http', address], tools), { code: 0, output: /manual/ });
    const { DAYBOOK_METADATA } = tools;
    const distrusting = await runDaybook(['shell', 'bookiesanity', '--http', `127.0.0.1:${httpPort}`], { DAYBOOK_METADATA });
    t.match(distrusting, { code: 1, errors: /certificate.*DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH/s });
  },
);
