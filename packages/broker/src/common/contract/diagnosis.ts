import type { AccessState, BookieScaling, HoldRecord, PlacementFacts } from '@daybook/metadata/internal';
import type { TopicName } from '@daybook/proto';
import type { Excess, Reason } from './explanation.ts';

export const problemsPath = '/admin/v2/broker-stats/cluster/problems';

/** Worst first. */
export const severities = ['critical', 'warning', 'info'] as const;
export type Severity = (typeof severities)[number];

/** Within a severity, problems are listed in this order: causes come before their symptoms. */
export const problemKinds = [
  'metadata-rollback',
  'metadata-unavailable',
  'broker-unavailable',
  'bookie-down',
  'deletion-hold',
  'disk-full',
  'failing-writes',
  'replication-stopped',
  'stuck-migration',
  'tenant-quota',
  'backlog-quota',
  'blocking-transaction',
  'stalled-subscription',
  'unreadable',
  'unfinished-deletion',
  'under-replicated',
  'blocked-decommission',
  'blocked-scaling',
  'shared-zone',
  'failing-offload',
  'open-metadata',
  'stale-backup',
  'clock-skew',
  'replication-lag',
  'unanswered-snapshots',
  'dead-letters',
  'growing-backlog',
  'no-consumers',
  'no-subscriptions',
  'mixed-versions',
] as const;
export type ProblemKind = (typeof problemKinds)[number];

/** A REST call that fixes a problem. */
export interface Action {
  readonly label: string;
  readonly method: 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** It cannot be undone, or it interrupts clients. */
  readonly destructive: boolean;
  /** What it does, for a confirmation. */
  readonly effect: string;
}

export interface Problem {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  readonly subject: {
    readonly [Part in 'topic' | 'subscription' | 'namespace' | 'tenant' | 'bookie' | 'broker' | 'transaction' | 'cluster']?: string;
  };
  readonly summary: string;
  readonly cause: string;
  /** In ms since 1970; null if unknown. */
  readonly since: number | null;
  readonly remedy: { readonly text: string; readonly command?: string; readonly actions: readonly Action[] };
}

export interface ProblemReport {
  /** The answering broker's time, which `since` refers to. */
  readonly atMs: number;
  /** `permitted` covers only the topics and tenants that the caller may see. */
  readonly scope: 'cluster' | 'permitted';
  /** Worst first. */
  readonly problems: readonly Problem[];
  readonly omittedCount: number;
  /** Each source that did not answer. Its problems are missing. */
  readonly incomplete: readonly string[];
  /** For superusers, if bookie autoscaling is on. */
  readonly scaling?: BookieScaling | undefined;
}

/* Surveys and histories travel between brokers as JSON. They hold durations instead of times, so clock skew does not distort them. */

/** A durable subscription of one topic or partition. A duration is absent while its condition does not hold. */
export interface SurveyedSubscription {
  readonly topic: string;
  readonly subscription: string;
  readonly isLoaded: boolean;
  /** In messages. */
  readonly backlog: number;
  /** Those of them that are not due yet. */
  readonly delayedCount?: number | undefined;
  readonly consumers: number;
  readonly rateIn: number;
  readonly ackRate: number;
  /** Messages wait in a sealed segment, which keeps ordered consumers from its children. */
  readonly holdsChildren?: boolean | undefined;
  /** Of the oldest unacknowledged message; absent if it could not be read in time. */
  readonly ageMs?: number | undefined;
  /** Messages wait, and no consumer is connected. Null if it is unknown for how long. */
  readonly unattendedMs?: number | null | undefined;
  /** Consumers are connected, and messages wait without progress. */
  readonly stalledMs?: number | undefined;
  /**
   * Set if its workers also serve other partitions or topics, which then have the same `id`: the lowest of theirs. `isBusy`: they run or
   * finish jobs here. `isFailing`: it would not help if they had time.
   */
  readonly sharedWorkers?: { readonly id: string; readonly isBusy: boolean; readonly isFailing: boolean } | undefined;
  /** Messages arrive faster than they are acknowledged. */
  readonly growingMs?: number | undefined;
  /** One open transaction holds back its messages or acknowledgements. */
  readonly blockedMs?: number | undefined;
  /** What `explain` says of a subscription that has consumers and does not move freely. */
  readonly reasons?: readonly Reason[] | undefined;
}

/** Something that is wrong with one topic or partition. */
export type TopicCondition = { readonly topic: string; readonly forMs: number | null } & (
  | { readonly kind: 'dead-letters'; readonly count: number; readonly isBeingHandled: boolean; readonly redriveError?: string | undefined }
  | {
      readonly kind: 'backlog-quota';
      readonly excess: Excess;
      /** The topic's own retention policy. Its backlog quota must stay below it. */
      readonly retention?: unknown;
      readonly slowest: string | undefined;
      readonly slowestRemote?: string | undefined;
    }
  | { readonly kind: 'failing-writes' | 'failing-offload'; readonly reason: Reason }
  | { readonly kind: 'stuck-migration'; readonly reason: Reason }
  | { readonly kind: 'unanswered-snapshots'; readonly cluster: string; readonly reason: Reason }
  | ({ readonly kind: 'replication' } & SurveyedReplicator)
);

/** A replicator that has stopped or has a backlog. Its condition's `forMs` is the age of the oldest waiting entry. */
export interface SurveyedReplicator {
  readonly cluster: string;
  readonly cursor: string;
  /** In entries. */
  readonly backlog: number;
  /** For how long it has been disconnected or paused. */
  readonly stoppedMs?: number | undefined;
  readonly reason: Reason;
}

export interface Unreadable {
  readonly topic: string;
  readonly subscription?: string | undefined;
  readonly isLoaded: boolean;
  readonly cause: string;
  readonly forMs: number;
}

/** One broker's topics, loaded or not. */
export interface Survey {
  readonly subscriptions: SurveyedSubscription[];
  readonly conditions: TopicCondition[];
  /** The largest topics that keep every message, because they have neither a subscription nor a retention. */
  readonly unsubscribed: { readonly topic: string; readonly bytes: number }[];
  /** The topics and subscriptions whose figures are missing. A broker of the previous release sends none. */
  readonly unreadable?: Unreadable[];
  /** What it does not cover. */
  readonly gaps: string[];
}

export interface SurveyRequest {
  /** Problems need only the subscriptions with a backlog. */
  readonly purpose: 'problems' | 'list';
  /** Only superusers see the addresses and records of remote clusters. */
  readonly isSuperuser?: boolean;
  maySee(topic: TopicName, subscription?: string): boolean;
}

/** Samples at equal steps, oldest first. A rate is its step's messages divided by the step. The last sample is the present, whose step is unfinished. */
export interface History {
  readonly stepMs: number;
  readonly rateIn: number[];
  readonly rateOut: number[];
  readonly backlog: number[];
}

export interface NamespaceMetrics {
  readonly metrics: Record<string, number>;
  readonly dimensions: { readonly namespace: string };
}

/** One topic in the table of all topics. For a topic that is not loaded, unknown values are null or missing. */
export type TopicRow = readonly [topic: string, ...cells: (string | number | null)[]];

/** What the metadata and this broker's own observations say about the cluster's members. */
export interface ClusterFacts {
  /** The evidence of a metadata rollback. */
  readonly rollback: string | undefined;
  readonly access?: AccessState;
  readonly hold?: HoldRecord | undefined;
  readonly lastBackup: { readonly id: string; readonly location: string; readonly completedMs: number } | undefined;
  readonly releases: readonly { readonly member: string; readonly version?: string | undefined; readonly featureLevel: number | undefined }[];
  readonly skews: readonly { readonly peer: string; readonly skewMs: number; readonly sinceMs: number }[];
  /** When a bookie last came, went or changed between writable and read-only, if this broker saw it. */
  readonly bookieChangesMs: ReadonlyMap<string, number>;
  /** `markedAtMs`, `ensembleSize` and `isOnlyMisplaced` describe one marked ledger, preferably one that lacks a replica. */
  readonly repair: {
    readonly state: 'running' | 'disabled' | 'absent';
    readonly markedAtMs: number | undefined;
    readonly ensembleSize?: number | undefined;
    readonly isOnlyMisplaced?: boolean | undefined;
  };
  /** False with an external BookKeeper. */
  readonly ownsLedgerMetadata?: boolean;
  readonly misplaced: PlacementFacts['misplaced'];
  /** The bookies that are up and have neither a zone nor a rack, if others have a zone. */
  readonly withoutZone: readonly string[];
  readonly scaling: BookieScaling | undefined;
}
