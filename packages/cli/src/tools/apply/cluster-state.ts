import type { Schema } from '@daybook/broker/internal';
import type { Shape } from './declaration.ts';
import type { Json, PolicyValues } from './policy-slots.ts';

/* What a cluster has now, as far as a plan needs it. */

export type Lists = ReadonlyMap<string, readonly string[]>;

export interface Deletable {
  /** The id is read only for objects that may be pruned, and before their statistics, so a plan never shows those of a predecessor. */
  readonly incarnation: string | undefined;
}

export interface SubscriptionState extends Deletable {
  readonly consumersCount: number;
  readonly backlogCount: number;
  /** Empty if it has none. */
  readonly filter: string;
}

export interface TopicState extends Deletable {
  readonly shape: Shape;
  readonly policies: PolicyValues;
  /** They apply where the topic has no local policy. A file does not manage them. */
  readonly globalPolicies: PolicyValues;
  /** The names of the policies in which its partitions differ. */
  readonly unevenPolicies: ReadonlySet<string>;
  /** The durable ones that all partitions have. */
  readonly subscriptions: ReadonlyMap<string, SubscriptionState>;
  readonly clientsCount: number;
  readonly storedBytes: number;
  /** It includes pending dead letters. Read only if the topic may be pruned. */
  readonly unconsumedCount: number;
  /** What keeps its other messages. Undefined if it cannot be pruned, or if the brokers cannot say during an upgrade. */
  readonly keptBy: readonly string[] | undefined;
  readonly hasDeadLetters: boolean;
}

export interface NamespaceState extends Deletable {
  readonly clusters: readonly string[];
  readonly allowedClusters: readonly string[];
  readonly policies: PolicyValues;
  readonly grants: Lists;
  readonly subscriptionRoles: Lists;
  readonly topicNames: readonly string[];
  /** The full names of its partitioned non-persistent topics, which keep it from being deleted. Read only if it may be pruned. */
  readonly unmanagedTopics: readonly string[];
  /** Each partition counts as one. */
  readonly topicsCount: number;
  /** Only the topics that the file declares, or that may be pruned. */
  readonly topics: ReadonlyMap<string, TopicState>;
  /** By the full name of a topic, which need not exist. */
  readonly topicGrants: ReadonlyMap<string, Lists>;
  /** By the local name of a topic, which need not exist. Oldest first. */
  readonly schemas: ReadonlyMap<string, readonly Schema[]>;
}

export interface TenantState {
  /** Undefined unless the caller is a superuser. */
  readonly info: { readonly adminRoles: readonly string[]; readonly allowedClusters: readonly string[] } | undefined;
  readonly quotas: ReadonlyMap<string, number>;
  readonly issuers: ReadonlyMap<string, string>;
  /** By quota. Empty if the tenant neither has nor gets quotas. */
  readonly usage: ReadonlyMap<string, number>;
  readonly namespaces: ReadonlyMap<string, NamespaceState>;
}

export interface ClusterState {
  readonly clusterName: string;
  readonly clusters: readonly string[];
  readonly isSuperuser: boolean;
  /** The brokers' defaults by stored field. Empty if the caller can read no namespace. */
  readonly brokerPolicies: Json;
  /** Those of the file's tenants that exist and that the caller administers. */
  readonly tenants: ReadonlyMap<string, TenantState>;
}
