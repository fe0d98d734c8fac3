import type { RequestOptions } from 'node:http';
import type { DiskSpace } from '@daybook/ledger';
import type { BookieMember, BookieRegistry } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import type { LedgerId, LedgerMetadata, TopicName } from '@daybook/proto';
import type { DaybookError } from '@daybook/runtime';
import type { MessageMemory } from '../memory/message-memory.ts';
import type { Accounts } from './accounts.ts';
import type { ClientCalls } from './admin-calls.ts';
import type { CallRequest } from './calls.ts';
import type { Layout } from './scalable-topics.ts';
import type { Caller, LoadedTopic } from './topic.ts';
import type { Transactions } from './transactions.ts';

/** What every layer may ask of its broker. `BrokerServices` and `BrokerApi` add the services of the higher layers. */
export interface BrokerCore {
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
  readonly topics: Topics;
  readonly partitionedTopics: PartitionedTopics;
  /** Where the metadata is, for people and tools. */
  readonly metadataStoreUrl: string;
  readonly transactions: Transactions;
  readonly toBrokers: ToBrokers;
  readonly bookies: BookieRegistry;
  /** A ledger's record: who has its entries. `LEDGER_NOT_FOUND`. */
  ledgerMetadata(ledgerId: LedgerId): Promise<LedgerMetadata>;
  /** The front end provides the calls to other brokers when it starts. */
  usePeers(peers: PeerServices): void;
  /** Ids of all live brokers, sorted. */
  liveBrokers(): Promise<readonly string[]>;
  /** The broker that leads (does the cluster-wide chores), if known. */
  leaderBroker(): Promise<string | undefined>;
  /** Which broker serves a topic; when nobody does, one is chosen. `claim` false: only says who would, without loading anything. */
  owner(name: TopicName): Promise<Owner>;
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

export interface Owner {
  brokerId: string;
  isSelf: boolean;
}

/** The part of `ServedTopics` that lower layers use. */
export interface Topics {
  /**
   * Loads a topic. With `create` it is made when it is new (`TOPIC_NAMESPACE_NOT_FOUND`, `TOPIC_RECENTLY_DELETED`); otherwise `TOPIC_NOT_FOUND`. Claims the
   * ownership first: `TOPIC_OWNED_ELSEWHERE`, `TOPIC_UNAVAILABLE`.
   */
  load(name: TopicName, options: { create: boolean }, caller?: Caller): Promise<LoadedTopic>;
  exists(name: TopicName): Promise<boolean>;
}

/** The part of `StoredPartitions` that lower layers use. */
export interface PartitionedTopics {
  find(name: TopicName): Promise<PartitionedTopic | undefined>;
  /** `TOPIC_EXISTS`, `TOPIC_NAMESPACE_NOT_FOUND`, `TOPIC_PARTITIONS_INVALID`. */
  create(name: TopicName, partitions: number, properties: ReadonlyMap<string, string>, caller: Caller): Promise<void>;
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
  /** Its latest earlier numbers of partitions, oldest first. Releases before 0.8.0 do not record them. */
  readonly formerCounts?: readonly { readonly partitions: number; readonly untilMs: number }[];
  /** A client has created it by using it. Releases before 0.8.0 do not record that. */
  readonly isAutomatic?: boolean;
  /** Oldest first. */
  readonly growths?: readonly Growth[];
  /** Undefined while they are stored only on its partitions. */
  readonly policies?: Readonly<Record<string, unknown>>;
  readonly properties: ReadonlyMap<string, string>;
}

export interface TenantInfo {
  adminRoles: readonly string[];
  allowedClusters: readonly string[];
  /** Changed only by `StoredDirectory.updateIssuers`. */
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
