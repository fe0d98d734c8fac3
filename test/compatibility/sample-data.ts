import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deflateSync } from 'node:zlib';
import { Client, type Consumer, type ConsumerMessage } from '@daybook/client';
import { joinBatch } from '@daybook/proto';
import { pause, until } from '../cluster/processes.ts';
import type { Deployment } from './deployment.ts';
import { daybookOf, isAtLeast, scratchFolder } from './releases.ts';
import { sendWithKey, writeApp } from './sample-app.ts';
import { withExtendedJob, writeJobs } from './sample-jobs.ts';

export const longName: string = 'n'.repeat(1_100);
export const scalableTopic: string = 'topic://shop/eu/events';
export const scalablePath: string = 'scalable/shop/eu/events';
export const endedScalableTopic: string = 'topic://shop/eu/ended-events';
export const endedScalablePath: string = 'scalable/shop/eu/ended-events';
/** Keeps a fixture from ageing. */
const unlimitedRetention = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };

async function take(consumer: Consumer, count: number): Promise<ConsumerMessage[]> {
  const messages: ConsumerMessage[] = [];
  while (messages.length < count) {
    const message = await consumer.receive();
    if (message === undefined) throw new Error(`only ${messages.length} of ${count} messages arrived`);
    messages.push(message);
  }
  return messages;
}

/** Publishes six messages and acknowledges two, which leaves a gap in the cursor. */
export async function fill(client: Client, topic: string, subscription: string = 'billing'): Promise<void> {
  const consumer = await client.consumer(topic, subscription);
  const producer = client.producer(topic);
  await producer.sendAll(['first', 'second', 'third', ''], { key: 'a' });
  await producer.send(Uint8Array.of(0, 255, 128), { key: 'ü', properties: { unit: '€' }, eventTime: new Date(1e12) });
  await producer.send('last', { key: 'b' });
  for (const message of await take(consumer, 6)) if (['first', 'third'].includes(message.text)) message.ack();
  await Promise.all([consumer.close(), producer.close()]);
}

/** Only the first release accepted these names. */
async function writeUnusualNames(client: Client): Promise<void> {
  await client.admin.put(`tenants/${longName}`, { allowedClusters: ['standalone'] });
  await client.admin.put(`namespaces/shop/${longName}`);
  await fill(client, `shop/${longName}/orders`);
  await fill(client, `shop/eu/${longName}`, longName);
}

export async function writeLevelTwoFormats(client: Client): Promise<void> {
  const { admin } = client;
  await admin.post('namespaces/shop/eu/retention', unlimitedRetention);
  await admin.post('namespaces/shop/eu/deduplication', true);
  await admin.post('namespaces/shop/eu/permissions/clerk', ['consume']);
  await admin.put('persistent/shop/eu/parted/partitions', 2);
  for (const topic of ['parted', 'prices', 'ended', 'orders-billing-DLQ']) await fill(client, `shop/eu/${topic}`);
  await client.producer('shop/eu/ended').send('delayed', { deliverAt: new Date('2200-01-01') });
  await admin.post('persistent/shop/eu/ended/terminate');
  await admin.post('persistent/shop/eu/prices/maxProducers', 7);
  await admin.put('persistent/shop/eu/prices/compaction');
  await until('compaction', 30_000, async () => /SUCCESS/.test(JSON.stringify(await admin.get('persistent/shop/eu/prices/compaction'))));
  const schema = JSON.stringify({ type: 'record', name: 'Price', fields: [{ name: 'cents', type: 'long' }] });
  await admin.post('schemas/shop/eu/prices/schema', { type: 'JSON', schema, properties: {} });
}

/** Transactions with each outcome, and a dead letter that the broker has moved. */
async function writeLevelThreeFormats(client: Client): Promise<void> {
  await fill(client, 'shop/eu/payments');
  const producer = client.producer('shop/eu/payments');
  await client.transaction((transaction) => transaction.send(producer, 'committed'));
  const abort = new Error('abort');
  await client
    .transaction((transaction) => transaction.send(producer, 'aborted').then(() => Promise.reject(abort)))
    .catch((error: unknown) => error === abort || Promise.reject(error));
  await producer.send('after both');
  const consumer = await client.consumer('shop/eu/jobs', 'worker', { type: 'Shared', retryDelayMs: 0, deadLetters: { maxRetries: 1 } });
  void consumer.run((message) => message.nack());
  await client.producer('shop/eu/jobs').send('fails');
  const letters = client.reader('shop/eu/jobs-worker-DLQ', { startAfter: 'earliest' });
  if ((await letters.receive()) === undefined) throw new Error('no dead letter');
  await Promise.all([consumer.close(), letters.close()]);
}

/** A split scalable topic, a replicator with a backlog, tenant quotas and a partitioned topic's policy. Every entry has a stamp. */
export async function writeLevelFourFormats(client: Client): Promise<void> {
  const { admin } = client;
  await admin.put('tenants/shop/quotas', { maxTopics: 1000, maxStoredBytes: 1e9 });
  await admin.post('persistent/shop/eu/parted/maxProducers', 8);
  await admin.put('clusters/far', {});
  await admin.post('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone', 'far'] });
  await admin.put('namespaces/shop/world', { replication_clusters: ['standalone', 'far'] });
  await admin.post('namespaces/shop/world/retention', unlimitedRetention);
  await admin.put('persistent/shop/world/replicated/subscription/billing?replicated=true');
  await fill(client, 'shop/world/replicated');
  await admin.put(`${scalablePath}?numInitialSegments=1`);
  await admin.post(`${scalablePath}/autoScalePolicy`, { enabled: false });
  await fill(client, scalableTopic);
  await admin.post(`${scalablePath}/split/0`);
  await client.producer(scalableTopic).send('in a child', { key: 'a' });
}

/** An issuer, grants in shards, the policies for user tokens, a filter and a terminated scalable topic. Every record has an incarnation. */
export async function writeLevelFiveFormats(client: Client): Promise<void> {
  const { admin } = client;
  const publicKey = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
  await admin.put('tenants/shop/issuers/web', { publicKey });
  await admin.put('namespaces/shop/users');
  await admin.post('namespaces/shop/users/retention', unlimitedRetention);
  await admin.post('namespaces/shop/users/stampSender', true);
  await admin.post('namespaces/shop/users/subscriptionAuthMode', 'Private');
  for (const topic of ['inbox', 'crowded']) await fill(client, `shop/users/${topic}`);
  await admin.post('persistent/shop/users/inbox/permissions/alice', ['consume']);
  // A namespace moves its topic grants to shards when they exceed 128 KiB.
  for (let index = 0; index < 140; index++) await admin.post(`persistent/shop/users/crowded/permissions/${'r'.repeat(1_000)}${index}`, ['produce']);
  await admin.post('persistent/shop/users/inbox/permissions/bob', ['produce']);
  await (await client.consumer('shop/eu/parcels', 'a-only', { filter: "key = 'a'" })).close();
  await fill(client, 'shop/eu/parcels');
  await admin.put(`${endedScalablePath}?numInitialSegments=2`);
  await fill(client, endedScalableTopic);
  await admin.post('persistent/shop/eu/ended-events/terminate');
}

function batchesAndChunks(): string {
  const plain = joinBatch(['x', 'y', 'z'].map((text) => ({ payload: Buffer.from(text), metadata: { properties: [], partitionKey: text } })));
  const batch = { compression: 'ZLIB', uncompressedSize: plain.length, batchSize: 3, base64: deflateSync(plain).toString('base64') };
  const chunks = [0, 1].map((chunkId) => ({ uuid: 'u', chunkId, chunks: 2, totalChunkSize: 8, uncompressedSize: 8, key: 'large', text: 'half' }));
  return [batch, ...chunks, batch].map((line) => `${JSON.stringify(line)}\n`).join('');
}

/** Appends a compressed batch, a message in two chunks and another compressed batch. */
export async function importBatchesAndChunks(root: string, url: string, topic: string): Promise<void> {
  const lines = join(scratchFolder(), 'lines.jsonl');
  writeFileSync(lines, batchesAndChunks());
  await daybookOf(root, 'import', topic, lines, '--append', '--url', url);
}

/** A topic whose first ledgers exist only in the offload folder. */
async function writeOffloadedLedgers(client: Client, root: string, url: string): Promise<void> {
  await fill(client, 'shop/eu/archive');
  await importBatchesAndChunks(root, url, 'shop/eu/archive');
  await daybookOf(root, 'admin', 'topics', 'offload', 'shop/eu/archive', '--url', url);
  await until('the bookie copies are deleted', 90_000, async () => {
    const { ledgers } = (await client.admin.get('persistent/shop/eu/archive/internalStats')) as { ledgers: Record<string, unknown>[] };
    return ledgers.some((ledger) => ledger.offloaded) && ledgers.every((ledger) => !ledger.offloaded || ledger.bookkeeperDeleted);
  });
  await client.producer('shop/eu/archive').send('on the bookies');
}

/** Runs a release twice: a graceful shutdown leaves entry logs and a checkpoint, and a crash leaves a journal to replay. */
export async function writeSampleData(release: string, root: string, deployment: Deployment): Promise<void> {
  const url = await deployment.start(root);
  let client = new Client(url);
  await client.admin.put('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone'] });
  await client.admin.put('namespaces/shop/eu');
  await client.admin.put('persistent/shop/eu/orders', { team: 'sales' });
  await fill(client, 'shop/eu/orders');
  await (release === '0.1.0' ? writeUnusualNames(client) : writeLevelTwoFormats(client));
  if (isAtLeast(release, '0.3.0')) {
    await writeLevelThreeFormats(client);
    await importBatchesAndChunks(root, url, 'shop/eu/orders');
    await writeOffloadedLedgers(client, root, url);
  }
  if (isAtLeast(release, '0.4.0')) await writeLevelFourFormats(client);
  if (isAtLeast(release, '0.5.0')) await writeLevelFiveFormats(client);
  if (isAtLeast(release, '0.6.0')) await writeApp(client);
  if (isAtLeast(release, '0.7.0')) await writeJobs(client, url);
  await client.close();
  await deployment.stop();
  const secondUrl = await deployment.start(root);
  client = new Client(secondUrl);
  await fill(client, 'shop/eu/ünï cödé');
  await client.producer('shop/eu/orders').send('only in the journal');
  if (isAtLeast(release, '0.6.0')) await sendWithKey(client, 'only in the journal');
  await client.close();
  // Acknowledgements are durable within a second.
  await pause(1_000);
  if (isAtLeast(release, '0.7.0')) await withExtendedJob(secondUrl, () => deployment.kill());
  else await deployment.kill();
}
