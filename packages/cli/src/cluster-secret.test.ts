import { startBookieServer } from '@daybook/bookie/grpc';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { MemoryCluster } from '@daybook/ledger/testing';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { AppendBatchBuilder, type BookieCode, createDigest, type EntryId, ledgerId, masterKey } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import { RealClock, RealRandom } from '@daybook/runtime/real';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { Daybook, runDaybook, temporaryFolder } from './testing/run-daybook.ts';

function batch() {
  const password = Buffer.from('password');
  const head = { ledgerId: ledgerId(1), masterKey: masterKey(password), isRecovery: false, digest: createDigest('CRC32C', password) };
  const builder = new AppendBatchBuilder(head);
  builder.add(0 as EntryId, -1 as EntryId, 0, Buffer.from('x'));
  return builder.finish();
}

t.test('a bookie with a secret: who has the same → is served; strangers → get nothing, by calls or by streams, and the log says so', async (t) => {
  const clock = new RealClock();
  const [bookie] = [...new MemoryCluster({ clock, random: new RealRandom() }).bookies.values()];
  if (bookie === undefined) throw new Error('a cluster without bookies');
  const { service } = bookie.connect();
  const identity = { bookieId: bookie.bookieId, incarnation: bookie.incarnation };
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_fields: object, text: string) => void warnings.push(text) };
  const clusterSecret = 'the secret of this cluster';
  const server = await startBookieServer({ service, identity, clusterSecret, clock, logger, host: '127.0.0.1', port: 0 });
  t.teardown(() => server.close());
  const registered = { ...identity, address: `127.0.0.1:${server.port}`, httpAddress: '', isWritable: true };
  const codes = async (secret: string | undefined) => {
    const { service: seen, close } = connectGrpcBookie(registered, { clock, clusterSecret: secret });
    const appended = await new Promise<BookieCode>((resolve) => seen.append(batch(), resolve));
    const listed = await seen.listEntries(ledgerId(1));
    const read = await seen.read({ ledgerId: ledgerId(1), entryIds: [0 as EntryId], bytesMax: 1000 });
    close();
    return [appended, listed.code, read.code];
  };
  t.strictSame(await codes(undefined), ['UNAVAILABLE', 'UNAVAILABLE', 'UNAVAILABLE']);
  t.strictSame(await codes('the secret of another one'), ['UNAVAILABLE', 'UNAVAILABLE', 'UNAVAILABLE']);
  t.match(warnings, [/clusterSecret/]);
  t.strictSame(await codes(clusterSecret), ['OK', 'OK', 'OK']);
});

t.test(
  'tools without the secret of the cluster, or with another one → they say so at once, and nothing of missing bookies',
  { skip: withoutZooKeeper },
  async (t) => {
    const zookeeper = await ZooKeeperServer.start();
    t.teardown(() => zookeeper.stop());
    const own = { DAYBOOK_METADATA: `zk://${zookeeper.address}/daybook` };
    const DAYBOOK_CLUSTER_SECRET = 'the secret of this cluster';
    const DAYBOOK_METRICS_TOKEN = 'a-static-token-for-prometheus';
    const words = ['bookie', '--data', temporaryFolder(t), '--port', '0', '--http-port', '0'];
    const bookie = new Daybook(words, { ...own, DAYBOOK_CLUSTER_SECRET, DAYBOOK_METRICS_TOKEN });
    t.teardown(() => bookie.end('SIGKILL'));
    const http = await bookie.printed(/(http:\S+)\/metrics/);
    const recovery = new Daybook(['autorecovery', '--http-port', '0'], { ...own, DAYBOOK_CLUSTER_SECRET, DAYBOOK_METRICS_TOKEN });
    t.teardown(() => recovery.end('SIGKILL'));
    const repair = await recovery.printed(/(http:\S+)\/status/);
    const statuses = (url: string) =>
      Promise.all(
        ['', DAYBOOK_METRICS_TOKEN, DAYBOOK_CLUSTER_SECRET].map(
          async (token) => (await fetch(url, { headers: { authorization: `Bearer ${token}` } })).status,
        ),
      );
    for (const url of [`${http}/api/v1/ledger/list`, `${http}/api/v1/bookie/status`, `${repair}/status`])
      t.same(await statuses(url), [401, 401, 200], url);
    for (const base of [http, repair]) {
      t.same(await statuses(`${base}/metrics`), [401, 200, 200]);
      t.same(await statuses(`${base}/healthz`), [200, 200, 200]);
    }
    const collect = ['shell', 'gc', 'force', '--http', http];
    t.match(await runDaybook(collect, own), { code: 1, errors: /DAYBOOK_CLUSTER_SECRET/ });
    t.match(await runDaybook(collect, { DAYBOOK_CLUSTER_SECRET, DAYBOOK_METADATA_CREDENTIALS: 'other:one' }), { code: 0 });
    const one = ['-e', '1', '-w', '1', '-a', '1'];
    const strangers = [own, { ...own, DAYBOOK_CLUSTER_SECRET: 'the secret of another one' }];
    for (const command of [
      ['shell', 'simpletest', ...one],
      ['shell', 'bookieinfo'],
      ['ledger', 'append', ...one, '-m', 'x'],
    ]) {
      for (const environment of strangers) {
        const startMs = Date.now();
        const { code, errors } = await runDaybook(command, environment);
        t.match({ code, errors }, { code: 1, errors: /^daybook: bookie \S+ requires the cluster secret.*DAYBOOK_CLUSTER_SECRET\n$/ });
        t.ok(Date.now() - startMs < 15_000, `${command.join(' ')}: ${Date.now() - startMs} ms`);
      }
      t.match(await runDaybook(command, { ...own, DAYBOOK_CLUSTER_SECRET }), { code: 0, errors: '' });
    }
  },
);

t.test('a cluster member on a network address → needs the credentials, or --allow-anonymous', async (t) => {
  const secret = 'clusterSecret=the secret of this cluster';
  const credentials = 'metadataCredentials=daybook:password';
  const tokens = ['authenticationEnabled=true', `tokenSecretKey=data:;base64,${'a'.repeat(64)}`];
  for (const [role, settings, missing] of [
    ['bookie', [], 'clusterSecret and metadataCredentials'],
    ['bookie', [credentials], 'clusterSecret'],
    ['bookie', [secret, credentials]],
    ['bookie', ['allowAnonymous=true']],
    ['autorecovery', [secret], 'metadataCredentials'],
    ['broker', tokens, 'metadataCredentials'],
    ['broker', [...tokens, credentials]],
  ]) {
    const words = ['metadata=zk://127.0.0.1:1/daybook', 'host=192.0.2.1', ...settings].flatMap((setting) => ['--set', setting]);
    const { errors } = await runDaybook(['config', 'check', '--role', role, ...words]);
    t.match(errors, missing === undefined ? /^$/ : `without ${missing}.`, `${role} ${settings}`);
  }
});
