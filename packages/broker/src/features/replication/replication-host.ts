import type { TopicName } from '@daybook/proto';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import type { FairBudget } from '../../common/memory/fair-budget.ts';
import type { ClusterReach } from '../dead-letters/letter-clusters.ts';
import type { RemoteLink } from './remote-link.ts';

/** What the replicators of a broker share. */
export interface ReplicationHost extends ClusterReach {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly startsAtEarliest: boolean;
  /** How many entries one replicator may have in flight. */
  readonly queueSize: number;
  readonly snapshotIntervalMs: number;
  readonly link: RemoteLink;
  /** Makes the topic's owner keep it loaded for as long as it has replicators. Durable when it resolves. */
  register(topic: TopicName): Promise<void>;
  /** For entries between the log and the socket. Each remote cluster has its own, which the tenants share. */
  memoryFor(cluster: string): FairBudget;
  readonly schemas: Pick<StoredSchemas, 'find' | 'versionOf' | 'watch'>;
  /** Creates it at the earliest message, unless it exists or `clusterMigrationAutoResourceCreation` is off. */
  createSubscriptionAt(target: MigrationTarget, topic: TopicName, subscription: string, stop: AbortSignal): Promise<void>;
  /** Resolves once the segment's ancestors have sent everything to the cluster, which keeps each key in order there. */
  untilAncestorsReplicated?(segment: TopicName, cluster: string, stop: AbortSignal): Promise<void>;
  /** Whether the superuser has allowed this cluster for the tenant. */
  isAllowed(tenant: string, cluster: string): Promise<boolean>;
  /** {@link remoteClustersOf} the policies in the metadata store, read past every cache. */
  storedRemotes(topic: TopicName, logProperties: ReadonlyMap<string, string>): Promise<readonly string[] | undefined>;
}

const noClusters: readonly string[] = [];

/** Undefined if the policies prove nothing: the namespace's record is missing, or an old release stored a list without this cluster. */
export function remoteClustersOf(clusterName: string, namespace: Readonly<Policies>, effective: Readonly<Policies>): readonly string[] | undefined {
  const clusters = effective.replication_clusters as readonly string[] | undefined;
  if (clusters === undefined) return Object.keys(namespace).length === 0 ? undefined : noClusters;
  if (!clusters.includes(clusterName)) return undefined;
  return clusters.length === 1 ? noClusters : clusters.filter((cluster) => cluster !== clusterName);
}
