import type { RequestOptions } from 'node:http';
import type { DiskSpace } from '@daybook/ledger';
import type { BookieMember, BookieRacks, BookieRegistry, RebalancingRecord, Watch } from '@daybook/metadata';
import type { Features, HoldRecord } from '@daybook/metadata/internal';
import type { LedgerId, LedgerMetadata, TopicName } from '@daybook/proto';
import type { DaybookError } from '@daybook/runtime';
import type { ScannedObject, ScanRequest } from '../../storage/offload/offload-api.js';
import type { MessageMemory } from '../memory/message-memory.js';
import type { Accounts } from './accounts.js';
import type { Admin } from './admin.js';
import type { ClientCalls } from './admin-calls.js';
import type { Backups } from './backups.js';
import type { BookieOperations, Erasure } from './bookie-operations.js';
import type { CallRequest, Cluster, TopicRef } from './calls.js';
import type { ClusterMigration } from './cluster-migration.js';
import type { DeadLetterPublisher } from './dead-letters.js';
import type { Diagnosis } from './diagnosis.js';
import type { Gate } from './gate.js';
import type { Quotas } from './quotas.js';
import type { Replication } from './replication.js';
import type { Layout, ScalableTopics } from './scalable-topics.js';
import type { Schemas } from './schemas.js';
import type { Caller, InitialPosition, Topic } from './topic.js';
import type { TopicGroup } from './topic-groups.js';
import type { Transactions } from './transactions.js';
import type { Work } from './work.js';

/** Everything the HTTP and WebSocket front ends need from a broker; implemented by `broker.ts`. */
export interface BrokerApi {
  /** This broker's id, `host:port` of its HTTP service. */
  readonly brokerId: string;
  readonly clusterName: string;
  /** Drawn when the cluster's metadata was initialized. Unlike its name, no other cluster has it. */
  instanceId?(): Promise<string>;
  /** What its settings say of topics, by field of the policies: it holds where nobody sets a policy. */
  readonly policies: Readonly<Record<string, unknown>>;
  readonly version: string;
  /** Ask before writing a format that an older member would misread. */
  readonly features: Features;
  readonly cluster: Cluster;
  readonly admin: Admin;
  readonly topics: Topics;
  readonly partitionedTopics: PartitionedTopics;
  readonly scalableTopics: ScalableTopics;
  readonly directory: Directory;
  readonly quotas: Quotas;
  readonly replication: Replication;
  readonly settings: SharedSettings;
  /** Where the metadata is, for people and tools. */
  readonly metadataStoreUrl: string;
  readonly schemas: Schemas;
  readonly transactions: Transactions;
  readonly backups: Backups;
  readonly diagnosis: Diagnosis;
  readonly gate: Gate;
  readonly toBrokers: ToBrokers;
  readonly bookies: BookieRegistry;
  /** A ledger's record: who has its entries. `LEDGER_NOT_FOUND`. */
  ledgerMetadata(ledgerId: LedgerId): Promise<LedgerMetadata>;
  /** All that joined the cluster, up or not, and how far those are that leave it. */
  bookieMembers(): Promise<readonly BookieMember[]>;
  /** The same with their disks, as far as they answer in time, and how many ledgers wait for repair. */
  storage(waitMaxMs: number): Promise<StorageState>;
  /** Old ledgers move to bookies that have less, when an operator wants that. */
  readonly rebalancing: RebalancingRecord;
  readonly bookieOperations: BookieOperations;
  readonly erasure: Erasure;
  /** Call after a revocation, with the tenant unless it was a token's. Never rejects. */
  readonly revocationCopies: { update(tenant?: string): Promise<void> };
  /** Where bookies stand, as the whole cluster sees it. */
  readonly racks: BookieRackRecord;
  /** The front end provides the calls to other brokers when it starts. */
  usePeers(peers: PeerServices): void;
  /** Publishes where this broker serves the binary protocol. */
  advertise(addresses: BinaryAddresses): Promise<void>;
  /** Undefined for a broker that is down or does not serve the binary protocol. */
  binaryAddressesOf(brokerId: string): Promise<BinaryAddresses | undefined>;
  /** Ids of all live brokers, sorted. */
  liveBrokers(): Promise<readonly string[]>;
  /**
   * Calls `listener` once when the cluster counts another broker as gone: it ended, or gave no sign of life for as long as a metadata session lasts. Connections to
   * one that is frozen stay open.
   */
  whenGone(brokerId: string, listener: () => void): Watch;
  /** Another broker's address refuses connections. True: so it is dead, and others serve its topics from now on. */
  refusesConnections(brokerId: string): Promise<boolean>;
  /** The broker that leads (does the cluster-wide chores), if known. */
  leaderBroker(): Promise<string | undefined>;
  /** Which broker serves a topic; when nobody does, one is chosen. `claim` false: only says who would, without loading anything. */
  owner(name: TopicName): Promise<Owner>;
  /** The namespace bundle a topic hashes to, `0x40000000_0x80000000`. */
  bundleOf(name: TopicName): string;
  /** Compares tiered storage with the metadata; empty without a driver. */
  scanOffloaded(request: ScanRequest): Promise<ScannedObject[]>;
  /** Writes and reads one message through the whole path; rejects when it cannot. For `/brokers/health`. */
  checkHealth(): Promise<void>;
  /** Connected metadata session and open for work. */
  readonly isReady: boolean;
  /** Set while other brokers serve this one's clients, because it alone cannot reach the metadata store or the bookies. */
  readonly cutOff: DaybookError | undefined;
  /** Bookies are up, and too few of them take entries, most likely as their disks are full: publishing is refused then, all else works. */
  readonly isOutOfSpace: boolean;
  readonly memory: MessageMemory;
  readonly accounts: Accounts;
}

/** What a broker asks of other brokers by itself. */
export interface PeerServices {
  /** Rejects with `TOPIC_UNAVAILABLE` if the request was not sent, and with status 503 if its outcome is unknown. */
  call(brokerId: string, request: CallRequest): Promise<unknown>;
  /** The front end serves these calls, because it has the connections. */
  readonly clientCalls?: ClientCalls;
  /** Without these, the broker detects no partitions and no clock skew. */
  readonly probes?: BrokerProbes;
  /** Closes every client connection, so that the clients move to another broker. */
  disconnectClients?(reason: string): void;
}

/** Questions to another broker that work without this broker's metadata session. */
export interface BrokerProbes {
  liveBrokers(brokerId: string): Promise<readonly string[]>;
  /** Resolves once that broker has stored and read a message. */
  checkHealth(brokerId: string): Promise<void>;
  /** Undefined if that broker's release does not report its clock. */
  wallMs(brokerId: string): Promise<number | undefined>;
}

export interface Listener {
  readonly brokerServiceUrl?: string | undefined;
  readonly brokerServiceUrlTls?: string | undefined;
}

export interface BinaryAddresses {
  /** The broker's advertised host with the ports that it listens on. */
  readonly own: Listener;
  /** From the setting `advertisedListeners`, by name. */
  readonly listeners: Readonly<Record<string, Listener>>;
}

export interface StorageState {
  readonly bookies: readonly (BookieMember & Partial<DiskSpace>)[];
  readonly ledgersMissingCopies: number;
}

export interface BookieRackRecord {
  read(): Promise<BookieRacks>;
  /** By compare-and-set: `change` may run more than once, and ends it by throwing. */
  update(change: (racks: BookieRacks) => BookieRacks): Promise<BookieRacks>;
}

export interface Owner {
  brokerId: string;
  isSelf: boolean;
}

/** Topics as things that can be loaded, listed, made and deleted. All calls act on topics of this broker (after {@link BrokerApi.owner} said so). */
export interface Topics {
  /**
   * Loads a topic. With `create` it is made when it is new (`TOPIC_NAMESPACE_NOT_FOUND`, `TOPIC_RECENTLY_DELETED`); otherwise `TOPIC_NOT_FOUND`. Claims the
   * ownership first: `TOPIC_OWNED_ELSEWHERE`, `TOPIC_UNAVAILABLE`.
   */
  load(name: TopicName, options: { create: boolean }, caller?: Caller): Promise<Topic>;
  /** Creates a topic by name; `TOPIC_EXISTS`. */
  create(name: TopicName, properties: ReadonlyMap<string, string>, caller?: Caller): Promise<void>;
  /** Throws unless a client may create this topic by using it. */
  checkAutomaticCreation(name: TopicName): Promise<void>;
  /** `TOPIC_NOT_FOUND`; `TOPIC_IN_USE` unless forced (then all sessions end with `topic-deleted`). Refuses automatic creation for a few seconds afterwards. */
  delete(name: TopicName, options: { force: boolean }, caller?: Caller): Promise<void>;
  /** Sessions get `unloaded`; the topic's state is made durable; the ownership is given up. `TOPIC_NOT_FOUND`. */
  unload(name: TopicName, caller?: Caller): Promise<void>;
  /** Unloads whatever this broker serves of a namespace, or of one of its bundles. */
  unloadAll(namespaceName: string, bundle: string | undefined, caller: Caller): Promise<void>;
  /** Of all topics of a namespace, or of one of its bundles, those that this broker serves, or would. */
  own(namespaceName: string, bundle?: string): Promise<TopicName[]>;
  /** Stores dead letters and redriven messages in the topics of this broker. */
  readonly letterbox: DeadLetterPublisher;
  /** Loaded here, in no order. */
  served(): readonly Topic[];
  /** Messages that subscriptions have not acknowledged, of topics that this broker would serve and has not loaded; by full name, where there are any. */
  idleBacklogCounts(): ReadonlyMap<string, number>;
  /** The same for pending dead letters. */
  idleDeadLetterCounts(): ReadonlyMap<string, number>;
  createSubscription(name: TopicName, subscription: string, initial: InitialPosition, caller?: Caller): Promise<void>;
  /** Full names of all topics of a namespace, sorted, from the metadata: any broker can answer. */
  list(namespaceName: string, caller?: Caller): Promise<string[]>;
  /** The same without naming partitions, in no order. The tenant's next list waits until `use` has ended, so `use` must not list. */
  withGroups<T>(namespaceName: string, use: (groups: readonly TopicGroup[], work: Work) => Promise<T>): Promise<T>;
  /** Calls when a namespace may have other topics. */
  watch(namespaceName: string, changed: () => void): Watch;
  /** Full names of the namespace's non-persistent topics that this broker serves, sorted: nobody else knows them. */
  live(namespaceName: string): string[];
  exists(name: TopicName): Promise<boolean>;
  /** The full names of those topics that lack a durable subscription, and were created after another of them got it. */
  laterThan(subscription: string, names: readonly TopicName[]): Promise<ReadonlySet<string>>;
  /** Names the incarnation that exists now, or rejects with `TOPIC_NOT_FOUND`. */
  refTo(name: TopicName): Promise<TopicRef>;
  isLoaded(name: TopicName): boolean;
  /** The loaded persistent topics. */
  loaded(): readonly Topic[];
}

/**
 * Topics that are divided: each partition, `NAME-partition-0` and on, is a topic like any other, on whichever broker. What is done to all of them goes to each one's
 * broker. Any broker can answer what is asked here.
 */
export interface PartitionedTopics {
  find(name: TopicName): Promise<PartitionedTopic | undefined>;
  /** `TOPIC_EXISTS`, `TOPIC_NAMESPACE_NOT_FOUND`, `TOPIC_PARTITIONS_INVALID`. */
  create(name: TopicName, partitions: number, properties: ReadonlyMap<string, string>, caller: Caller): Promise<void>;
  /** To so many partitions, which is nothing when there are as many. `TOPIC_NOT_PARTITIONED`, `TOPIC_FEWER_PARTITIONS`, `TOPIC_PARTITIONS_INVALID`. */
  grow(name: TopicName, partitions: number, caller: Caller, lastSequenceIds?: LastSequenceIds): Promise<void>;
  /** Makes a {@link grow} that is in flight on any broker read the partitions' subscriptions again. */
  fenceGrowth(name: TopicName): Promise<void>;
  setProperties(name: TopicName, change: (properties: Map<string, string>) => void): Promise<void>;
  /**
   * Changes a policy in the topic's record; `check` may refuse the result. Does nothing while the policies are stored only
   * on the partitions. Loaded partitions follow shortly, or on {@link refreshPolicies}.
   */
  setPolicy(
    name: TopicName,
    key: string,
    value: unknown,
    check?: (after: Readonly<Record<string, unknown>>, before: Readonly<Record<string, unknown>>) => void,
  ): Promise<void>;
  /**
   * The policies in the topic's record, after collecting those that an earlier release stored on its partitions.
   * Undefined if there is no such persistent topic, or the cluster's feature level is too low to collect them.
   */
  migratePolicies(name: TopicName): Promise<Readonly<Record<string, unknown>> | undefined>;
  /** Resolves when this broker's partitions of the topic apply its stored policies. */
  refreshPolicies(name: TopicName): Promise<void>;
  /** The topic is gone for everybody at once; then `deletePartition` is called for each partition that holds anything. To be called again when it did not resolve. */
  delete(name: TopicName, options: { force: boolean }, deletePartition: DeletePartition, caller: Caller): Promise<void>;
  /** Goes on with a deletion that something has stopped, if there is one. */
  finishDeletion(name: TopicName, deletePartition: DeletePartition): Promise<void>;
  /** Full names, sorted. */
  list(namespaceName: string, domain: TopicName['domain']): Promise<string[]>;
  /** Like {@link find}, without a read while a partition is loaded here. It may miss the latest change. */
  recent(name: TopicName): Promise<PartitionedTopic | undefined>;
  /** Calls with the recent record, soon, and in order after each change; with undefined if there is none, or it is being deleted. All callers share one read. */
  follow(name: TopicName, listener: (topic: PartitionedTopic | undefined) => void): Watch;
  /** Calls after each change of one, also when it is made or deleted. */
  watch(name: TopicName, changed: () => void): Watch;
}

/** Deletes one partition at its broker, whoever uses it. */
export type DeletePartition = (partition: TopicName, incarnation: string) => Promise<void>;

/** Collects the highest sequence id of each deduplicated producer over all partitions. */
export type LastSequenceIds = () => Promise<ReadonlyMap<string, bigint>>;

/** A moment at which a topic gained partitions. A resent message is routed as before it, to the partition that knows it. Persisted. */
export interface Growth {
  /** The number of partitions before. */
  readonly partitions: number;
  readonly producers: readonly (readonly [name: string, lastSequenceId: string])[];
}

export interface PartitionedTopic {
  /** Tells it from earlier and later topics with its name. Empty if it was created below feature level 5. */
  readonly incarnation: string;
  /** Set until an operation has reached all its partitions. */
  readonly operationId?: string;
  /** Rises with each change that new partitions must inherit. */
  readonly growthFence?: number;
  /** For a scalable topic this is the next segment id: {@link partitionIndexes} has those that exist. */
  readonly partitions: number;
  /** Set for a scalable topic. */
  readonly layout?: Layout;
  /** Nobody can use it any more, and what it held is being deleted. */
  readonly isDeleting: boolean;
  /** Partitions were added by release 0.5.0 or later, so a key may have messages in several. */
  readonly hasGrown?: boolean;
  /** Oldest first. */
  readonly growths?: readonly Growth[];
  /** Undefined while they are stored only on its partitions. */
  readonly policies?: Readonly<Record<string, unknown>>;
  readonly properties: ReadonlyMap<string, string>;
}

/** Settings that an operator changes for all brokers while they run. They hold at once. */
export interface SharedSettings {
  readonly names: readonly string[];
  /** With what this broker was started, as texts. */
  readonly initial: Readonly<Record<string, string>>;
  /** Those that were changed, as texts. */
  values(): Promise<Record<string, string>>;
  /** Reads the stored value, so a change through another broker counts at once. */
  isEnabled(name: 'createTopicToRemoteClusterForReplication' | 'forceDeleteNamespaceAllowed' | 'forceDeleteTenantAllowed'): Promise<boolean>;
  /** The same for a limit; 0 is no limit. */
  limit(name: 'maxTenants' | 'maxNamespacesPerTenant'): Promise<number>;
  /** `DIRECTORY_INVALID` for one that cannot be changed so, and for what is no value of it. */
  set(name: string, value: string): Promise<void>;
  unset(name: string): Promise<void>;
  /** The broker's level of the policies, with the state of the hold on deletion. */
  readonly policies: Readonly<Record<string, unknown>>;
  readonly deletionHold: DeletionHold;
  migration(): Promise<ClusterMigration | undefined>;
  setMigration(migration: ClusterMigration | undefined): Promise<void>;
}

/** What is kept by name, and means something to whoever reads it. */
export interface NamedRecords {
  all(): Promise<Record<string, Record<string, unknown>>>;
  get(name: string): Promise<Record<string, unknown> | undefined>;
  set(name: string, record: Record<string, unknown>): Promise<void>;
  /** False when there is none. */
  delete(name: string): Promise<boolean>;
}

/** Clusters, tenants and namespaces as stored. Errors: `directoryErrors` in cluster/policies/errors.ts. */
export interface Directory {
  clusters(): Promise<string[]>;
  cluster(name: string): Promise<Record<string, unknown> | undefined>;
  /** Calls `listener` when the cluster's record may have changed. */
  watchCluster(name: string, listener: () => void): { stop(): void };
  createCluster(name: string, data: Record<string, unknown>): Promise<void>;
  updateCluster(name: string, data: Record<string, unknown>): Promise<void>;
  /** `DIRECTORY_CLUSTER_IN_USE` while tenants or namespaces name it. */
  deleteCluster(name: string): Promise<void>;
  /** The other clusters to which a topic, partition or partitioned topic is replicated, by its stored policies. */
  remoteClustersOf(name: TopicName): Promise<string[]>;
  /** The topic-level policies of a topic, partition or partitioned topic, without loading it. */
  topicPolicies(name: TopicName): Promise<Readonly<Record<string, unknown>>>;
  /** Brokers that fail together. */
  failureDomains(cluster: string): NamedRecords;
  /** Which brokers serve which namespaces. */
  isolationRules(cluster: string): NamedRecords;
  /** Of each anti-affinity group its namespaces, with their bundles. */
  antiAffinityGroups(): Promise<ReadonlyMap<string, ReadonlyMap<string, readonly string[]>>>;
  readonly resourceGroups: NamedRecords;
  readonly resourceQuotas: NamedRecords;
  /** Where bundles (`tenant/namespace/0x..._0x...`) are to be served, as `{brokerId}`; for all others their hash decides. */
  readonly bundlePlaces: NamedRecords;
  tenants(): Promise<string[]>;
  tenant(name: string): Promise<TenantInfo | undefined>;
  createTenant(name: string, info: TenantInfo): Promise<void>;
  /** `check` sees what the update replaces, and may refuse it. */
  updateTenant(name: string, info: TenantInfo, check?: (before: TenantInfo) => void): Promise<void>;
  /** By compare-and-set. */
  updateIssuers(tenant: string, change: (issuers: Issuers) => Issuers): Promise<void>;
  /** `DIRECTORY_TENANT_NOT_EMPTY`. */
  deleteTenant(name: string): Promise<void>;
  /** `tenant/namespace`, sorted; `DIRECTORY_TENANT_NOT_FOUND`. */
  namespaces(tenant: string): Promise<string[]>;
  /** Pulsar's Policies object (2.5.3) as stored, or undefined. */
  namespace(namespaceName: string): Promise<Record<string, unknown> | undefined>;
  /** Adds the grants that are stored apart from these policies: at least those on `topic`, or all. */
  withTopicGrants(namespaceName: string, policies: Record<string, unknown>, topic?: string): Promise<Record<string, unknown>>;
  /** The reverse of {@link withTopicGrants}: stores many grants apart, and returns the record for the namespace. */
  storablePolicies(namespaceName: string, policies: Record<string, unknown>): Promise<Record<string, unknown>>;
  /** Changes the grants on each item's topic, by compare-and-set. `change` returns nothing to leave them. */
  updateTopicGrants<T extends { readonly topic: string }>(
    namespaceName: string,
    items: readonly T[],
    change: (policies: Readonly<Record<string, unknown>>, item: T) => Readonly<Record<string, unknown>> | undefined,
  ): Promise<void>;
  /** With `inheritsGroup`, it joins a resource group if all namespaces of its tenant are in one, or the last one was. */
  createNamespace(namespaceName: string, policies: Record<string, unknown>, options?: { inheritsGroup: boolean }): Promise<void>;
  /** By compare-and-set: `change` may run more than once. What is undefined goes. `DIRECTORY_NAMESPACE_NOT_FOUND`. */
  updateNamespace(namespaceName: string, change: (policies: Record<string, unknown>) => Record<string, unknown>): Promise<void>;
  /** `DIRECTORY_NAMESPACE_NOT_FOUND`, `DIRECTORY_NAMESPACE_NOT_EMPTY`. */
  deleteNamespace(namespaceName: string): Promise<void>;
}

export interface TenantInfo {
  adminRoles: readonly string[];
  allowedClusters: readonly string[];
  /** Changed only by {@link Directory.updateIssuers}. */
  issuers?: Issuers;
}

/** The public keys (PEM) that sign a tenant's user tokens, by name. Persisted. */
export type Issuers = Readonly<Record<string, string>>;

/** What every HTTP request and WebSocket to another broker adds to its options; nothing where connections are plain. */
export interface ToBrokers {
  /** An agent would open connections by itself. */
  readonly agent?: undefined;
  readonly createConnection?: NonNullable<RequestOptions['createConnection']>;
}

export interface DeletionHold {
  read(): Promise<HoldRecord | undefined>;
  /** Does nothing without a hold. `isFinal` also ends the period in which lost subscriptions can return. */
  release(options: { readonly isFinal: boolean }): Promise<void>;
}
