import t from 'tap';
import { changedRecord } from './clusters.ts';

t.test('options of a cluster → the fields of its record; other fields stay, and an empty value removes one', async (t) => {
  const apply = (before: Record<string, unknown>, options: object) => JSON.parse(JSON.stringify(changedRecord(before, options as never)));
  const plain = apply({}, { serviceUrl: 'http://b:1', brokerUrl: 'pulsar://b:2', remoteToken: 'abc', replicatorRoles: 'x,y' });
  t.match(plain, { serviceUrl: 'http://b:1', brokerClientTlsEnabled: false, authenticationParameters: 'token:abc', replicatorRoles: ['x', 'y'] });
  t.equal(apply(plain, { remoteToken: 'file:/t' }).authenticationParameters, 'file:/t');
  t.same(apply(plain, { serviceUrl: 'https://b:3', brokerUrl: 'pulsar+ssl://b:4', remoteToken: '', remoteCa: '/ca', replicatorRoles: '' }), {
    serviceUrlTls: 'https://b:3',
    brokerServiceUrlTls: 'pulsar+ssl://b:4',
    brokerClientTlsEnabled: true,
    brokerClientTrustCertsFilePath: '/ca',
    replicatorRoles: [],
  });
});
