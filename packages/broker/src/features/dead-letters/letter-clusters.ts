import { parseTopicName, type StoredMessage, type TopicName } from '@daybook/proto';
import type { Letter, Sender } from '../../common/contract/dead-letters.ts';
import { originTopicOf } from '../../common/payloads/letter-format.ts';

export interface ClusterReach {
  readonly clusterName: string;
  /** The remote clusters that a topic's messages may reach. Undefined if its namespace does not exist here. */
  reachOf(topic: TopicName): Promise<readonly string[] | undefined>;
}

/** Finds the remote clusters that dead letters and retry letters may reach: those of the topic that they come from. */
export class LetterClusters {
  readonly #host: Pick<ClusterReach, 'reachOf'>;
  /** By topic. Lists change, so an instance serves only one batch of letters. */
  readonly #reaches = new Map<string, Promise<readonly string[] | undefined>>();

  constructor(host: Pick<ClusterReach, 'reachOf'>) {
    this.#host = host;
  }

  /** Those of `clusters` that this topic's messages may reach. A topic that is unknown here restricts nothing. */
  async allowedBy(topic: TopicName | undefined, clusters: readonly string[]): Promise<readonly string[]> {
    if (topic === undefined) return clusters;
    const reach = this.#reaches.getOrInsertComputed(topic.full, () => this.#host.reachOf(topic));
    const allowed = await reach;
    return allowed === undefined ? clusters : clusters.filter((cluster) => allowed.includes(cluster));
  }
}

/**
 * Lists the allowed clusters in each dead letter whose target is replicated further than its source. The list stays valid when the
 * source is deleted, and when the letter is redriven.
 */
export async function withSourceClusters(
  host: ClusterReach | undefined,
  target: TopicName,
  sender: Sender,
  letters: readonly Letter[],
): Promise<readonly Letter[]> {
  const remotes = sender.subscription === undefined ? undefined : await host?.reachOf(target);
  if (host === undefined || !remotes?.length) return letters;
  const clusters = new LetterClusters(host);
  const ofSource = await clusters.allowedBy(parseTopicName(sender.topicName), remotes);
  const narrowed: Letter[] = [];
  for (const { position, message } of letters) {
    // A retry letter that becomes a dead letter names a topic of its own.
    const allowed = await clusters.allowedBy(originTopicOf(message), ofSource);
    narrowed.push({ position, message: allowed.length === remotes.length ? message : limitedTo(message, host.clusterName, allowed) });
  }
  return narrowed;
}

function limitedTo(message: StoredMessage, localCluster: string, remotes: readonly string[]): StoredMessage {
  const { replicatedFrom, ...metadata } = message.metadata;
  const isNamed = (cluster: string): boolean =>
    metadata.replicateTo.length === 0 || metadata.replicateTo.includes(cluster) || cluster === replicatedFrom;
  return { ...message, metadata: { ...metadata, replicateTo: [localCluster, ...remotes.filter(isNamed)] } };
}
