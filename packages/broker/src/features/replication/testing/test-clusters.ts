import { decodeMessage, encodeMessage, type MessageMetadata, parseTopicName, type StoredMessage } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import type { ReplicatorStatus } from '../../../common/contract/replication.ts';
import { publishAll } from '../../../common/rules/publish-all.ts';
import {
  frontEndUnderTest,
  type RestAnswer,
  rest,
  type UnderTest,
  type UnderTestOptions,
} from '../../../front-ends/shared/testing/front-end-under-test.ts';
import { as } from '../../../front-ends/shared/testing/tokens.ts';
import { entriesOf } from '../../../storage/read/entries-of.ts';
import type { PersistentTopic } from '../../../topics/topic/persistent-topic.ts';

interface Test {
  teardown(end: () => unknown): void;
}

export type TestMessage = string | (Partial<MessageMetadata> & { readonly payload: string | Buffer });

/** A cluster of one broker, with the namespace `geo/shop`. Its methods take the local names of topics in that namespace. */
export class GeoCluster {
  readonly name: string;
  server!: UnderTest;
  readonly #options: UnderTestOptions;
  readonly #t: Test;
  #sequenceId = 0n;

  constructor(t: Test, name: string, options: UnderTestOptions) {
    this.#t = t;
    this.name = name;
    this.#options = { binary: { port: 0 }, ...options, config: { clusterName: name, ...options.config } };
  }

  /** What another cluster stores about this one. */
  get record(): Record<string, unknown> {
    return { serviceUrl: `http://${this.server.base}`, brokerServiceUrl: this.server.frontEnd.binary.urls.brokerServiceUrl };
  }

  /** Starts a broker, on new ports. After the first, it has the same storage, and calls go to it. */
  async start(): Promise<UnderTest> {
    this.server = await frontEndUnderTest(this.#t, { ...this.#options, ...(this.server && { cluster: this.server.cluster }) });
    return this.server;
  }

  async stop({ frontEnd, broker }: UnderTest = this.server): Promise<void> {
    await frontEnd.close();
    await broker.close();
  }

  /** Calls a route below `/admin/v2` as a superuser. */
  async call(method: string, path: string, body?: unknown): Promise<RestAnswer> {
    const headers = this.#options.config?.authenticationEnabled ? await as('root') : {};
    return rest(this.server.base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers });
  }

  /** As {@link call}, and throws on a refusal. */
  async admin<T = unknown>(method: string, path: string, body?: unknown): Promise<T> {
    const { status, text, json } = await this.call(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path} in ${this.name}: ${status} ${text}`);
    return json as T;
  }

  async replicateTo(...remotes: string[]): Promise<void> {
    await this.admin('POST', 'namespaces/geo/shop/replication', [this.name, ...remotes]);
  }

  async topic(local: string): Promise<PersistentTopic> {
    return (await this.server.broker.topics.load(parseTopicName(`persistent://geo/shop/${local}`), { create: true })) as PersistentTopic;
  }

  /** One entry for each message. */
  async publish(local: string, ...messages: TestMessage[]): Promise<void> {
    const outcomes = await publishAll(await this.topic(local), {
      options: { caller: { role: undefined, address: '' }, producerName: undefined },
      messages: () => messages,
      encode: (message) => {
        const { payload, ...given } = typeof message === 'string' ? { payload: message } : message;
        const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
        const facts = { producerName: `in-${this.name}`, sequenceId: this.#sequenceId++, publishTimeMs: 1000, ...lists, ...given };
        return { entry: encodeMessage({ metadata: facts, payload: Buffer.from(payload) }), facts };
      },
    });
    for (const outcome of outcomes) if (outcome instanceof Error) throw outcome;
  }

  async stored(local: string): Promise<StoredMessage[]> {
    const { log } = await this.topic(local);
    const messages: StoredMessage[] = [];
    for await (const { payload } of entriesOf(log, log.beforeFirst, log.lastConfirmed)) messages.push(decodeMessage(payload));
    return messages;
  }

  async texts(local: string): Promise<string[]> {
    return (await this.stored(local)).map(({ payload }) => payload.toString());
  }

  async status(local: string, remote: string): Promise<ReplicatorStatus | undefined> {
    return (await this.topic(local)).replication?.statuses().find(({ remoteCluster }) => remoteCluster === remote);
  }

  /** Waits until the replicator's cause has this code, by default until the remote has everything. */
  async reaches(local: string, remote: string, code = 'caught-up'): Promise<ReplicatorStatus> {
    let status: ReplicatorStatus | undefined;
    const isReached = async (): Promise<boolean> => {
      status = await this.status(local, remote);
      return status?.cause.code === code;
    };
    await until(isReached, code, 20_000).catch(() => Promise.reject(new Error(`${code} expected: ${JSON.stringify(status)}`)));
    return status as ReplicatorStatus;
  }
}

/** Real clusters in this process, which have each other's records. None replicates until {@link GeoCluster.replicateTo}. */
export async function testClusters<const Name extends string>(
  t: Test,
  names: readonly Name[],
  options: (name: Name) => UnderTestOptions = () => ({}),
): Promise<Record<Name, GeoCluster>> {
  const clusters = names.map((name) => new GeoCluster(t, name, options(name)));
  for (const cluster of clusters) await cluster.start();
  for (const cluster of clusters) {
    for (const other of clusters) if (other !== cluster) await cluster.admin('PUT', `clusters/${other.name}`, other.record);
    await cluster.admin('PUT', 'tenants/geo', { adminRoles: [], allowedClusters: names });
    await cluster.admin('PUT', 'namespaces/geo/shop');
    await cluster.admin('POST', 'namespaces/geo/shop/retention', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  }
  return Object.fromEntries(clusters.map((cluster) => [cluster.name, cluster])) as Record<Name, GeoCluster>;
}
