import { type Client, topicPath } from '@daybook/client';
import type { Test } from 'tap';
import { type AppContents, readApp } from './sample-app.ts';
import { endedScalablePath, endedScalableTopic, scalablePath, scalableTopic } from './sample-data.ts';
import { type JobContents, readJobs } from './sample-jobs.ts';

/** What a release returned from its own data: REST responses by path, and the messages of each source. */
export interface Contents {
  readonly responses: Record<string, unknown>;
  readonly sources: Source[];
  readonly replicationBacklog?: unknown;
  /** The standalone fixtures before 0.5.0 lack them. */
  readonly backlogs?: Record<string, unknown>;
  /** From 0.6.0 on. */
  readonly app?: AppContents | undefined;
  /** From 0.7.0 on. */
  readonly work?: JobContents | undefined;
}

/** Without a subscription, the source is a reader of the compacted topic. */
export interface Source {
  readonly topic: string;
  readonly subscription: string | undefined;
  readonly messages: string[];
}

/** Reads until the source is quiet, but waits patiently for as many messages as it is known to have. */
async function readSource(client: Client, { topic, subscription, messages: known }: Source, quietMs: number): Promise<string[]> {
  const receiver = await (subscription === undefined
    ? client.reader(topic, { startAfter: 'earliest', isCompacted: true })
    : client.consumer(topic, subscription, { type: 'Shared' }));
  const messages: string[] = [];
  for (;;) {
    const message = await receiver.receive({ timeoutMs: messages.length < known.length ? 30_000 : quietMs });
    if (message === undefined) break;
    const { id, payload, key, properties, publishTime, eventTime } = message;
    messages.push([id, Buffer.from(payload).toString('hex'), key, Object.entries(properties), +publishTime, eventTime?.getTime()].join('|'));
  }
  await receiver.close();
  return messages;
}

const isScalable = ({ topic }: Source): boolean => topic.startsWith('topic://');

/** Scalable topics come last and are read last, because their consumers would compete with those of their segments. */
async function readSources(client: Client, sources: readonly Source[], quietMs: number): Promise<Source[]> {
  const read = async (source: Source): Promise<Source> => ({ ...source, messages: await readSource(client, source, quietMs) });
  const others = await Promise.all(sources.filter((source) => !isScalable(source)).map(read));
  return [...others, ...(await Promise.all(sources.filter(isScalable).map(read)))];
}

/** The entries that the replicator of the sample data has yet to send. Undefined for a release without replication. */
async function replicationBacklog(client: Client, responses: Contents['responses']): Promise<unknown> {
  if (!('namespaces/shop/world/replication' in responses)) return undefined;
  const { replication } = (await client.admin.get('persistent/shop/world/replicated/stats')) as {
    replication: Record<string, { replicationBacklog: number }>;
  };
  return replication.far?.replicationBacklog;
}

/** The backlog that the statistics report for each subscription. */
async function readBacklogs(client: Client, sources: readonly Source[]): Promise<Record<string, unknown>> {
  const backlogs: Record<string, unknown> = {};
  for (const { topic, subscription } of sources.filter((source) => !isScalable(source))) {
    if (subscription === undefined) continue;
    const { subscriptions } = (await client.admin.get(`${topicPath(topic)}/stats`)) as { subscriptions: Record<string, { msgBacklog: number }> };
    backlogs[`${topic} ${subscription}`] = subscriptions[subscription]?.msgBacklog;
  }
  return backlogs;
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
  // Only level 5 has this namespace.
  if ((responses['namespaces/shop'] as string[]).includes('shop/users')) {
    for (const path of ['tenants/shop/issuers', 'namespaces/shop/users/stampSender', 'namespaces/shop/users/subscriptionAuthMode', endedScalablePath])
      await get(path);
    for (const path of ['users/inbox/permissions', 'eu/parcels/subscription/a-only/properties']) await get(`persistent/shop/${path}`);
    sources.push({ topic: endedScalableTopic, subscription: 'billing', messages: [] });
  }
  return {
    responses,
    app: (responses.tenants as string[]).includes('app') ? await readApp(client) : undefined,
    work: (responses.tenants as string[]).includes('work') ? await readJobs(client) : undefined,
    backlogs: await readBacklogs(client, sources),
    replicationBacklog: await replicationBacklog(client, responses),
    sources: await readSources(client, sources, 3_000),
  };
}

/** Asserts that the broker returns what the release returned. */
export async function checkContents(
  t: Test,
  client: Client,
  { responses, sources, backlogs, app, replicationBacklog: toReplicate }: Contents,
): Promise<void> {
  for (const [path, response] of Object.entries(responses)) t.strictSame(await client.admin.get(path), response, path.slice(0, 80));
  t.equal(await replicationBacklog(client, responses), toReplicate, 'the replication backlog');
  if (backlogs !== undefined) t.strictSame(await readBacklogs(client, sources), backlogs, 'the backlogs');
  if (app !== undefined) t.strictSame(await readApp(client), app, 'revoked users, the index and read marks');
  // A Shared subscription reads the segments of a scalable topic in any order.
  const ordered = (source: Source): string[] => (isScalable(source) ? [...source.messages].sort() : source.messages);
  for (const [index, source] of (await readSources(client, sources, 300)).entries())
    t.strictSame(ordered(source), ordered(sources[index] as Source), source.topic.slice(0, 80));
}
