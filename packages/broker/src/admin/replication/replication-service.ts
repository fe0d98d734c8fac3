import { type MetadataStore, paths } from '@daybook/metadata';
import { managedLedgerName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { type Clock, forEachOf, type Logger, type Random } from '@daybook/runtime';
import { backoffMs, WakeUp } from '@daybook/runtime/internal';
import type { Ownership } from '../../cluster/ownership/ownership.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import type { StoredSettings } from '../../cluster/policies/shared-settings.ts';
import { noPolicies, partitionPolicies } from '../../cluster/policies/topic-policies.ts';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import { FairBudget } from '../../common/memory/fair-budget.ts';
import { ancestorsOf } from '../../common/rules/segment-layout.ts';
import { GlobalPolicies } from '../../features/replication/policies/global-policies.ts';
import { BinaryLink } from '../../features/replication/remote/binary-link.ts';
import { createRemoteSubscription } from '../../features/replication/remote/remote-subscription.ts';
import type { RemoteLink } from '../../features/replication/remote-link.ts';
import { RemoteTopics } from '../../features/replication/remote-topics.ts';
import { forgetReplicatedTopic, registerReplicatedTopic, replicatedTopics } from '../../features/replication/replicated-topics.ts';
import { type ReplicationHost, remoteClustersOf } from '../../features/replication/replication-host.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { storedIn } from '../../topics/base/own-policies.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { ClusterScalableTopics } from '../scalable/cluster-scalable-topics.ts';

export interface ReplicationParts extends BrokerContext {
  readonly version: string;
  /** Replaces the binary protocol. The broker closes it. */
  readonly remoteLink?: RemoteLink | undefined;
}

export interface ReplicatingBroker {
  readonly directory: StoredDirectory;
  readonly schemas: StoredSchemas;
  readonly partitionedTopics: StoredPartitions;
  readonly scalableTopics: Pick<ClusterScalableTopics, 'layoutOf' | 'call'>;
  readonly topics: ServedTopics;
  readonly settings: StoredSettings;
  readonly clusterName: string;
}

interface Storage {
  readonly ownership: Pick<Ownership, 'own' | 'isOwn'>;
  readonly ledgers: Pick<ManagedLedgers, 'exists'>;
}

const memoryBytesMax = 32 * 1024 * 1024;
const roundMs = 3000;
/** Without replicated topics, a watch announces the first one. */
const emptyRoundMs = 600_000;
const loadedAtOnceMax = 8;

/** A broker's sending side of geo-replication: what its replicators share, and the loop that keeps their topics loaded. */
export class ReplicationService implements ReplicationHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly clusterName: string;
  readonly startsAtEarliest: boolean;
  readonly queueSize: number;
  readonly snapshotIntervalMs: number;
  readonly link: RemoteLink;
  /** `spread` creates a partitioned topic, or its new partitions, in its remote clusters. It waits only briefly and never rejects. */
  readonly remoteTopics: RemoteTopics;
  readonly globalPolicies: GlobalPolicies;
  readonly schemas: StoredSchemas;
  readonly #createsSubscriptions: boolean;
  readonly #store: MetadataStore;
  readonly #broker: ReplicatingBroker;
  readonly #storage: Storage;
  readonly #budgets = new Map<string, FairBudget>();

  constructor(parts: ReplicationParts, broker: ReplicatingBroker, storage: Storage) {
    const { config, clock } = parts;
    this.clock = clock;
    this.random = parts.random;
    this.logger = parts.logger;
    this.clusterName = config.clusterName;
    this.startsAtEarliest = config.replicationStartAt === 'earliest';
    this.queueSize = config.replicationProducerQueueSize;
    this.remoteTopics = new RemoteTopics({ ...parts, broker });
    this.globalPolicies = new GlobalPolicies({ ...parts, broker, ownership: storage.ownership, remoteTopics: this.remoteTopics });
    this.link = parts.remoteLink ?? new BinaryLink({ ...parts, remoteTopics: this.remoteTopics });
    this.snapshotIntervalMs = config.replicatedSubscriptionsSnapshotFrequencyMillis;
    this.#createsSubscriptions = config.clusterMigrationAutoResourceCreation;
    this.schemas = broker.schemas;
    this.#store = parts.store;
    this.#broker = broker;
    this.#storage = storage;
  }

  memoryFor(cluster: string): FairBudget {
    return this.#budgets.getOrInsertComputed(cluster, () => new FairBudget(this.clock, memoryBytesMax));
  }

  async isAllowed(tenant: string, cluster: string): Promise<boolean> {
    return (await this.#broker.directory.tenant(tenant))?.allowedClusters.includes(cluster) === true;
  }

  async reachOf(topic: TopicName): Promise<readonly string[] | undefined> {
    const { directory } = this.#broker;
    const remotes = await directory.remoteClustersOf(topic);
    return remotes.length === 0 ? (await directory.namespace(topic.namespaceName)) && remotes : remotes;
  }

  async untilAncestorsReplicated(segment: TopicName, cluster: string, stop: AbortSignal): Promise<void> {
    const { scalableTopics } = this.#broker;
    const name = partitionedTopicOf(segment);
    const sent = new Set<number>();
    for (let attempt = 0; !stop.aborted; await this.clock.sleep(backoffMs(attempt++, 20, 2000), stop)) {
      const layout = await scalableTopics.layoutOf(name);
      if (!layout.segments.some(({ segmentId }) => segmentId === segment.partition)) continue;
      const waiting = [...ancestorsOf(layout, [segment.partition as number])].filter((id) => !sent.has(id));
      for (const id of waiting) {
        const { isTerminated, unreplicatedTo = [] } = await scalableTopics.call(partitionOf(name, id), 'inspect', {});
        if (!isTerminated || unreplicatedTo.includes(cluster)) break;
        sent.add(id);
      }
      if (waiting.every((id) => sent.has(id))) return;
    }
  }

  async createSubscriptionAt(target: MigrationTarget, topic: TopicName, subscription: string, stop: AbortSignal): Promise<void> {
    if (this.#createsSubscriptions) await createRemoteSubscription(this.clock, this.#broker.directory, { target, topic, subscription, stop });
  }

  register(topic: TopicName): Promise<void> {
    return registerReplicatedTopic(this.#store, topic);
  }

  async storedRemotes(topic: TopicName, logProperties: ReadonlyMap<string, string>): Promise<readonly string[] | undefined> {
    const { directory, partitionedTopics } = this.#broker;
    await this.#store.confirmQuorum?.();
    const namespace = (await directory.storedPolicies(topic.namespaceName)) ?? {};
    const shared = (await partitionedTopics.sharedPoliciesOf(topic))?.initial ?? noPolicies;
    const effective = effectivePolicies({ broker: {}, namespace, topic: partitionPolicies(storedIn(logProperties), shared) });
    return remoteClustersOf(this.clusterName, namespace, effective);
  }

  /** Resolves once the loaded topics of a namespace, or one of them, follow the stored cluster lists. The others do before they admit a producer. */
  async applyLists(namespaceName: string, topic: TopicName | undefined): Promise<void> {
    const { topics, partitionedTopics } = this.#broker;
    await this.#store.confirmQuorum?.();
    await (topic === undefined ? topics.refreshPolicies(namespaceName) : partitionedTopics.refreshPolicies(topic));
    const isMeant = (name: TopicName): boolean => name.namespaceName === namespaceName && name.full.startsWith(topic?.full ?? '');
    await Promise.all(topics.loaded().map(({ name, replication }) => (isMeant(name) ? replication?.settled() : undefined)));
    // Retained messages are sent even if no client ever loads their topic.
    if (this.startsAtEarliest) await forEachOf((await topics.own(namespaceName)).filter(isMeant), loadedAtOnceMax, (name) => this.register(name));
  }

  /** Until `stop`, loads the replicated topics that pass to this broker, and delivers their global policies. */
  async run(stop: AbortSignal): Promise<void> {
    void this.globalPolicies.run();
    const wakeUp = new WakeUp(this.clock, stop);
    const watch = this.#store.watch(paths.replicatedTopics, () => wakeUp.call());
    while (!stop.aborted) {
      const isEmpty = await this.#loadAll(stop).catch((error: unknown) => this.logger.debug({ error }, 'cannot list the replicated topics'));
      await wakeUp.sleep(isEmpty ? emptyRoundMs : roundMs);
    }
    watch.stop();
  }

  /** Returns true if the cluster has no replicated topics. */
  async #loadAll(stop: AbortSignal): Promise<boolean> {
    let isEmpty = true;
    for await (const names of replicatedTopics(this.#store)) {
      isEmpty = false;
      await forEachOf(await this.#storage.ownership.own(names.filter((name) => !this.#isActive(name))), loadedAtOnceMax, async (name) => {
        if (!stop.aborted)
          await this.#load(name).catch((error: unknown) => this.logger.debug({ topic: name.full, error }, 'cannot load a replicated topic'));
      });
    }
    return isEmpty;
  }

  async #load(name: TopicName): Promise<void> {
    const { topics } = this.#broker;
    if (await this.#storage.ledgers.exists(managedLedgerName(name))) {
      const topic = await topics.load(name, { create: false });
      if (!(topic instanceof PersistentTopic) || topic.isLoading) return;
      await topic.policiesApplied();
      if (topic.replication?.isActive) return;
    }
    await forgetReplicatedTopic(this.#store, name);
    // A replicator that was added meanwhile may have found the record still there.
    if (this.#isActive(name)) await this.register(name);
  }

  #isActive(name: TopicName): boolean {
    const topic = this.#broker.topics.loadedAs(name);
    return topic instanceof PersistentTopic && topic.replication?.isActive === true;
  }
}
