// Level: long, alone

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { Load } from './load.ts';
import { clusterTestOptions, startCluster } from './mixed-cluster.ts';
import { buildRelease, currentRoot, releases, scratchFolder } from './releases.ts';

function daybook(words: string[], env = {}) {
  return promisify(execFile)(process.execPath, [join(currentRoot, 'packages/cli/bin/daybook.js'), ...words], { env, timeout: 60_000 });
}

const latest = releases.at(-1) as string;

t.setTimeout(400_000);
t.test(
  'an open cluster of the latest release gets credentials in an upgrade under load → no publish fails, and strangers are refused',
  clusterTestOptions(latest),
  async (t) => {
    const folder = scratchFolder();
    const [secret, credentials] = ['cluster.secret', 'metadata.credentials'].map((name) => join(folder, name));
    await daybook(['tokens', 'init-cluster', '--folder', folder]);
    const first = readFileSync(secret, 'utf8');
    await daybook(['tokens', 'init-cluster', '--folder', folder]);
    t.equal(readFileSync(secret, 'utf8'), first, 'a second run keeps the files');

    const { metadata, bookies, brokers } = await startCluster(t, await buildRelease(latest));
    const client = new Client({ url: brokers.map(({ url }) => url), timeoutMs: 90_000 });
    t.teardown(() => client.close({ timeoutMs: 1 }));
    const load = new Load(client, { topic: 'orders' });
    await load.progress();
    const settings = ['--set', `clusterSecret=file:${secret}`, '--set', `metadataCredentials=file:${credentials}`];
    for (const member of [...brokers, ...bookies]) await member.restart(currentRoot, ...settings).then(() => load.progress());
    const withCredentials = { DAYBOOK_METADATA: metadata, DAYBOOK_METADATA_CREDENTIALS: `file:${credentials}` };
    const isClosed = () =>
      daybook(['shell', 'listledgers'], { DAYBOOK_METADATA: metadata }).then(
        () => false,
        () => true,
      );
    await until(isClosed);
    await client.admin.put('persistent/public/default/orders/unload');
    await load.progress();
    t.same(await load.finish(), []);

    await t.rejects(daybook(['shell', 'bookieinfo'], { DAYBOOK_METADATA: metadata }), { stderr: /requires the cluster's credentials/ });
    await t.rejects(daybook(['shell', 'bookieinfo'], withCredentials), { stderr: /requires the cluster secret/ });
    t.equal((await fetch(`${bookies[0].url}/api/v1/ledger/list`)).status, 401);
  },
);
