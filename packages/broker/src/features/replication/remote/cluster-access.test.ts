// Level: integration

import t from 'tap';
import { Authority } from '../../../front-ends/shared/testing/authority.ts';
import { checkClusterRecord, clusterAccess } from './cluster-access.ts';

const plugin = (name: string, authenticationParameters: string) => ({
  authenticationPlugin: `org.apache.pulsar.client.impl.auth.Authentication${name}`,
  authenticationParameters,
});

t.test('addresses: several hosts, default ports, and TLS by flag or as the only choice', async (t) => {
  const both = { brokerServiceUrl: 'pulsar://one,two:7000/', brokerServiceUrlTls: 'pulsar+ssl://[::1]', serviceUrlTls: 'https://web' };
  t.match(await clusterAccess('b', both), { brokerUrls: ['pulsar://one:6650', 'pulsar://two:7000'], restUrls: ['https://web:443'] });
  t.same((await clusterAccess('b', { ...both, brokerClientTlsEnabled: true })).brokerUrls, ['pulsar+ssl://[::1]:6651']);
});

t.test('the forms of a token', async (t) => {
  for (const form of ['token:abc', 'abc', '{"token":"abc"}']) t.equal((await clusterAccess('b', plugin('Token', form))).token, 'abc');
});

t.test('what cannot be honoured is refused, and no refusal quotes a secret', async (t) => {
  for (const [record, reason] of [
    [plugin('OAuth2', 'secret'), /authenticationPlugin must be/],
    [plugin('Token', '{"token": secret'), /token:TOKEN or file:PATH/],
    [plugin('Tls', 'secret'), /needs tlsCertFile/],
    [{ authenticationParameters: 'secret' }, /needs authenticationPlugin/],
    [{ brokerServiceUrl: 'pulsar://user:secret@host' }, /HOST:PORT/],
    [{ brokerServiceUrl: 'pulsar://host', brokerClientTlsEnabled: true }, /needs brokerServiceUrlTls/],
    [{ proxyServiceUrl: 'pulsar+ssl://proxy' }, /SNI/],
    [{ brokerClientTlsEnabledWithKeyStore: true }, /key stores/],
    [{ tlsAllowInsecureConnection: 'false' }, /true or false/],
  ]) {
    t.throws(() => checkClusterRecord('b', record), { message: reason });
    t.throws(() => checkClusterRecord('b', record), { message: /^(?!.*secret)/ });
  }
});

t.test('files that are missing or hold something else', async (t) => {
  const authority = new Authority(t);
  authority.sign('one');
  await t.rejects(clusterAccess('b', plugin('Token', `file:${authority.file('none')}`)), { message: /token file cannot be read \(ENOENT\)/ });
  await t.rejects(clusterAccess('b', plugin('Token', `file:${authority.file('')}`)), { message: /not a regular file/ });
  await t.rejects(clusterAccess('b', plugin('Token', `file:${authority.file('one.key')}`)), { message: /does not hold one token$/ });
  const pair = (key: string) => plugin('Tls', `tlsCertFile:${authority.file('one.pem')},tlsKeyFile:${authority.file(key)}`);
  await t.rejects(clusterAccess('b', pair('ca.key')), { message: /not a matching pair/ });
  t.match((await clusterAccess('b', pair('one.key'))).tls, { cert: /CERTIFICATE/, rejectUnauthorized: true });
});
