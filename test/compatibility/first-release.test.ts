import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Client } from '@daybook/client';
import t from 'tap';
import { drain } from './load.js';
import { clusterTestOptions, startCluster } from './mixed-cluster.js';
import { buildRelease, currentRoot, runDaybook } from './releases.js';

const release = '0.1.0';
const texts = ['one', 'two', 'three'];

async function outputOf(root: string, words: readonly string[]): Promise<string> {
  const program = runDaybook(root, words);
  await program.ended();
  if (program.exitCode !== 0) throw new Error(program.output);
  return program.output;
}

t.setTimeout(400_000);
t.test(`a cluster with a broker of ${release} → nothing is stored that it would misread`, clusterTestOptions(release), async (t) => {
  const old = await buildRelease(release);
  const { bookies, brokers } = await startCluster(t, old);
  const [upgraded, remaining] = brokers;
  await outputOf(currentRoot, ['produce', 'lines', '-u', remaining.url, '-m', ...texts]);
  const consumed = await outputOf(currentRoot, ['consume', 'lines', '-u', remaining.url, '-s', 's', '-p', 'Earliest', '-n', '3']);
  t.match(consumed, texts.join('\n'), 'the command falls back to text frames');

  // The third bookie stays old, and holds the cluster at level 2.
  for (const member of [bookies[0], bookies[1], upgraded]) await member.restart(currentRoot);
  const client = new Client([upgraded.url, remaining.url]);
  t.teardown(() => client.close({ timeoutMs: 1 }));
  const { admin } = new Client(upgraded.url);
  t.match(await admin.get('persistent/public/default/lines/stats'), { subscriptions: { s: { msgBacklog: 0 } } });
  await admin.put('namespaces/public/mixed', { bundles: { numBundles: 64 } });
  let topic = 'public/mixed/t';
  while ((await admin.call('GET', `/lookup/v2/topic/persistent/${topic}`)).httpUrl !== upgraded.url) topic += 't';
  await admin.put(`persistent/${topic}/subscription/later`);
  const consumer = await client.consumer(topic, 'live');
  const producer = client.producer(topic);
  await producer.sendAll(texts);
  for (const _ of texts) (await consumer.receive()).ack();
  const pending = { message: /has level 1/ };
  await t.rejects(producer.send('delayed', { deliverAfterMs: 60_000 }), pending);
  await t.rejects(admin.put('persistent/public/mixed/parted/partitions', 2), pending);
  await t.rejects(admin.post('namespaces/public/mixed/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }), pending);

  await upgraded.stop();
  t.same(await drain(client, topic, 'later', 3), texts, 'the old broker delivers the messages one by one');
  await producer.send('four');
  t.equal((await consumer.receive()).text, 'four', 'connected clients follow the topic to the old broker');

  await upgraded.restart(currentRoot);
  await remaining.stop();
  await upgraded.untilFeatureLevel(2);
  await t.resolves(producer.send('delayed', { deliverAfterMs: 60_000 }), 'the feature is enabled when the old broker has left');

  const oldClient = new (await import(pathToFileURL(join(old, 'packages/client/dist/index.js')).href)).Client({ url: upgraded.url });
  const oldConsumer = await oldClient.consumer('batched', 's');
  t.teardown(() => oldConsumer.close());
  await client.producer('batched').sendAll(texts);
  for (const text of texts) t.equal((await oldConsumer.receive()).text, text, 'the old client receives a batch');
});
