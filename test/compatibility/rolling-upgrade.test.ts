import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Client } from '@daybook/client';
import { ownFeatureLevel } from '@daybook/metadata';
import t from 'tap';
import { until } from '../chaos/processes.js';
import { drain, Load } from './load.js';
import { clusterTestOptions, startCluster } from './mixed-cluster.js';
import { buildRelease, currentRoot } from './releases.js';
import { metricsAt } from './surface.js';

const release = '0.2.0';
const topics = 'persistent/public/default';
const letters = ['a', 'b', 'c'];

/** Publishes the letters to a consumer that rejects them all. */
async function makeDeadLetters(client: Client, topic: string) {
  const consumer = await client.consumer(topic, 's', { type: 'Shared', retryDelayMs: 0, deadLetters: { maxRetries: 1 } });
  void consumer.run((message) => message.nack());
  await client.producer(topic).sendAll(letters);
  return { consumer };
}

async function metricNames(url: string): Promise<string[]> {
  return (await metricsAt(url)).map(([name]) => name);
}

t.setTimeout(400_000);
t.test(`rolling upgrade from ${release} under load, a rollback and a second upgrade → nothing is lost`, clusterTestOptions(release), async (t) => {
  const old = await buildRelease(release);
  const { bookies, brokers } = await startCluster(t, old);
  const [first, second] = brokers;
  const options = { url: brokers.map(({ url }) => url), timeoutMs: 90_000 };
  const client = new Client(options);
  const oldClient = new (await import(pathToFileURL(join(old, 'packages/client/dist/index.js')).href)).Client(options);
  t.teardown(() => Promise.all([client, oldClient].map((each) => each.close({ timeoutMs: 1 }))));
  const { admin } = client;
  await admin.post('namespaces/public/default/deduplication', true);
  await admin.put(`${topics}/parted/partitions`, 4);
  for (const topic of ['parted', 'plain']) await admin.put(`${topics}/${topic}/subscription/audit`);
  const loads = { parted: new Load(oldClient, { topic: 'parted', hasDelays: true }), plain: new Load(client, { topic: 'plain', hasDelays: true }) };
  const step = (name: string, change: Promise<void>) =>
    change.then(() => Promise.all(Object.values(loads).map((load) => load.progress()))).then(() => t.pass(name));

  await step('the release serves both clients', Promise.resolve());
  const bookieMetrics = await metricNames(bookies[0].url);
  for (const bookie of bookies) await step('a bookie is upgraded', bookie.restart(currentRoot));
  const upgradedMetrics = await metricNames(bookies[0].url);
  t.same(
    bookieMetrics.filter((name) => !upgradedMetrics.includes(name)),
    [],
    'bookies and autorecovery keep their metrics',
  );
  await step('the first broker is upgraded', first.restart(currentRoot));
  await first.untilFeatureLevel(2);
  await t.rejects(new Client(first.url).admin.post(`${topics}/plain/redrive`), { status: 412, message: /has level 2/ });

  // A new namespace spreads over both brokers, so that dead letters travel between the releases.
  await admin.put('namespaces/public/mixed', { bundles: { numBundles: 64 } });
  const mixed = Array.from({ length: 8 }, (_, index) => `public/mixed/t${index}`);
  await Promise.all(mixed.map((topic) => admin.put(`persistent/${topic}-s-DLQ/subscription/audit`).then(() => makeDeadLetters(client, topic))));
  await step('the load continues in the mixed cluster', Promise.resolve());
  await step('the second broker is upgraded', second.restart(currentRoot));
  await first.untilFeatureLevel(ownFeatureLevel);
  for (const topic of mixed) t.same((await drain(client, `${topic}-s-DLQ`, 'audit', 3)).sort(), letters, `dead letters of ${topic}`);

  const { consumer } = await makeDeadLetters(client, 'jobs');
  await until('the letters have moved', 30_000, async () => (await admin.get(`${topics}/jobs/stats`)).subscriptions.s.msgBacklog === 0);
  await consumer.close();
  await step('partitions are added', admin.post(`${topics}/parted/partitions`, 5));
  await step('a broker is rolled back', first.restart(old));
  await step('the old broker takes over all topics after a crash', second.kill());
  await admin.post(`${topics}/jobs-s-DLQ/trim`);
  t.same(await admin.get(`${topics}/jobs-s-DLQ/subscriptions`), ['__dead_letters'], 'the old broker keeps the dead letters');
  await step('a bookie is rolled back', bookies[0].restart(old));

  await bookies[0].restart(currentRoot);
  await second.restart(currentRoot);
  await step('the cluster is upgraded again', first.stop());
  await second.untilFeatureLevel(ownFeatureLevel);
  await admin.post(`${topics}/jobs-s-DLQ/redrive`);
  t.same((await drain(client, 'jobs', 's', 3)).sort(), letters, 'the dead letters are redriven');
  for (const [topic, load] of Object.entries(loads)) {
    t.same(await load.finish(), [], `${topic}: ${load.sentCount} messages`);
    t.equal(new Set(await drain(client, topic, 'audit', load.sentCount)).size, load.sentCount, 'each is stored once');
  }
});
