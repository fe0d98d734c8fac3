import { Client, type Consumer, type ConsumerMessage, topicPath } from '@daybook/client';
import { pause, until } from '../chaos/processes.js';
import { releases, startStandalone } from './releases.js';

export const longName: string = 'n'.repeat(1_100);
const scalableTopic = 'topic://shop/eu/events';
const scalablePath = 'scalable/shop/eu/events';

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
  await admin.post('namespaces/shop/eu/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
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
async function writeLevelFourFormats(client: Client): Promise<void> {
  const { admin } = client;
  await admin.put('tenants/shop/quotas', { maxTopics: 1000, maxStoredBytes: 1e9 });
  await admin.post('persistent/shop/eu/parted/maxProducers', 8);
  await admin.put('clusters/far', {});
  await admin.post('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone', 'far'] });
  await admin.put('namespaces/shop/world', { replication_clusters: ['standalone', 'far'] });
  await admin.put('persistent/shop/world/replicated/subscription/billing?replicated=true');
  await fill(client, 'shop/world/replicated');
  await admin.put(`${scalablePath}?numInitialSegments=1`);
  await admin.post(`${scalablePath}/autoScalePolicy`, { enabled: false });
  await fill(client, scalableTopic);
  await admin.post(`${scalablePath}/split/0`);
  await client.producer(scalableTopic).send('in a child', { key: 'a' });
}

/** Runs a release twice: a graceful shutdown leaves entry logs and a checkpoint, and a crash leaves a journal to replay. */
export async function writeSampleData(release: string, root: string, data: string): Promise<void> {
  const first = await startStandalone(root, data);
  let client = new Client(first.url);
  await client.admin.put('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone'] });
  await client.admin.put('namespaces/shop/eu');
  await client.admin.put('persistent/shop/eu/orders', { team: 'sales' });
  await fill(client, 'shop/eu/orders');
  await (release === '0.1.0' ? writeUnusualNames(client) : writeLevelTwoFormats(client));
  if (releases.indexOf(release) >= 2) await writeLevelThreeFormats(client);
  if (releases.indexOf(release) >= 3) await writeLevelFourFormats(client);
  await client.close();
  await first.program.stop();
  const second = await startStandalone(root, data);
  client = new Client(second.url);
  await fill(client, 'shop/eu/ünï cödé');
  await client.producer('shop/eu/orders').send('only in the journal');
  await client.close();
  // Acknowledgements are durable within a second.
  await pause(1_000);
  await second.program.kill9();
}

/** What a release returned from its own data: REST responses by path, and the messages of each source. */
export interface Contents {
  readonly responses: Record<string, unknown>;
  readonly sources: Source[];
  readonly replicationBacklog?: unknown;
}

/** Without a subscription, the source is a reader of the compacted topic. */
export interface Source {
  readonly topic: string;
  readonly subscription: string | undefined;
  readonly messages: string[];
}

/** Reads until the source is quiet, but waits patiently for as many messages as it is known to have. */
export async function readSource(client: Client, { topic, subscription, messages: known }: Source, quietMs: number): Promise<string[]> {
  const receiver = await (subscription === undefined
    ? client.reader(topic, { startAfter: 'earliest', isCompacted: true })
    : client.consumer(topic, subscription, { type: 'Shared' }));
  const messages: string[] = [];
  for (;;) {
    const message = await receiver.receive(messages.length < known.length ? {} : { timeoutMs: quietMs });
    if (message === undefined) break;
    const { id, payload, key, properties, publishTime, eventTime } = message;
    messages.push([id, Buffer.from(payload).toString('hex'), key, Object.entries(properties), +publishTime, eventTime?.getTime()].join('|'));
  }
  await receiver.close();
  return messages;
}

/** The entries that the replicator of the sample data has yet to send. Undefined for a release without replication. */
export async function replicationBacklog(client: Client, responses: Contents['responses']): Promise<unknown> {
  if (!('namespaces/shop/world/replication' in responses)) return undefined;
  const { replication } = (await client.admin.get('persistent/shop/world/replicated/stats')) as {
    replication: Record<string, { replicationBacklog: number }>;
  };
  return replication.far?.replicationBacklog;
}

export async function readContents(client: Client): Promise<Contents> {
  const responses: Record<string, unknown> = {};
  const sources: Source[] = [];
  const get = async (path: string): Promise<string[]> => {
    responses[path] = await client.admin.get(path);
    return responses[path] as string[];
  };
  for (const tenant of await get('tenants')) await get(`tenants/${tenant}`);
  for (const namespace of await get('namespaces/shop')) {
    for (const policy of ['retention', 'deduplication', 'permissions']) await get(`namespaces/${namespace}/${policy}`);
    await get(`persistent/${namespace}/partitioned`);
    for (const topic of await get(`persistent/${namespace}`)) {
      if (topic.endsWith('/orders')) await get(`${topicPath(topic)}/properties`);
      if (topic.endsWith('/prices')) await Promise.all([get('schemas/shop/eu/prices/schema'), get(`${topicPath(topic)}/maxProducers`)]);
      for (const subscription of [undefined, ...(await get(`${topicPath(topic)}/subscriptions`))])
        sources.push({ topic, subscription, messages: [] });
    }
  }
  // Only level 4 has this namespace.
  if ((responses['namespaces/shop'] as string[]).includes('shop/world')) {
    for (const path of ['tenants/shop/quotas', 'persistent/shop/eu/parted/maxProducers', 'namespaces/shop/world/replication', scalablePath])
      await get(path);
    await get('persistent/shop/world/replicated/subscription/billing/replicatedSubscriptionStatus');
    sources.push({ topic: scalableTopic, subscription: 'billing', messages: [] });
  }
  return {
    responses,
    replicationBacklog: await replicationBacklog(client, responses),
    sources: await Promise.all(sources.map(async (source) => ({ ...source, messages: await readSource(client, source, 3_000) }))),
  };
}
