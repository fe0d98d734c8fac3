import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Client } from '@daybook/client';
import t from 'tap';
import { drain, Load } from './load.js';
import { clusterTestOptions, startCluster } from './mixed-cluster.js';
import { buildRelease, currentRoot, releases } from './releases.js';

const release = releases.at(-1);
const topics = 'persistent/public/default';

t.setTimeout(400_000);
t.test('rolling upgrade from the latest release under load, with a rollback → nothing is lost', clusterTestOptions(release), async (t) => {
  const old = await buildRelease(release);
  const { bookies, brokers } = await startCluster(t, old);
  const [first, second] = brokers;
  const options = { url: brokers.map(({ url }) => url), timeoutMs: 90_000 };
  const client = new Client(options);
  const oldClient = new (await import(pathToFileURL(join(old, 'packages/client/dist/index.js')).href)).Client(options);
  t.teardown(() => Promise.all([client, oldClient].map((each) => each.close({ timeoutMs: 1 }))));
  await client.admin.post('namespaces/public/default/deduplication', true);
  const loads = {};
  for (const [topic, user] of Object.entries({ old: oldClient, current: client })) {
    await client.admin.put(`${topics}/${topic}/partitions`, 4);
    await client.admin.put(`${topics}/${topic}/subscription/audit`);
    loads[topic] = new Load(user, { topic, hasDelays: true });
  }
  const step = async (name, change) => {
    await change;
    await Promise.all(Object.values(loads).map((load) => load.progress()));
    t.pass(name);
  };

  await step('the release serves both clients');
  for (const bookie of bookies) await step('a bookie is upgraded', bookie.restart(currentRoot));
  await step('the first broker is upgraded', first.restart(currentRoot));
  await step('the second broker is upgraded', second.restart(currentRoot));
  await step('a broker is rolled back', first.restart(old));
  await step('the old broker takes over all topics', second.stop());
  for (const [topic, load] of Object.entries(loads)) {
    t.same(await load.finish(), [], `${topic}: ${load.sentCount} messages`);
    t.equal(new Set(await drain(client, topic, 'audit', load.sentCount)).size, load.sentCount, 'each is stored once');
  }
});
