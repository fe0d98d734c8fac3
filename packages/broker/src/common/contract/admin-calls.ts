import type { EntryId, LedgerId, Position } from '@daybook/proto';
import type { OffloadRequest, OffloadStatus } from '../../storage/offload/offload-api.ts';
import type { SweepRequest } from './bookie-operations.ts';
import type { ConnectionList } from './connections.ts';
import type { MessageRef, RedriveRequest, RedriveStatus, Sender } from './dead-letters.ts';
import type { History, NamespaceMetrics, Survey, SurveyRequest, TopicRow } from './diagnosis.ts';
import type { Identity } from './gate.ts';
import type { HistoryCalls, InboxCalls } from './history.ts';
import type { FoundKeys, Resends, StoredSends } from './idempotency.ts';
import type { JobCalls, SlotsAnswer, SlotsQuestion } from './jobs.ts';
import type { QuotaValues } from './quotas.ts';
import type { ScanRequest, ScanResult } from './scan.ts';
import type { InitialPosition } from './topic.ts';
import type { TopicStats } from './topic-stats.ts';

type Properties = readonly (readonly [string, string])[];

/** A change that applies to a plain topic, or to every partition or segment of a topic. Persisted in plans. */
export type Action =
  | {
      readonly kind: 'subscribe';
      readonly subscription: string;
      readonly initial: InitialPosition;
      /** See `SubscribeOptions`. */
      readonly isStartUnnamed?: boolean;
      readonly isReplicated: boolean;
      readonly properties: Properties | undefined;
    }
  /** Sets the fields that are given. */
  | {
      readonly kind: 'annotate';
      readonly subscription: string;
      readonly isReplicated?: boolean;
      readonly properties?: Properties;
      /** A new filter may reject unconsumed messages. */
      readonly mayDiscard?: boolean;
      /** The filter of the user token that asks for the change. */
      readonly imposedFilter?: string | undefined;
    }
  | {
      readonly kind: 'unsubscribe';
      readonly subscription: string;
      readonly isForced: boolean;
      /** The consumer that asks for it, and may be connected. */
      readonly consumerName?: string | undefined;
      /** Only if every partition has found it inactive for long enough. */
      readonly isExpiry?: true;
      /** The subscription is deleted only if it still has this incarnation tag. */
      readonly tag?: string | undefined;
      /** Only if it has no backlog. */
      readonly ifConsumed?: boolean;
    }
  /** `starts` are exceptions, by segment id. */
  | {
      readonly kind: 'seek';
      readonly subscription: string;
      readonly publishTimeMs: number;
      /** Skips no unacknowledged message. */
      readonly isReplay?: boolean;
      readonly starts?: Readonly<Record<number, InitialPosition>>;
    }
  | { readonly kind: 'skip'; readonly subscription: string }
  /** Without a subscription, on all. */
  | { readonly kind: 'expire'; readonly subscription: string | undefined; readonly publishTimeMs: number }
  | { readonly kind: 'truncate' }
  | { readonly kind: 'terminate'; readonly producer?: ExclusiveProducer };

/** An explicit retention, the compacted view, or the rule that keeps what was passed over. */
export type Keeper = 'retention' | 'compaction' | 'unreceived';

/** A producer that terminates its topic, unless another one has had exclusive access since. */
export interface ExclusiveProducer {
  readonly epoch: number;
  /** The partition or segment that has this epoch. */
  readonly lock?: number;
  /** Set unless it is an admin. The topic must then be in use by this role alone. */
  readonly role: string | undefined;
}

/** Where a subscription is to continue, and which one. It is fixed in advance, so that a late step drops no later message. */
export type Mark = readonly [LedgerId, EntryId, subscriptionId: number];

/** One partition's part of a stored operation. It has no effect once the operation has ended. */
export interface Step {
  readonly operationId: string;
  readonly mark: Mark;
}

export interface StatsOptions {
  readonly excludePublishers?: boolean;
  readonly excludeConsumers?: boolean;
  readonly getEarliestTimeInBacklog?: boolean;
}

/** The calls that read or maintain a loaded topic. */
export interface LoadedTopicCalls extends HistoryCalls, InboxCalls, JobCalls {
  stats(body: StatsOptions): Promise<TopicStats>;
  /** The result is Pulsar's PersistentTopicInternalStats. */
  internalStats(body: { readonly withMetadata: boolean }): Promise<object>;
  /** The result is Pulsar's ManagedLedgerInfo. */
  internalInfo(body: object): Promise<object>;
  /** Without `isSuperuser`, the result hides the addresses of remote clusters. */
  explain(body: { readonly isSuperuser: boolean }): Promise<object>;
  explainSubscription(body: { readonly subscription: string }): Promise<object>;
  subscriptions(body: object): Promise<readonly string[]>;
  notes(body: { readonly subscription: string }): Promise<{ readonly properties: Properties; readonly isReplicated: boolean }>;
  bytesFrom(body: { readonly from: InitialPosition }): Promise<number>;
  /** Whether it is terminated, retains nothing, and may be deleted for that. */
  isFinished(body: object): Promise<boolean>;
  unconsumedCount(body: object): Promise<number>;
  /** What keeps messages that no subscription is owed. It needs the feature `keptBy`. */
  keptBy(body: object): Promise<Keeper[]>;
  /** It needs the feature `keySlots`. */
  keySlots(body: SlotsQuestion): Promise<SlotsAnswer>;
  scan(body: ScanRequest): Promise<ScanResult>;
  /** With `isForChange`, a partition first rereads the policies of its topic. */
  policies(body: { readonly isForChange?: boolean }): Promise<Readonly<Record<string, unknown>>>;
  /** Without a value, it removes the policy. */
  setPolicy(body: { readonly key: string; readonly value?: unknown; readonly expected?: Readonly<Record<string, unknown>> }): Promise<void>;
  /** Whether it holds dead letters, which an inherited expiry does not reach. */
  isExemptFromExpiry(body: object): Promise<boolean>;
  compact(body: object): Promise<void>;
  trim(body: object): Promise<void>;
  offload(body: OffloadRequest): Promise<void>;
  offloadStatus(body: object): Promise<OffloadStatus & { readonly isEnabled: boolean }>;
  /** Without a change, it only returns the status. */
  redrive(body: { readonly change?: RedriveRequest | 'cancel' | undefined }): Promise<RedriveStatus>;
}

/** Administration at a topic's owner. These calls are retried only if they have not reached the topic. */
export interface TopicCalls extends LoadedTopicCalls {
  /** Changes no message or subscription, and rejects if `apply` would be refused. */
  check(body: { readonly action: Action }): Promise<Mark>;
  /** Resolves with the last position for `terminate`. */
  apply(body: { readonly action: Action; readonly step?: Step | undefined }): Promise<Position | null>;
  /** Of producers, consumers and inbound replicators. With `ifConsumed`, it rejects if there are unconsumed messages. */
  connectionsCount(body: { readonly ifConsumed?: boolean | undefined }): Promise<number>;
  /** Whether one of the roles has used a subscription. Null if no role has, or if it does not exist. */
  isUsedBy(body: { readonly subscription: string; readonly roles: readonly string[] }): Promise<boolean | null>;
  /** Records that a role uses a subscription. */
  recordUse(body: { readonly subscription: string; readonly role: string }): Promise<void>;
  /** By producer name, in decimal. */
  lastSequenceIds(body: object): Promise<Record<string, string>>;
  /** The entries that hold any of these messages. */
  storedSends(body: Resends): Promise<StoredSends[]>;
  /** Looks up idempotency keys for another partition, which knows of so many `partitions`. */
  findKeys(body: { readonly digests: readonly string[]; readonly partitions: number }): Promise<FoundKeys>;
  /** Deletes a plain topic or one partition. */
  delete(body: { readonly force: boolean; readonly ifConsumed?: boolean | undefined }): Promise<void>;
  /** Called on the topic itself, whose owner then refuses automatic creation for a while. */
  deletePartitioned(body: { readonly force: boolean; readonly ifConsumed?: boolean | undefined }): Promise<void>;
  /** Rejects if a partition has unconsumed messages, or could confirm one during this operation. */
  prepareDeletion(body: { readonly operationId: string; readonly force: boolean }): Promise<void>;
  /** Applies a step of a change to a namespace. It rejects if the subscription has another id by now. */
  applyMarked(body: { readonly action: Action; readonly mark: Mark }): Promise<void>;
  unload(body: object): Promise<void>;
  /** See `DeadLetterPublisher`. Each entry is a message in its stored form, in base64. */
  findLetters(body: {
    readonly sender: Sender;
    readonly wanted: readonly string[];
    readonly cancels?: boolean | undefined;
  }): Promise<readonly string[]>;
  storeLetters(body: { readonly sender: Sender; readonly positions: readonly MessageRef[]; readonly entries: readonly string[] }): Promise<void>;
}

/** A namespace, or one of its bundles. */
export interface NamespacePart {
  readonly namespaceName: string;
  readonly bundle?: string | undefined;
}

/** Clears or deletes a subscription on every topic that has it. Without a subscription, `skip` clears all of them. */
export interface NamespaceChange extends NamespacePart {
  readonly kind: 'skip' | 'unsubscribe';
  readonly subscription: string | undefined;
}

/** One subscription's part of a {@link NamespaceChange}. Persisted in plans. */
export type NamespaceStep = readonly [topic: string, incarnation: string, subscription: string, Mark];

/** The calls about a broker's client connections. */
export interface ClientCalls {
  connections(body: { readonly filter: string; readonly protocol: string | undefined }): Promise<ConnectionList>;
  disconnectConsumers(body: { readonly topic: string; readonly subscription: string }): Promise<void>;
}

/** The calls that describe a broker's topics without loading any. */
export interface ReportCalls {
  /** The survey covers what this identity may see. */
  survey(body: { readonly purpose: SurveyRequest['purpose']; readonly identity: Identity }): Promise<Survey>;
  /** Without topics, the history is the sum over all. */
  history(body: { readonly topics: readonly string[] | undefined }): Promise<History>;
  namespaceMetrics(body: object): Promise<NamespaceMetrics[]>;
  topicRows(body: { readonly tenant: string | undefined; readonly filter: string }): Promise<TopicRow[]>;
}

/** What every broker does for its own topics. Each call may be repeated. */
export interface BrokerCalls extends ClientCalls, ReportCalls {
  /** The non-persistent topics that it serves. */
  liveTopics(body: { readonly namespaceName: string }): Promise<string[]>;
  /** Tells its readers which entries they have passed, without the usual delay. */
  tellPositions(body: object): Promise<void>;
  /** Rereads the policies of a partitioned topic. */
  refreshPolicies(body: { readonly topic: string }): Promise<void>;
  /** Applies the stored replication clusters. */
  applyClusters(body: { readonly namespaceName: string; readonly topic: string | undefined }): Promise<void>;
  usage(body: { readonly tenant: string }): Promise<QuotaValues>;
  unload(body: NamespacePart): Promise<void>;
  /** Deletes what its topics no longer keep. Resolves with the obstacles, or with null if it has to be asked again. */
  sweep(body: SweepRequest): Promise<readonly string[] | null>;
  /** Rejects if one of its topics would refuse the change. */
  checkNamespace(body: NamespaceChange): Promise<NamespaceStep[]>;
}
