import type { Position } from '@daybook/proto';
import type { StoredEntry } from '../../storage/managed-ledger-api.ts';
import type { AttemptsRecord } from './jobs.ts';
import { defineRequestErrors } from './request-errors.ts';
import type { MessageIds } from './topic.ts';
import type { TransactionId } from './transactions.ts';

export const backupErrors = defineRequestErrors('BACKUP', {
  NOT_FOUND: { status: 'internal', retry: 'never', text: (location: string, what: string) => `${location} has no ${what}` },
  NOT_CHOSEN: {
    status: 'internal',
    retry: 'never',
    text: (location: string, what: string) => `${location} has ${what}: see daybook backup list, and name a backup with --id`,
  },
  DAMAGED: {
    status: 'internal',
    retry: 'never',
    text: (id: string, why: string) => `backup ${id} cannot be restored, and nothing was written: ${why}`,
  },
  TRIMMED: {
    status: 409,
    retry: 'never',
    text: (topic: string) => `messages of ${topic} were deleted before they could be copied: run the command again`,
  },
  TARGET_NOT_EMPTY: {
    status: 409,
    retry: 'never',
    text: (what: string) => `the target is not empty (${what}): restore into a new standalone or cluster, or use --namespace or --topic`,
  },
  TOPIC_NOT_EMPTY: {
    status: 409,
    retry: 'never',
    text: (topic: string) => `${topic} has messages: export them if they are needed, delete the topic and run the command again`,
  },
  RESTORE_UNFINISHED: {
    status: 409,
    retry: 'never',
    text: (id: string) => `the cluster has an unfinished restore: continue it with daybook restore --id ${id}`,
  },
  LOAD_CONFLICT: { status: 409, retry: 'never', text: (topic: string, why: string) => `cannot write to ${topic}: ${why}` },
  ENTRY_TOO_LARGE: {
    status: 413,
    retry: 'never',
    text: (topic: string, bytes: number, max: number) =>
      `an entry of ${topic} has ${bytes} bytes, and maxMessageSize is ${max}: raise it (on Apache bookies, nettyMaxFrameSizeBytes) and run the command again`,
  },
  INVALID: { status: 400, retry: 'never', text: (why: string) => `invalid backup request: ${why}` },
});

/** A hold lapses unless it is renewed within this time. */
export const holdLeaseMs = 15 * 60_000;
/** Before every entry of every topic. */
export const origin = { ledgerId: -1, entryId: -1 } as Position;

/** Stands for the start of a transaction log. */
export const noTransactions: TransactionMark = { replayAfter: origin, end: origin };

export type TextPairs = readonly (readonly [name: string, value: string])[];

export function asText(numbers: ReadonlyMap<string, bigint>): TextPairs {
  return Array.from(numbers, ([name, value]) => [name, String(value)]);
}

export function asNumbers(pairs: TextPairs): Map<string, bigint> {
  return new Map(pairs.map(([name, value]) => [name, BigInt(value)]));
}

export interface CompletedBackup {
  readonly id: string;
  /** A path or `s3://` URL. */
  readonly location: string;
}

/* Manifests contain the following types as JSON. Persisted. */

export interface Definitions {
  readonly clusterName: string;
  /** Distinguishes clusters of one name. Absent if the source ran release 0.3.0, like `nextLedgerId`. */
  readonly clusterId?: string | undefined;
  /** No ledger had this id or a higher one. */
  readonly nextLedgerId?: number | undefined;
  /** Metadata keys and their JSON values, parents first. */
  readonly records: TextPairs;
}

export interface CursorState {
  readonly name: string;
  readonly markDelete: Position;
  readonly acknowledged: readonly (readonly [after: Position, upTo: Position])[];
  /** Partly acknowledged batches, with the indexes that are still unacknowledged. */
  readonly batches: readonly (readonly [entry: Position, pending: readonly number[]])[];
  /** The values are 64-bit integers. */
  readonly properties: TextPairs;
  readonly notes: TextPairs;
  /** The failed jobs, by the names of their records. Backups of 0.6.0 have none. */
  readonly attempts?: readonly (readonly [name: string, record: AttemptsRecord])[] | undefined;
  /** The records of the cancelled jobs. Backups of 0.7.0 have none. */
  readonly cancellations?: TextPairs | undefined;
  /** The acknowledgements of the backup's transactions that ended after the rest was recorded. */
  readonly committed?: readonly CommittedAck[] | undefined;
}

export interface CommittedAck {
  readonly message: Pick<MessageIds, 'ledgerId' | 'entryId' | 'batchIndexes' | 'batchSize'>;
  readonly isCumulative: boolean;
}

/** For each coordinator, which transactions had committed at one moment: those with lower numbers than the next, apart from the listed ones. */
export type TransactionCut = readonly { readonly nextNumber: number; readonly uncommitted: readonly TransactionId[] }[];

/** Positions in a topic's transaction log. */
export interface TransactionMark {
  /** A snapshot of the open transactions follows it. */
  readonly replayAfter: Position;
  readonly end: Position;
}

/** What a transaction has done on one topic. */
export interface CommittedTransaction {
  readonly id: TransactionId;
  readonly positions: readonly Position[];
  readonly acks: readonly (CommittedAck & { readonly subscription: string })[];
}

/** What tells a log from all others, also in other clusters. */
export interface LogIdentity {
  readonly instanceId: string;
  readonly clusterName: string;
  /** Of its topic. */
  readonly incarnation?: string | undefined;
  readonly created?: string | undefined;
}

/** A log whose committed messages up to `upTo` have been restored. */
export interface LogSource extends LogIdentity {
  readonly upTo: Position;
}

/** Idempotency keys, as lines of `record-pages.ts`. */
export interface KeysPage {
  readonly lines: string;
  /** Names the next page. The last one has none. */
  readonly next?: number | undefined;
}

export interface TopicStart {
  /** Distinguishes topics that have had the same name. */
  readonly created: string;
  /** Before the first entry of the log. Only the compacted view has older ones. */
  readonly start: Position;
  /** Absent in backups of release 0.3.0. */
  readonly lastTrimmed?: Position | undefined;
  readonly isCompacted: boolean;
  readonly cursors: readonly CursorState[];
  /** The id of an unfinished restore or migration into the topic. */
  readonly restoreId?: string | undefined;
  /** Set while an import into the topic is unfinished. */
  readonly isLoading?: true;
  /** Absent if no transaction has used the topic. */
  readonly transactionMark?: TransactionMark | undefined;
}

export interface TopicEnd {
  readonly end: Position;
  /** No entry up to here belongs to an open transaction. */
  readonly lastStable: Position;
  readonly uncommitted: readonly Position[];
  readonly properties: TextPairs;
  readonly sequenceIds: TextPairs;
  readonly isTerminated: boolean;
  /* A broker of release 0.7.0 reports none of the following. */
  /** The transactions that have committed since the mark of the topic's start, if the caller has named one. */
  readonly committed?: readonly CommittedTransaction[];
  /** The subscriptions on which those have acknowledged, without their acknowledgements. */
  readonly cursors?: readonly CursorState[];
  /** This log, followed by those that it was restored from. */
  readonly sources?: readonly LogSource[];
  /** Idempotency keys may have outlived their messages. */
  readonly hasTrimmedKeys?: boolean;
}

export interface EntryRange {
  readonly created: string;
  readonly after: Position;
  readonly upTo: Position;
  /** Reads the compacted view instead of the log. */
  readonly isCompacted: boolean;
}

export interface EntryPage {
  /** Without those of aborted transactions. */
  readonly entries: readonly StoredEntry[];
  /** The next page starts after this position. */
  readonly reached: Position;
}

/** A load writes entries to a topic unchanged, for a restore or an import. */
export interface LoadStatus {
  /** Of the unfinished or the last finished load. */
  readonly id: string | undefined;
  readonly isLoading: boolean;
  readonly startedMs: number;
  /** What the unfinished load has stored; without one, the size of the topic. */
  readonly entriesCount: number;
  /** Includes the compacted view. Only from `ClusterBackups.loadStatus`. */
  readonly hasMessages?: boolean;
  /** The progress of a migration that release 0.4.0 began. */
  readonly note?: string;
}

export interface RestoredState extends Pick<TopicEnd, 'sequenceIds' | 'isTerminated'> {
  readonly cursors: readonly CursorState[];
}

export interface RestoreRequest extends Definitions {
  /** The topics and partitions that will be restored with their message ids. */
  readonly topics?: readonly string[] | undefined;
  /** Restores only this, into a cluster that may be in use. */
  readonly scope?: { readonly namespace: string; readonly topic?: string | undefined } | undefined;
}

export interface RestorePlan {
  /** Empty topics that have the name of a partitioned one. The caller deletes them through their owners. */
  readonly displaced: readonly string[];
  /** The namespace of the scope existed, and has kept its policies. */
  readonly isNamespaceKept: boolean;
}

export interface RestoredTopic {
  readonly properties: TextPairs;
  /** Entries up to here go to the compacted view. */
  readonly lastTrimmed?: Position | undefined;
}
