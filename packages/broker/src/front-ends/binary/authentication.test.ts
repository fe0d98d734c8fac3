import t from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../shared/testing/tokens.ts';
import { RawClient } from './testing/raw-client.ts';

const producer = { topic: 't', producerId: 1n, requestId: 1n };
const by = (authMethodName, text) => ({ authMethodName, authData: Buffer.from(text) });
// From `openssl passwd -apr1`.
const basicAuthConf = `data:;base64,${btoa('# users\r\nroot:$apr1$abcdefgh$K9RJ38eueoE3qcz3ofxtv1\r\n')}`;

async function started(t, config = {}) {
  const { base, frontEnd } = await frontEndUnderTest(t, { binary: { port: 0 }, config: { ...withTokens, ...config } });
  return { base, open: () => new RawClient(frontEnd.binary.urls.brokerServiceUrl) };
}

t.test('tokens and passwords → only valid ones connect', async (t) => {
  const { base, open } = await started(t, { basicAuthConf });
  for (const good of [by('token', await tokenOf('a')), by('basic', 'root:pä:ss')]) t.match(await open().connect(good), { type: 'CONNECTED' });
  for (const bad of [{}, by('token', 'x'), by('basic', 'root:pä'), by('basic', 'other:pä:ss'), by('tls', '')]) {
    t.match(await open().connect(bad), { command: { error: 'AuthenticationError' } });
  }
  for (const proxied of [{ originalPrincipal: 'a' }, { originalAuthData: 'a' }])
    t.match(await open().connect({ ...by('basic', 'root:pä:ss'), ...proxied }), { command: { error: 'AuthorizationError' } });
  const headers = { authorization: `Basic ${Buffer.from('root:pä:ss').toString('base64')}` };
  t.equal((await rest(base, 'GET', '/admin/v2/tenants', undefined, { headers })).status, 200);
});

t.test('permissions, here of the anonymous role → checked on every request, and revoking one closes the producer', async (t) => {
  const { base, open } = await started(t, { anonymousUserRole: 'guest' });
  const client = open();
  await client.connect();
  const schema = { name: '', type: 'STRING', schemaData: Buffer.alloc(0) };
  const any = {
    ...producer,
    schema,
    subscription: 's',
    subType: 'Shared',
    consumerId: 1n,
    watcherId: 1n,
    namespace: 'public/default',
    topicsPattern: '.*',
  };
  for (const type of [
    'LOOKUP',
    'PARTITIONED_METADATA',
    'PRODUCER',
    'SUBSCRIBE',
    'GET_SCHEMA',
    'GET_OR_CREATE_SCHEMA',
    'GET_TOPICS_OF_NAMESPACE',
    'WATCH_TOPIC_LIST',
  ]) {
    t.match(await client.ask(type, any), { command: { error: 'AuthorizationError' } }, type);
  }
  const root = { headers: await as('root') };
  await rest(base, 'PUT', '/admin/v2/namespaces/public/open', '{"auth_policies":{"namespace_auth":{"guest":["produce"]}}}', root);
  t.match(await client.ask('PRODUCER', { ...producer, topic: 'public/open/t' }), { type: 'PRODUCER_SUCCESS' });
  await rest(base, 'DELETE', '/admin/v2/namespaces/public/open/permissions/guest', undefined, root);
  t.match(await client.next(), { type: 'CLOSE_PRODUCER' });
});

t.test('a token expires → the connection lives on only with a new one for the same role', async (t) => {
  const { open } = await started(t);
  const token = by('token', await tokenOf('root', { exp: Math.ceil(Date.now() / 1000) + 3 }));
  const renewing = open();
  const changing = open();
  const old = open();
  await Promise.all([renewing, changing, old].map((client) => client.connect({ ...token, featureFlags: { supportsAuthRefresh: client !== old } })));
  for (const [client, role] of [
    [renewing, 'root'],
    [changing, 'other'],
  ]) {
    t.match(await client.next(), { type: 'AUTH_CHALLENGE' });
    client.send('AUTH_RESPONSE', { response: by('token', await tokenOf(role)) });
  }
  await Promise.all([changing.closed, old.closed]);
  t.match(await renewing.ask('PRODUCER', producer), { type: 'PRODUCER_SUCCESS' });
});
