import { once } from 'node:events';
import { copyFileSync, readFileSync } from 'node:fs';
import { type AddressInfo, createConnection, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { startBookieHttp } from '@daybook/bookie';
import { startBookieServer } from '@daybook/bookie/grpc';
import { Authority } from '@daybook/broker/front-end/testing';
import { connectGrpcBookie } from '@daybook/ledger/grpc';
import { MemoryCluster } from '@daybook/ledger/testing';
import { bookkeeper, type EntryId, ledgerId } from '@daybook/proto';
import { streamOpening } from '@daybook/proto/internal';
import { type Logger, Metrics, silentLogger } from '@daybook/runtime';
import { CertificateFiles, RealClock, RealRandom } from '@daybook/runtime/real';
import t, { type Test } from 'tap';
import { nodeParts } from './node-parts.ts';

const clock = new RealClock();

function certificatesOf(t: Test, authority: Authority, name: string, at: { clock: RealClock } = { clock }): CertificateFiles {
  const files = { certificateFile: authority.file(`${name}.pem`), keyFile: authority.file(`${name}.key`), trustedFile: authority.file('ca.pem') };
  const certificates = new CertificateFiles(files, { ...at, logger: silentLogger, settings: 'tests' });
  t.teardown(() => certificates.close());
  return certificates;
}

/** What a bookie says in its log. */
class Lines {
  readonly texts: string[] = [];
  readonly logger: Logger = { ...silentLogger, warn: (fields, text) => this.#add(fields, text), error: (fields, text) => this.#add(fields, text) };

  #add({ peer = '', error = '', detail = '' }: { peer?: unknown; error?: unknown; detail?: unknown }, text: string): void {
    this.texts.push(`${peer} ${text} ${error}${detail}`);
  }
}

/** A bookie that listens with a certificate, and how it answers who has another one. */
async function encryptedBookie(t: Test, certificates: CertificateFiles) {
  const [bookie] = [...new MemoryCluster({ clock, random: new RealRandom() }).bookies.values()];
  if (bookie === undefined) throw new Error('a cluster without bookies');
  const identity = { bookieId: bookie.bookieId, incarnation: bookie.incarnation };
  const lines = new Lines();
  const at = { host: '127.0.0.1', port: 0 };
  const server = await startBookieServer({ service: bookie.connect().service, identity, certificates, clock, logger: lines.logger, ...at });
  t.teardown(() => server.close());
  const ask = async (shown: CertificateFiles | undefined, isEncrypted = true) => {
    const registered = { ...identity, address: `127.0.0.1:${server.port}`, httpAddress: '', isWritable: true, isEncrypted };
    const own = new Lines();
    const { service, close } = connectGrpcBookie(registered, { clock, certificates: shown, logger: own.logger, requestTimeoutMs: 30_000 });
    const { code } = await service.listEntries(ledgerId(1));
    close();
    return { code, said: own.texts.join() };
  };
  return { ask, lines, identity, port: server.port };
}

t.test(
  'a bookie with a certificate: who has one of the cluster → is served, encrypted; strangers → refused, and the logs say who and why',
  async (t) => {
    const authority = new Authority(t);
    for (const name of ['bookie', 'broker']) authority.sign(name);
    const { ask, lines, port } = await encryptedBookie(t, certificatesOf(t, authority, 'bookie'));
    t.same(await ask(certificatesOf(t, authority, 'broker')), { code: 'NO_LEDGER', said: '' });
    t.same(lines.texts, []);

    const strangers = new Authority(t);
    strangers.sign('broker');
    t.match(await ask(certificatesOf(t, strangers, 'broker')), { code: 'UNAVAILABLE', said: /certificate/ }, 'it does not trust the bookie either');
    const ca = readFileSync(authority.file('ca.pem'));
    const shown = [
      { certificate: {}, told: /^127.0.0.1:\d+ refused a client without a certificate/ },
      { certificate: strangers.sign('bookie'), told: /^127.0.0.1:\d+ refused a client whose certificate this cluster does not trust/ },
    ];
    for (const { certificate, told } of shown) {
      const socket = connect({ host: '127.0.0.1', port, ca, ALPNProtocols: ['h2'], ...certificate });
      // With TLS 1.3 the client learns of it after its own handshake.
      await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume());
      while (!lines.texts.some((text) => told.test(text))) await new Promise((resolve) => setTimeout(resolve, 10));
      t.pass(String(told));
    }
  },
);

t.test('streams to a bookie with a certificate → use encrypted sockets of their own, and strangers get none', async (t) => {
  const authority = new Authority(t);
  for (const name of ['bookie', 'broker']) authority.sign(name);
  const certificates = certificatesOf(t, authority, 'broker');
  const { port, identity } = await encryptedBookie(t, certificatesOf(t, authority, 'bookie'));
  const protocols: unknown[] = [];
  const front = createServer({ ...certificates.current, ALPNProtocols: ['h2'] }, (socket) => {
    protocols.push(socket.alpnProtocol);
    pipeline(socket, connect({ host: '127.0.0.1', port, ...certificates.current }), socket, () => {});
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void front.close());
  const address = `127.0.0.1:${(front.address() as AddressInfo).port}`;
  const bookie = connectGrpcBookie({ ...identity, address, httpAddress: '', isWritable: true, isEncrypted: true }, { clock, certificates });
  t.teardown(() => bookie.close());
  t.equal((await bookie.service.read({ ledgerId: ledgerId(1), entryIds: [0 as EntryId], bytesMax: 1 })).code, 'NO_LEDGER');
  t.same(protocols, [false]);

  const strangers = new Authority(t);
  for (const shown of [{}, strangers.sign('broker')]) {
    const socket = connect({ host: '127.0.0.1', port, ca: certificates.current.ca, ...shown });
    const received: Buffer[] = [];
    socket.on('data', (bytes) => received.push(bytes)).write(streamOpening('read'));
    await new Promise((resolve) => socket.on('error', resolve).on('close', resolve));
    t.same(received, []);
  }
});

t.test('a plain connection to a bookie with a certificate → refused; the one log says what to set, the other who it was', async (t) => {
  const authority = new Authority(t);
  authority.sign('bookie');
  const { ask, lines } = await encryptedBookie(t, certificatesOf(t, authority, 'bookie'));
  t.match(await ask(undefined), { code: 'UNAVAILABLE', said: /requires TLS with a cluster certificate.*bookkeeperTLSCertificateFilePath/ });
  t.match(lines.texts, [/^127.0.0.1:\d+ refused a connection that is not encrypted: .*bookkeeperTLSCertificateFilePath/]);
});

t.test('certificates of the cluster: their files change → new connections show the new one, gRPC as well as HTTP', async (t) => {
  const authority = new Authority(t);
  for (const name of ['bookie', 'renewed', 'broker']) authority.sign(name);
  const fast = Object.assign(new RealClock(), { after: (delayMs: number, task: () => void) => clock.after(delayMs / 500, task) });
  const certificates = certificatesOf(t, authority, 'bookie', { clock: fast });
  const { ask, port } = await encryptedBookie(t, certificates);
  const isWell = () => true;
  const about = { metrics: new Metrics(), isHealthy: isWell, isReady: isWell, logger: silentLogger };
  const http = await startBookieHttp({ host: '127.0.0.1', port: 0, certificates, ...about });
  t.teardown(() => http.close());
  const own = { ca: readFileSync(authority.file('ca.pem')), ...authority.sign('client') };
  const nameShown = (port: number) =>
    new Promise<string>((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port, ALPNProtocols: ['h2', 'http/1.1'], ...own }, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      }).once('error', reject);
    });
  for (const each of [port, http.port]) t.equal(await nameShown(each), 'bookie');
  for (const kind of ['key', 'pem']) copyFileSync(authority.file(`renewed.${kind}`), authority.file(`bookie.${kind}`));
  for (const each of [port, http.port]) while ((await nameShown(each)) !== 'renewed') await new Promise((resolve) => setTimeout(resolve, 10));
  t.match(await ask(certificatesOf(t, authority, 'broker')), { code: 'NO_LEDGER' });
});

t.test('certificates of the cluster: one of the three files is not set → the process does not start, and says which', (t) => {
  const half = { bookkeeperTLSCertificateFilePath: 'a.pem', bookkeeperTLSKeyFilePath: 'a.key' };
  const start = (settings: object) => () => nodeParts({ logFormat: 'text', logLevel: 'error', ...settings });
  t.throws(start(half), { code: 'TLS_BAD_FILES', message: /: bookkeeperTLSTrustCertsFilePath is not set/ });
  t.throws(start({ httpServerTlsEnable: true }), { code: 'TLS_BAD_FILES', message: /: bookkeeperTLSCertificateFilePath and .* is not set/ });
  t.end();
});

t.test("BookKeeper's protocol on a bookie with a certificate → served only after START_TLS with a trusted certificate", async (t) => {
  const authority = new Authority(t);
  for (const name of ['bookie', 'renewed']) authority.sign(name);
  const fast = Object.assign(new RealClock(), { after: (delayMs: number, task: () => void) => clock.after(delayMs / 500, task) });
  const certificates = certificatesOf(t, authority, 'bookie', { clock: fast });
  const { port } = await encryptedBookie(t, certificates);
  const { operation, status } = bookkeeper;
  const request = (operation: number) => bookkeeper.encodeRequest({ header: { version: 3, operation, txnId: 1 } });
  const ask = (socket: Socket, bytes = request(operation.GET_BOOKIE_INFO)) =>
    new Promise((resolve) => {
      socket.once('data', (frame) => resolve(bookkeeper.decodeResponse(frame).status));
      for (const event of ['error', 'close']) socket.on(event, () => resolve('closed'));
      socket.write(bytes);
    });
  const upgraded = async (certificate: object, clearText = Buffer.alloc(0)) => {
    const socket = createConnection(port, '127.0.0.1');
    t.equal(await ask(socket), status.EUA);
    t.equal(await ask(socket, Buffer.concat([request(operation.START_TLS), clearText])), status.EOK);
    return connect({ socket, host: '127.0.0.1', ca: readFileSync(authority.file('ca.pem')), ...certificate });
  };
  const trusted = authority.sign('client');
  t.equal(await ask(await upgraded(trusted)), status.EOK);
  t.equal(await ask(await upgraded({})), 'closed');
  t.equal(await ask(await upgraded(new Authority(t).sign('client'))), 'closed');
  t.equal(await ask(await upgraded(trusted, request(operation.GET_BOOKIE_INFO))), 'closed', 'clear text after START_TLS');

  for (const ending of ['pem', 'key']) copyFileSync(authority.file(`renewed.${ending}`), authority.file(`bookie.${ending}`));
  await new Promise((resolve) => certificates.onChange(resolve));
  const socket = await upgraded(trusted);
  t.equal(await ask(socket), status.EOK);
  t.equal(socket.getPeerCertificate().subject.CN, 'renewed');
});
