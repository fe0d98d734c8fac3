import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { brokerConfigSchema } from '@daybook/broker';
import { Authority, frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import t from 'tap';
import { tlsOptions } from './broker-tls.ts';

t.test('tlsTrustCertsFilePath and tlsRequireTrustedClientCertOnConnect → decide whose certificate counts, and who may connect', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  const own = { tlsCertificateFilePath: authority.file('broker.pem'), tlsKeyFilePath: authority.file('broker.key') };
  const trusting = { tlsTrustCertsFilePath: authority.file('ca.pem') };
  const headers = { authorization: `Bearer ${await tokenOf('root')}` };
  const clients = [authority.sign('root'), new Authority(t).sign('root'), { headers }];
  const rows = [
    [{}, [401, 401, 200]],
    [trusting, [200, 401, 200]],
    [{ ...trusting, tlsRequireTrustedClientCertOnConnect: true }, [200, 'no connection', 'no connection']],
  ] as const;
  for (const [settings, expected] of rows) {
    const tls = await tlsOptions(brokerConfigSchema.parse({ ...own, ...settings }), '127.0.0.1', 0);
    const { frontEnd } = await frontEndUnderTest(t, { config: withTokens, tls });
    const request = {
      host: '127.0.0.1',
      port: frontEnd.tlsPort,
      path: '/admin/v2/tenants',
      agent: false,
      ca: readFileSync(authority.file('ca.pem')),
    };
    const outcomeOf = (client: object) =>
      new Promise((resolve) =>
        get({ ...request, ...client }, (response) => resolve(response.resume().statusCode)).on('error', () => resolve('no connection')),
      );
    t.strictSame(await Promise.all(clients.map(outcomeOf)), expected, Object.keys(settings).join() || 'neither');
  }
});
