// Level: integration

import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, request as requestPlain } from 'node:http';
import { Agent, request } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { connect, TLSSocket } from 'node:tls';
import { parseTopicName } from '@daybook/proto';
import { type Logger, silentLogger } from '@daybook/runtime';
import { CertificateFiles, RealClock } from '@daybook/runtime/real';
import { freePort } from '@daybook/runtime/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { Authority } from './testing/authority.ts';
import { fastClock, frontEndUnderTest, peersOf, rest, TestClient, TestCluster } from './testing/front-end-under-test.ts';
import { as, withTokens } from './testing/tokens.ts';
import { listenWithTls } from './tls-listener.ts';

const topics = '/admin/v2/persistent/public/default';

function get(
  port: number,
  options: { ca: Buffer; cert?: Buffer; key?: Buffer; headers?: Record<string, string> },
  path = topics,
): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const agent = new Agent({ maxCachedSessions: 0 });
    request({ host: '127.0.0.1', port, path, agent, ...options }, (answer) => {
      resolve(answer.resume().statusCode);
      agent.destroy();
    })
      .once('error', reject)
      .end();
  });
}

t.test('TLS: REST and WebSocket as without it; a client certificate says who somebody is, also through another broker', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  const ca = readFileSync(authority.file('ca.pem'));
  const tls = {
    port: 0,
    certificateFile: authority.file('broker.pem'),
    keyFile: authority.file('broker.key'),
    trustedFile: authority.file('ca.pem'),
  };
  const near = await frontEndUnderTest(t, { config: withTokens, tls });
  const far = await frontEndUnderTest(t, { config: withTokens, cluster: near.cluster });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  const port = Number(near.frontEnd.tlsPort);
  const stats = `${topics}/t/stats`;

  const root = authority.sign('root');
  t.equal(await get(port, { ca }), 401);
  t.equal(await get(port, { ca, headers: await as('root') }), 200);
  t.equal(await get(port, { ca, ...root }), 200);
  t.equal(await get(port, { ca, ...root }, stats), 200, 'the other broker takes the word of this one');
  t.equal(await get(port, { ca, ...authority.sign('alice') }, stats), 401);
  t.equal(await get(port, { ca, ...new Authority(t).sign('root') }), 401, 'signed by somebody else');
  await t.rejects(get(port, { ca: readFileSync(new Authority(t).file('ca.pem')) }), /certificate/);

  const socket = new WebSocket(`wss://127.0.0.1:${port}/ws/v2/producer/persistent/public/default/t`, { ca, ...root });
  const answer = new Promise((resolve, reject) => socket.once('message', (data) => resolve(JSON.parse(String(data)))).once('error', reject));
  socket.once('open', () => socket.send('{"payload":""}'));
  t.match(await answer, { result: 'ok' });
  socket.close();
  t.same([...near.errors, ...far.errors], []);
});

t.test('TLS: the files change → new connections get the new certificate; nonsense in them → the old one stays', async (t) => {
  const authority = new Authority(t);
  const files = { certificateFile: authority.file('used.pem'), keyFile: authority.file('used.key') };
  const use = (name: string) => {
    copyFileSync(authority.file(`${name}.key`), files.keyFile);
    copyFileSync(authority.file(`${name}.pem`), files.certificateFile);
  };
  for (const name of ['first', 'second']) authority.sign(name);
  use('first');
  const { frontEnd } = await frontEndUnderTest(t, { clock: fastClock(500), tls: { port: 0, ...files } });
  const nameShown = () =>
    new Promise<string>((resolve, reject) => {
      const socket = connect({ port: Number(frontEnd.tlsPort), host: '127.0.0.1', rejectUnauthorized: false }, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      }).once('error', reject);
    });
  t.equal(await nameShown(), 'first');
  writeFileSync(files.certificateFile, 'nonsense');
  await new Promise((resolve) => setTimeout(resolve, 100));
  t.equal(await nameShown(), 'first');
  use('second');
  while ((await nameShown()) !== 'second') await new Promise((resolve) => setTimeout(resolve, 10));
  t.pass('renewed');
});

t.test('TLS: without its files → refused at the start, with the settings that name them', async (t) => {
  const options = { host: '127.0.0.1', port: 0, certificateFile: '', keyFile: '' };
  const refused = listenWithTls(createServer(), options, { clock: fastClock(1), logger: silentLogger });
  await t.rejects(refused, { code: 'TLS_BAD_FILES', message: /tlsCertificateFilePath/ });
});

t.test(
  'TLS: between brokers → calls, sockets and dead letters are encrypted; who has no certificate stays out, and a client is never taken for the broker that passes its call on',
  async (t) => {
    const authority = new Authority(t);
    const warnings: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (_fields, text) => void warnings.push(text) };
    const cluster = new TestCluster();
    const start = async () => {
      const port = await freePort();
      // Named as the one who may do everything.
      authority.sign('root');
      const files = { certificateFile: authority.file('root.pem'), keyFile: authority.file('root.key'), trustedFile: authority.file('ca.pem') };
      const certificates = new CertificateFiles(files, { clock: new RealClock(), logger, settings: 'tests' });
      t.teardown(() => certificates.close());
      const config = { ...withTokens, anonymousUserRole: 'guest' };
      return frontEndUnderTest(t, { config, cluster, certificates, logger, tls: { port, ...files, isCertificateRequired: true } });
    };
    const near = await start();
    const far = await start();
    // All that is not encrypted ends here.
    far.frontEnd.server.on('connection', (socket: Socket) => socket instanceof TLSSocket || socket.destroy());
    await far.broker.topics.create(parseTopicName('t'), new Map());

    const headers = await as('root');
    const stats = `${topics}/t/stats`;
    t.equal((await rest(near.base, 'GET', stats, undefined, { headers })).status, 200);
    t.equal((await rest(near.base, 'GET', stats)).status, 401, 'a guest');
    const producer = await TestClient.open(near.base, 'producer/persistent/public/default/t', headers);
    producer.send({ payload: '' });
    t.match(await producer.take(1), [{ result: 'ok' }]);
    producer.socket.close();
    const request = { service: 'broker', name: 'liveTopics', topic: '', body: { namespaceName: 'public/default' } };
    t.same(await peersOf(t, near).call(far.base, 'admin', request), []);

    const unknown = createServer(() => t.fail('it was spoken to in plain')).listen(0, '127.0.0.1');
    t.teardown(() => unknown.close());
    await once(unknown, 'listening');
    const { port } = unknown.address() as AddressInfo;
    const asked = new Promise((resolve, reject) => {
      requestPlain({ host: '127.0.0.1', port, ...near.broker.toBrokers }, resolve)
        .once('error', reject)
        .end();
    });
    await t.rejects(asked, { code: 'ECONNREFUSED' }, 'no broker is registered there');

    await t.rejects(get(Number(far.frontEnd.tlsPort), { ca: readFileSync(authority.file('ca.pem')), headers }));
    t.match(warnings, [/refused a client without a certificate/]);
  },
);
