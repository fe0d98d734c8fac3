import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { configKeys } from '@daybook/runtime';
import { parseProperties } from '@daybook/runtime/text';
import t from 'tap';
import { brokerProcessConfigSchema } from '../../members/broker-config.ts';
import { translateConf } from '../../members/pulsar-conf.ts';
import { runDaybook, temporaryFolder } from '../../testing/run-daybook.ts';

const keys = configKeys(brokerProcessConfigSchema);
function translate(text: string, warn = (_text: string) => {}) {
  return Object.fromEntries(translateConf(parseProperties(text, 'f'), { file: 'f', keys, warn }).map(({ name, value }) => [name, value]));
}

t.test('Pulsar names become settings, and the rest is reported', async (t) => {
  const warnings: string[] = [];
  const text =
    'webServicePort=81\nadvertisedAddress=b1\nbacklogQuotaDefaultLimitGB=2\nnumIOThreads=4\ntlsKeyStoreType=JKS\ntlsEnabled=false\ntokenSecretKey=';
  t.same(
    translate(text, (line) => warnings.push(line)),
    { port: '81', advertisedAddress: 'b1:81', backlogQuotaDefaultLimitBytes: '2147483648' },
  );
  t.match(warnings, [/numIOThreads, tlsKeyStoreType, tlsEnabled$/]);
  for (const line of ['metadataStoreUrl=zk:zk:1,b:2/p', 'zookeeperServers=zk:1,b:2/p', 'metadataServiceUri=zk+hierarchical://zk:1;b:2/p/ledgers']) {
    t.same(translate(line), { metadata: 'zk://zk:1,b:2/p' }, line);
  }
});

t.test('an unsupported protection is refused', async (t) => {
  const provider = 'authenticationProviders=org.apache.pulsar.broker.authentication.AuthenticationProvider';
  t.same(translate(`${provider}Token`), {});
  const lines = [
    `${provider}Sasl`,
    'authenticationEnable=true',
    'tlsEnabled=true',
    'tlsProtocols=TLSv1.3',
    'zkEnableSecurity=true',
    'encryptionRequireOnProducer=true',
    'brokerInterceptors=own',
    'webServicePort=\nwebServicePortTls=8443',
  ];
  for (const line of lines) t.throws(() => translate(`\n${line}`), { code: 'CONFIG_INVALID', message: `${line.split('=')[0]} (file f, line 2)` });
});

t.test('daybook config check', async (t) => {
  const file = join(temporaryFolder(t), 'settings');
  const check = (content: string | Buffer) => {
    writeFileSync(file, content);
    return runDaybook(['config', 'check', file, '--json']);
  };
  const { output } = await check(Buffer.from(`\ufeff{"port": "81", "adminToken": "${'x'.repeat(30)}",}`, 'utf16le'));
  t.strictSame(JSON.parse(output), { role: 'standalone', settings: { port: 81, adminToken: '***' } });
  t.match(JSON.parse((await check('zkServers=z:1\nbookiePort=82')).output), { role: 'bookie', settings: { port: 82 } });
  t.match(await check('{\n"port": "many"}'), { code: 2, errors: /settings, line 2\): must be/ });
  t.match(await check('authenticationEnabled=true'), { code: 2, errors: /tokenSecretKey/ });
});
