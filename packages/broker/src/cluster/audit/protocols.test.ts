// Level: integration

import { connect } from 'node:net';
import { parseTopicName } from '@daybook/proto';
import { createLogger } from '@daybook/runtime';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { RawClient } from '../../front-ends/binary/testing/raw-client.ts';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';

const topics = 'persistent/public/default';
const client = '127.0.0.9';
const address = /^\/127\.0\.0\.9:\d+$/;

/** Two brokers. Clients connect to `near` from an address of their own, and `far` serves the topic. */
async function twoBrokers(t: Test, config: object = {}) {
  const lines: string[] = [];
  const logger = createLogger({ clock: new RealClock(), format: 'json', write: (line) => lines.push(line) });
  const options = { config: { ...withTokens, maxMessageSize: 2000, ...config }, binary: { port: 0 }, logger, limits: { messageBytesMax: 2000 } };
  const first = await frontEndUnderTest(t, options);
  const second = await frontEndUnderTest(t, { ...options, cluster: first.cluster });
  await until(async () => (await first.broker.liveBrokers()).length === 2, 'both brokers are live');
  const [far, near] = (await first.broker.owner(parseTopicName('t'))).isSelf ? [first, second] : [second, first];
  const call = async (role: string, method: string, path: string, body?: string, headers = {}) =>
    (await rest(near.base, method, path, body, { headers: { ...(await as(role)), ...headers }, localAddress: client, isUndescribed: true })).status;
  await call('root', 'POST', '/admin/v2/namespaces/public/default/permissions/user', '["produce","consume"]');
  const entries = () => lines.map((line) => JSON.parse(line)).filter(({ component }) => component === 'audit');
  const entry = async (wanted: object) => {
    const find = () => entries().find((one) => Object.entries(wanted).every(([name, value]) => one[name] === value));
    await until(() => find() !== undefined, `an entry with ${JSON.stringify(wanted)}`);
    return find();
  };
  return { near, far, call, entry, lines };
}

t.test('REST through another broker → the real caller, whatever the query and headers say', async (t) => {
  const { near, far, call, entry, lines } = await twoBrokers(t);
  const path = `/admin/v2/${topics}/t`;
  const forged = { 'x-daybook-client-address': '/forged:1' };
  t.equal(await call('root', 'PUT', `${path}?role=forged&method=forged&path=forged&password=forged`, undefined, forged), 204);
  t.match(await entry({ path, through: near.broker.brokerId }), { text: 'changed over REST', role: 'root', method: 'PUT', address });
  t.equal(await call('guest', 'DELETE', path, undefined, { ...forged, 'x-daybook-forwarded': 'forged:1' }), 403);
  t.match(await entry({ role: 'guest' }), { text: 'refused over REST', method: 'DELETE', code: 'AUTH_FORBIDDEN', address, path });
  t.equal(await call('user', 'POST', `/topics/${topics}/t`, '{"valueSchema":"{\\"type\\":\\"STRING\\"}","messages":[{"payload":"x"}]}'), 200);
  t.match(await entry({ action: 'register-schema' }), { role: 'user', address, protocol: 'rest', version: 0 });
  t.equal(await call('user', 'POST', `/topics/${topics}/t`, ' '.repeat(2_000_000)), 413);
  t.match(await entry({ status: 413 }), { role: 'user', outcome: 'refused' });
  await call('root', 'POST', '/admin/v2/brokers/configuration/tokenSecretKey/forged');
  t.match(await entry({ outcome: 'failed' }), { path: /tokenSecretKey\/\*\*\*$/ });
  t.notMatch(lines.join(''), /forged|eyJ/);

  const socket = connect({ port: far.frontEnd.port, host: '127.0.0.1', localAddress: client });
  const deletion = far.broker.topics.delete.bind(far.broker.topics);
  far.broker.topics.delete = async (...given) => {
    socket.resetAndDestroy();
    await rest(far.base, 'GET', '/healthz');
    return deletion(...given);
  };
  socket.write(`DELETE ${path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer ${await tokenOf('root')}\r\n\r\n`);
  t.match(await entry({ method: 'DELETE', outcome: 'changed' }), { role: 'root', address }, 'a caller that hangs up');
});

t.test('WebSocket through another broker → creations, seek, unsubscribe and refusals name the client', async (t) => {
  const { near, call, entry } = await twoBrokers(t);
  const open = async (role: string, path: string) => TestClient.open(near.base, path, await as(role), client);
  const consumer = await open('user', `consumer/${topics}/t/s`);
  consumer.send({ type: 'seek', messageId: 'earliest' });
  await consumer.take(1);
  consumer.send({ type: 'unsubscribe' });
  const producer = await open('user', `producer/${topics}/t`);
  producer.send({ payload: Buffer.alloc(2001).toString('base64') });
  await producer.take(1);
  await call('root', 'DELETE', '/admin/v2/namespaces/public/default/permissions/user');
  for (const action of ['create-topic', 'create-subscription', 'seek', 'unsubscribe', 'send', 'stay-connected'])
    t.match(await entry({ action }), { role: 'user', address, protocol: 'websocket', topic: 'persistent://public/default/t' }, action);
  await t.rejects(open('guest', `producer/${topics}/t`));
  t.match(await entry({ role: 'guest' }), { action: 'connect', code: 'AUTH_FORBIDDEN', address, path: `/ws/v2/producer/${topics}/t` });
});

t.test('the binary protocol through a relaying broker → the same', async (t) => {
  const { near, far, entry } = await twoBrokers(t);
  const open = async (token: string) => {
    const raw = new RawClient(
      connect({ port: Number(new URL(near.frontEnd.binary.urls.brokerServiceUrl).port), host: '127.0.0.1', localAddress: client }),
    );
    t.teardown(() => raw.socket.destroy());
    const proxyToBrokerUrl = new URL(far.frontEnd.binary.urls.brokerServiceUrl).host;
    await raw.connect({ authMethodName: 'token', authData: Buffer.from(token), proxyToBrokerUrl });
    return raw;
  };
  const user = await open(await tokenOf('user'));
  const ids = { consumerId: 1n, producerId: 1n, requestId: 1n };
  const subscribe = { ...ids, topic: 't', subscription: 's', subType: 'Exclusive' } as const;
  await user.ask('PRODUCER', {
    ...ids,
    topic: 't',
    schema: { name: 't', type: 'STRING', schemaData: Buffer.alloc(0) },
    initialSubscriptionName: 's',
  });
  await user.ask('SUBSCRIBE', subscribe);
  await user.ask('SEEK', { ...ids, messagePublishTime: 1 });
  await user.next();
  await user.ask('SUBSCRIBE', subscribe);
  await user.ask('UNSUBSCRIBE', ids);
  for (const action of ['create-topic', 'register-schema', 'create-subscription', 'seek', 'unsubscribe'])
    t.match(await entry({ action }), { role: 'user', address, protocol: 'binary', through: near.broker.brokerId, outcome: 'changed' }, action);
  await (await open(await tokenOf('guest'))).ask('SUBSCRIBE', subscribe);
  t.match(await entry({ role: 'guest' }), { action: 'subscribe', code: 'AUTH_FORBIDDEN', address, topic: 't', subscription: 's' });
  await open('no token');
  t.match(await entry({ code: 'AUTH_REFUSED' }), { action: 'connect', address, text: 'refused over the binary protocol' });
});

t.test('quotas and revoked tokens → entries name the values, the quota and the role', async (t) => {
  const { near, far, call, entry } = await twoBrokers(t);
  const path = '/admin/v2/tenants/public/quotas';
  await call('root', 'PUT', `/admin/v2/${topics}/t`);
  await call('root', 'PUT', path, '{"maxTopics":1,"maxConnections":7}');
  t.match(await entry({ path }), { outcome: 'changed', maxTopics: 1, maxConnections: 7 });
  await call('root', 'PUT', `/admin/v2/${topics}/more`);
  await t.rejects(TestClient.open(near.base, `producer/${topics}/more`, await as('user')), { status: 409 });
  await call('root', 'PUT', '/admin/v2/tokens/revoked/stolen');
  const token = await tokenOf('thief', { jti: 'stolen' });
  const headers = { authorization: `Bearer ${token}` };
  await call('thief', 'GET', path, undefined, headers);
  await t.rejects(TestClient.open(near.base, `producer/${topics}/t`, headers), { status: 401 });
  const owner = (await near.broker.owner(parseTopicName('more'))).isSelf ? near : far;
  const [thief, user] = [near, owner].map(({ frontEnd }) => new RawClient(`pulsar://127.0.0.1:${frontEnd.binary.server.address().port}`));
  t.teardown(() => [thief, user].map(({ socket }) => socket.destroy()));
  await thief.connect({ authMethodName: 'token', authData: Buffer.from(token) });
  await user.connect({ authMethodName: 'token', authData: Buffer.from(await tokenOf('user')) });
  await user.ask('PRODUCER', { requestId: 1n, producerId: 0n, topic: 'more' });
  for (const protocol of ['rest', 'websocket', 'binary']) {
    t.match(await entry({ protocol, quota: 'maxTopics' }), { outcome: 'refused' });
    t.match(await entry({ protocol, role: 'thief' }), { outcome: 'refused', code: 'AUTH_REFUSED' });
  }
});

t.test('an inactive topic is deleted → an entry', async (t) => {
  const { call, entry } = await twoBrokers(t, { brokerDeleteInactiveTopicsFrequencySeconds: 1 });
  const policy = { inactiveTopicDeleteMode: 'delete_when_no_subscriptions', maxInactiveDurationSeconds: 0, deleteWhileInactive: true };
  await call('root', 'PUT', `/admin/v2/${topics}/t`);
  t.equal(await call('root', 'POST', `/admin/v2/${topics}/t/inactiveTopicPolicies`, JSON.stringify(policy)), 204);
  t.match(await entry({ action: 'delete-inactive-topic' }), { outcome: 'changed', topic: 'persistent://public/default/t' });
});
