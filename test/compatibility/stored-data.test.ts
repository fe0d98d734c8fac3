import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client, topicPath } from '@daybook/client';
import { ZooKeeperServer } from '@daybook/metadata/testing';
import { withoutZooKeeper } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { type Contents, checkContents } from './contents.ts';
import { clusterIn, type Deployment, standaloneIn } from './deployment.ts';
import { loadMetadata } from './metadata-dump.ts';
import { currentRoot, fixtures, isAtLeast, releases, unpack } from './releases.ts';
import { checkKeys } from './sample-app.ts';
import { longName } from './sample-data.ts';
import { checkEndedExtension, checkExtension, checkJobs, checkStoredKeys, type JobContents } from './sample-jobs.ts';
import { shiftClockOfChildren } from './shifted-clock.ts';

async function checkNewNames(t: Test, client: Client): Promise<void> {
  for (const path of ['namespaces/shop/', 'persistent/shop/eu/', 'persistent/shop/eu/orders/subscription/']) {
    await t.rejects(client.admin.put(`${path}new${longName}`), { status: 412, message: /1024 bytes/ }, `a new long name in ${path}`);
  }
  await t.rejects(client.producer(`new${longName}`).ready(), { status: 400, message: /1024 bytes/ });
  await t.rejects(client.consumer('shop/eu/orders', `new${longName}`).ready(), { status: 400, message: /1024 bytes/ });
  await t.rejects(client.admin.put(`persistent/shop/eu/${'!'.repeat(6_000)}`), { status: 412, message: /bytes/ });
}

async function checkTerminated(t: Test, url: string, topic: string): Promise<void> {
  // The refusal has the status 503, which a client retries until this timeout.
  const client = new Client({ url, connectTimeoutMs: 1 });
  await t.rejects(client.producer(topic).send('too late'), /terminated/i, topic);
  await client.close({ timeoutMs: 1 });
}

async function checkUsable(t: Test, client: Client, topic: string): Promise<void> {
  const text = 'after the upgrade';
  const consumer = await client.consumer(topic, 'upgraded', { type: 'Shared', start: 'latest' });
  await client.producer(topic).send(text);
  const message = await consumer.receive();
  t.equal(message?.text, text, topic.slice(0, 80));
  message?.ack();
  await consumer.close();
  if (topic.includes(longName)) await t.resolves(client.admin.delete(`${topicPath(topic)}?force=true`));
}

function contentsOf(name: string): Contents {
  return JSON.parse(readFileSync(join(fixtures, `${name}.json`), 'utf8')) as Contents;
}

async function checkFixture(t: Test, name: string, deployment: Deployment): Promise<void> {
  const contents = contentsOf(name);
  // An extension lasts a day at most, so the result must not depend on the fixture's age.
  if (contents.work !== undefined) shiftClockOfChildren(t, Date.parse(contents.work.extended.publishTime) + 60_000);
  t.teardown(() => deployment.kill());
  const url = await deployment.start(currentRoot);
  const client = new Client(url);
  t.teardown(() => client.close({ timeoutMs: 1 }));
  await checkContents(t, client, contents);
  if (contents.app !== undefined) await checkKeys(t, client);
  if (contents.work !== undefined) {
    await checkExtension(t, client, contents.work);
    await checkStoredKeys(t, client);
    await checkJobs(t, client, url, contents.work);
  }
  await checkNewNames(t, client);
  // A segment takes messages only through its topic.
  const topics = new Set(contents.sources.map(({ topic }) => topic).filter((topic) => !topic.includes('events-partition-')));
  await Promise.all([...topics].map((topic) => (topic.includes('/ended') ? checkTerminated(t, url, topic) : checkUsable(t, client, topic))));
}

t.setTimeout(400_000);
for (const release of releases) {
  t.test(`a data folder of ${release} → returns what that release returned, and stays usable`, { timeout: 120_000 }, (t) =>
    checkFixture(t, release, standaloneIn(unpack(release), release)),
  );
}

for (const release of releases.filter((each) => isAtLeast(each, '0.7.0'))) {
  t.test(`a data folder of ${release}, a year later → only the extension has ended`, { timeout: 120_000 }, async (t) => {
    const work = contentsOf(release).work as JobContents;
    shiftClockOfChildren(t, Date.parse(work.extended.publishTime) + 365 * 24 * 60 * 60_000);
    const deployment = standaloneIn(unpack(release), release);
    t.teardown(() => deployment.kill());
    const url = await deployment.start(currentRoot);
    const client = new Client(url);
    t.teardown(() => client.close({ timeoutMs: 1 }));
    await checkStoredKeys(t, client);
    await checkJobs(t, client, url, work);
    await checkEndedExtension(t, client);
  });
}

t.test('stopped clusters', { timeout: 400_000, skip: withoutZooKeeper }, async (t) => {
  const zooKeeper = await ZooKeeperServer.start();
  t.teardown(() => zooKeeper.stop());
  for (const release of releases) {
    await t.test(`a cluster of ${release} → returns what that release returned, and stays usable`, { timeout: 120_000 }, async (t) => {
      const name = `cluster-${release}`;
      const folder = unpack(name);
      const metadata = `zk://${zooKeeper.address}/${name}`;
      await loadMetadata(metadata, folder);
      await checkFixture(t, name, await clusterIn(folder, release, metadata));
    });
  }
});
