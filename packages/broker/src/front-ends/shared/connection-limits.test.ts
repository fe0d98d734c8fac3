// Level: integration

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect as connectPlain } from 'node:net';
import { connect } from 'node:tls';
import { parseTopicName } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { Authority } from './testing/authority.ts';
import { fastClock, frontEndUnderTest, raw, rest, TestClient } from './testing/front-end-under-test.ts';
import { as, withTokens } from './testing/tokens.ts';

const topics = '/admin/v2/persistent/public/default';
const producer = 'producer/persistent/public/default/t';

t.test('more connections than an address may have → each refused with the reason; probes, other brokers and open sockets go on', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  const tls = { port: 0, certificateFile: authority.file('broker.pem'), keyFile: authority.file('broker.key') };
  const near = await frontEndUnderTest(t, { config: withTokens });
  const limits = { connectionsPerAddressMax: 2 };
  const far = await frontEndUnderTest(t, { config: withTokens, cluster: near.cluster, limits, metrics: new Metrics(), tls });
  await far.broker.topics.create(parseTopicName('t'), new Map());
  const headers = await as('root');
  const first = await TestClient.open(far.base, producer, headers);
  const second = await TestClient.open(far.base, producer, headers);

  const reason = /127\.0\.0\.1 has reached its limit of 2 connections.*brokerMaxConnectionsPerIp/;
  const refusal = { status: 503, json: { reason } };
  t.match(await rest(far.base, 'GET', topics, undefined, { headers }), refusal);
  const posted = await rest(far.base, 'POST', '/topics/persistent/public/default/t', 'x'.repeat(3_000_000), { headers });
  t.match(posted, refusal, 'also after a large body');
  t.strictSame([posted.headers.get('retry-after'), posted.headers.get('connection')], ['1', 'close']);
  await t.rejects(TestClient.open(far.base, producer, headers), { message: /refused with 503.*127\.0\.0\.1 has reached its limit of 2/ });
  const encrypted = connect({ host: '127.0.0.1', port: Number(far.frontEnd.tlsPort), ca: readFileSync(authority.file('ca.pem')) });
  encrypted.write(`GET ${topics} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
  t.match(String((await once(encrypted, 'data'))[0]), /^HTTP\/1.1 503/);
  const forged = { ...headers, 'x-daybook-forwarded': near.base, 'x-daybook-broker-token': headers.authorization as string };
  t.match(await rest(far.base, 'GET', topics, undefined, { headers: forged }), refusal, 'who only says to be a broker');

  t.match(await rest(far.base, 'GET', '/healthz'), { status: 200 });
  t.match(
    (await rest(far.base, 'GET', '/metrics', undefined, { headers })).text,
    /daybook_connections 2\n[\s\S]*daybook_connections_refused_total 7\n/,
  );
  t.match(await rest(near.base, 'GET', `${topics}/t/stats`, undefined, { headers }), { status: 200 });
  const through = await TestClient.open(near.base, producer, headers);
  for (const client of [first, second, through]) {
    client.send({ payload: '' });
    t.match(await client.take(1), [{ result: 'ok' }]);
  }
  t.match(await rest(far.base, 'GET', topics, undefined, { headers, localAddress: '127.0.0.2' }), { status: 200 });

  first.socket.close();
  await first.end();
  t.match(await rest(far.base, 'GET', topics, undefined, { headers }), { status: 200 });
});

t.test('more connections than a broker may have → refused, whatever their address; who says nothing is cut', async (t) => {
  const { base, frontEnd } = await frontEndUnderTest(t, { limits: { connectionsMax: 1 }, clock: fastClock(100) });
  const client = await TestClient.open(base, producer);
  const silent = connectPlain({ host: '127.0.0.1', port: frontEnd.port, localAddress: '127.0.0.2' });
  await once(silent.resume(), 'close');
  t.match(
    await raw(base, 'GET /admin/v2/clusters HTTP/1.1\r\nhost: localhost\r\n\r\n'),
    /^HTTP\/1.1 503[\s\S]*this broker has reached its limit of 1 connections/,
  );
  client.send({ payload: '' });
  t.match(await client.take(1), [{ result: 'ok' }]);
});
