import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { RealClock } from '@daybook/runtime/real';
import t from 'tap';
import { brokerConfigSchema } from './common/config/config.ts';
import { openTier } from './open-tier.ts';

for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'secret',
  AWS_REGION: 'us-west-2',
});

t.test('s3ManagedLedgerOffloadRegion → requests are signed for that region, and otherwise for that of the environment', async (t) => {
  const server = createServer((request, response) => response.end(/\/([\w-]+)\/s3\/aws4_request/.exec(request.headers.authorization ?? '')?.[1]));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  const bucket = {
    managedLedgerOffloadDriver: 'S3',
    s3ManagedLedgerOffloadBucket: 'b',
    s3ManagedLedgerOffloadServiceEndpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  };
  const signedRegion = async (settings: object): Promise<string> => {
    const { store } = await openTier({ config: brokerConfigSchema.parse({ ...bucket, ...settings }), clock: new RealClock() });
    t.teardown(() => store.close());
    return String(await store.get('key'));
  };
  t.equal(await signedRegion({}), 'us-west-2');
  t.equal(await signedRegion({ s3ManagedLedgerOffloadRegion: 'eu-north-1' }), 'eu-north-1');
});
