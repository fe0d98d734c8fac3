import t from 'tap';
import { temporaryFolder } from '../testing/run-daybook.ts';
import { provideKeys } from './cluster-keys.ts';

const internal = ['clusterSecret', 'metadataCredentials', 'metricsToken'];

t.test('the keys of a local cluster → generated where they are needed and not given', async (t) => {
  for (const [host, settings, environment, expected] of [
    ['127.0.0.1', {}, {}, []],
    ['0.0.0.0', { allowAnonymous: 'true' }, {}, []],
    ['0.0.0.0', {}, {}, ['authenticationEnabled', 'superUserRoles', 'tokenSecretKey', ...internal]],
    ['127.0.0.1', { authenticationEnabled: 'true', tokenPublicKey: 'file:key.pem' }, { DAYBOOK_CLUSTER_SECRET: 'own' }, internal.slice(1)],
  ])
    t.same(Object.keys((await provideKeys(temporaryFolder(t), { host, settings, environment })).settings), expected);
});

t.test('a folder with credentials → keeps them without authentication', async (t) => {
  const folder = temporaryFolder(t);
  const first = await provideKeys(folder, { host: '0.0.0.0', settings: {}, environment: {} });
  t.match(await provideKeys(folder, { host: '127.0.0.1', settings: {}, environment: {} }), { metadataCredentials: first.metadataCredentials });
});
