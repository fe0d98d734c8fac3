import { partitionedTopicOf, partitionOf, type TopicName, topicUrlPath } from '@daybook/proto';
import { segmentText } from '@daybook/proto/internal';
import { KeyedSlots, within } from '@daybook/runtime/internal';
import { z } from 'zod';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import type { StoredSettings } from '../../cluster/policies/shared-settings.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { HashRange, Segment } from '../../common/contract/scalable-topics.ts';
import { activeSegments } from '../../common/rules/segment-layout.ts';
import { replicationErrors } from './errors.ts';
import { remoteErrors } from './remote/errors.ts';
import { callRemoteAdmin, type RemoteResponse, refusalIn } from './remote/remote-admin.ts';

/** How long an admin call waits for remote clusters. */
const spreadWaitMaxMs = 2000;
const attemptsPerClusterMax = 8;
const layoutLengthMax = 1024 * 1024;

export interface RemoteTopicsParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'partitionedTopics'> & { readonly directory: StoredDirectory; readonly settings: StoredSettings };
}

/** Creates partitioned and scalable topics in remote clusters, and adds partitions to them. */
export class RemoteTopics {
  readonly #parts: RemoteTopicsParts;
  /** All partitions of a topic share one attempt. */
  readonly #attempts = new Map<string, Promise<RemotePartitions>>();
  readonly #slots: KeyedSlots;

  constructor(parts: RemoteTopicsParts) {
    this.#parts = parts;
    this.#slots = new KeyedSlots(parts.clock, { slotsMax: attemptsPerClusterMax });
  }

  /**
   * Resolves once the remote cluster has this partition, or all partitions of this topic. Otherwise a remote Pulsar would create a
   * partition as a plain topic. Does nothing for a plain topic, or if topic creation is off or the cluster has no REST address.
   */
  async prepare(cluster: string, name: TopicName): Promise<void> {
    const { directory, partitionedTopics, settings } = this.#parts.broker;
    const whole = partitionedTopicOf(name);
    const topic = await partitionedTopics.find(whole);
    if (topic?.layout !== undefined) {
      await this.segmentsFor(cluster, partitionOf(whole, topic.layout.nextSegmentId));
      return;
    }
    if (topic === undefined || topic.isDeleting || !(await settings.isEnabled('createTopicToRemoteClusterForReplication'))) return;
    const record = await directory.cluster(cluster);
    if (record === undefined) throw remoteErrors.CLUSTER_INVALID(cluster, 'it does not exist');
    if (!record.serviceUrl && !record.serviceUrlTls) return;
    const key = `${cluster} ${whole.full} ${topic.partitions}`;
    let attempt = this.#attempts.get(key);
    if (attempt === undefined) {
      const { clock, stop } = this.#parts;
      const call: Call = (method, query, body) =>
        callRemoteAdmin(clock, cluster, record, { method, path: `${topicUrlPath(whole)}/partitions${query}`, body, stop });
      attempt = this.#slots.run(cluster, () => raisePartitions(call, topic.partitions)).finally(() => this.#attempts.delete(key));
      this.#attempts.set(key, attempt);
    }
    const { count, refusal } = await attempt;
    if (refusal !== undefined && count <= (name.partition ?? topic.partitions - 1)) throw refusal;
  }

  /**
   * The active segments of the remote topic that share hashes with this segment; undefined unless it is one. A missing topic
   * is created with as many segments as this one has now.
   */
  async segmentsFor(cluster: string, segment: TopicName): Promise<RemoteSegment[] | undefined> {
    const { broker, clock, stop } = this.#parts;
    const whole = partitionedTopicOf(segment);
    const layout = segment.partition === undefined ? undefined : (await broker.partitionedTopics.find(whole))?.layout;
    if (layout === undefined) return undefined;
    const record = await broker.directory.cluster(cluster);
    if (record === undefined) throw remoteErrors.CLUSTER_INVALID(cluster, 'it does not exist');
    const path = topicUrlPath(whole).replace('persistent', 'scalable');
    const call = (method: string, query = ''): Promise<RemoteResponse> =>
      this.#slots.run(cluster, () => callRemoteAdmin(clock, cluster, record, { method, path: path + query, stop, bytesMax: layoutLengthMax }));
    let response = await call('GET');
    if (response.status === 404 && (await broker.settings.isEnabled('createTopicToRemoteClusterForReplication'))) {
      const creation = await call('PUT', `?numInitialSegments=${activeSegments(layout).length}`);
      if (creation.status >= 300 && creation.status !== 409) throw refusalIn(creation, 'create the scalable topic');
      response = await call('GET');
    }
    if (response.status === 404) throw replicationErrors.PARTITIONS_DIFFER(whole.full, 'is missing or not scalable');
    if (response.status !== 200) throw refusalIn(response, 'describe the scalable topic');
    const { start = 0, end = Number.POSITIVE_INFINITY } = layout.segments.find(({ segmentId }) => segmentId === segment.partition)?.hashRange ?? {};
    const sharing = activeSegmentsIn(response).filter(({ hashRange }) => hashRange.start <= end && start <= hashRange.end);
    if (sharing.length === 0) throw replicationErrors.PARTITIONS_DIFFER(whole.full, 'has no usable layout yet');
    return sharing.map((one) => ({ hashRange: one.hashRange, name: segmentText(whole, one) }));
  }

  /** Prepares a topic in all of its remote clusters, but waits only briefly. Never rejects: replicators try again before they connect. */
  async spread(name: TopicName): Promise<void> {
    const { broker, clock, logger } = this.#parts;
    const spreading = async (): Promise<void> => {
      await Promise.all((await broker.directory.remoteClustersOf(name)).map((cluster) => this.prepare(cluster, name).catch(failed(cluster))));
    };
    const failed = (cluster?: string) => (error: unknown) =>
      logger.info({ topic: name.full, cluster, error }, 'could not create the partitions in a remote cluster: its replicators will try again');
    await within(clock, spreadWaitMaxMs, spreading().catch(failed()));
  }
}

export interface RemoteSegment {
  readonly name: string;
  readonly hashRange: HashRange;
}

const remoteLayoutSchema = z.object({
  segments: z.record(
    z.string(),
    z.object({ segmentId: z.int(), state: z.string(), legacyTopicName: z.string().nullish(), hashRange: z.object({ start: z.int(), end: z.int() }) }),
  ),
});

/** None while the topic is being converted, or if the response is no layout. */
function activeSegmentsIn({ text }: RemoteResponse): Pick<Segment, 'segmentId' | 'hashRange'>[] {
  try {
    const segments = Object.values(remoteLayoutSchema.parse(JSON.parse(text)).segments);
    return segments
      .filter(({ state, legacyTopicName }) => state === 'ACTIVE' && !legacyTopicName)
      .sort((a, b) => a.hashRange.start - b.hashRange.start);
  } catch {
    return [];
  }
}

type Call = (method: string, query: string, body?: number) => Promise<RemoteResponse>;

interface RemotePartitions {
  readonly count: number;
  /** Why there are fewer than wanted. */
  readonly refusal?: Error;
}

async function raisePartitions(call: Call, wantedCount: number): Promise<RemotePartitions> {
  const read = async (): Promise<number> => {
    const response = await call('GET', '');
    if (response.status !== 200 && response.status !== 404) throw refusalIn(response, 'count the partitions');
    return response.status === 404 ? 0 : Number(/"partitions"\s*:\s*(\d+)/.exec(response.text)?.[1] ?? 0);
  };
  let count = await read();
  for (let isRetry = false; count < wantedCount; isRetry = true) {
    const isNew = count === 0;
    const response = await (isNew ? call('PUT', '?createLocalTopicOnly=true', wantedCount) : call('POST', '?updateLocalTopicOnly=true', wantedCount));
    if (response.status < 300) return { count: wantedCount };
    // Another broker may have been faster.
    const before = count;
    count = await read();
    if (count < wantedCount && (isRetry || count === before))
      return { count, refusal: refusalIn(response, isNew ? 'create the partitioned topic' : 'add partitions') };
  }
  return { count };
}
