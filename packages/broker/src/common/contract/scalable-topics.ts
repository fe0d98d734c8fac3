import type { Position } from '@daybook/proto';
import type { TextPairs } from './backups.ts';
import { defineRequestErrors } from './request-errors.ts';
import type { NewSubscription } from './topic.ts';

/*
 * Scalable topics: docs/internals/scalable-topics.md. A scalable topic is a partitioned topic with a layout, and segment N is
 * its partition N. So segments share the topic's policies, grants, schemas and quotas as partitions do.
 */

/** Inclusive, within 0 to 65535. */
export interface HashRange {
  readonly start: number;
  readonly end: number;
}

/** Persisted, under Pulsar's names. */
export interface Segment {
  readonly segmentId: number;
  readonly hashRange: HashRange;
  readonly state: 'ACTIVE' | 'SEALED';
  /** Pruned segments leave both lists. */
  readonly parentIds: readonly number[];
  readonly childIds: readonly number[];
  readonly createdAtEpoch: number;
  readonly createdAtMs: number;
  readonly sealedAtEpoch?: number;
  readonly sealedAtMs?: number;
  readonly bucketsCount: number;
  /** A partition from before the topic was migrated. Any key may be in it. */
  readonly isLegacy?: boolean;
  /** A reconciliation has recovered it without its range, so `hashRange` has all hashes. */
  readonly isRangeUnknown?: boolean;
}

/** A change that has begun. It is never undone, and any broker may complete it. Persisted. */
export interface PendingChange {
  readonly parentIds: readonly number[];
  /** They exist as topics, but no client may use them yet. */
  readonly children: readonly Segment[];
}

/** The active segments cover the hash space exactly. Persisted. */
export interface Layout {
  readonly epoch: number;
  readonly nextSegmentId: number;
  /** By ascending id, so parents come before their children. */
  readonly segments: readonly Segment[];
  readonly pending?: PendingChange | undefined;
  /** When each kind of change last began, for the cooldowns. */
  readonly changedAtMs?: Readonly<Partial<Record<LayoutChange['kind'], number>>> | undefined;
  /** The segments that a restore has yet to reach. The layout does not change meanwhile. */
  readonly unrestoredIds?: readonly number[] | undefined;
  /** Pruned segments whose logs may still exist. */
  readonly prunedIds?: readonly number[] | undefined;
  /** The most recently pruned segments, in that order. They tell whether a reader has missed anything. */
  readonly prunedSegments?: readonly PrunedSegment[] | undefined;
  /** The active segments take no more messages, and are never replaced. */
  readonly isTerminated?: boolean;
}

/** What retention has deleted from a segment. Both are absent if it has deleted nothing. */
export interface Trimmed {
  readonly lastTrimmed?: Position | undefined;
  readonly publishTimeMaxMs?: number | undefined;
}

export type PrunedSegment = Pick<Segment, 'segmentId' | 'childIds'> & Trimmed;

export type LayoutChange =
  | { readonly kind: 'split'; readonly segmentId: number; readonly childIds?: readonly number[] }
  | { readonly kind: 'merge'; readonly segmentIds: readonly [number, number] }
  | { readonly kind: 'rebucket'; readonly segmentId: number; readonly bucketsCount: number };

export interface SubscriptionTemplate {
  readonly name: string;
  readonly notes: readonly (readonly [string, string])[];
  /** A user token has used it. */
  readonly isOfUser?: boolean;
  /** The cursor properties that children inherit, with 64-bit integers as values. Release 0.7.0 knows only `isOfUser`. */
  readonly properties?: TextPairs;
}

/** What children take over from their parents, besides subscriptions. */
export interface Inheritance {
  /** Properties of the log. */
  readonly properties?: TextPairs;
  readonly isCompacted?: boolean | undefined;
  /** How often exclusive access has been taken. */
  readonly producerEpoch?: number | undefined;
  /** The name of the WebSocket producer that has it now. */
  readonly exclusiveProducer?: string | undefined;
}

/** Keys, each with the time when a broker stored its tombstone, and whether a new value has followed that. */
export type DeletedKeys = readonly (readonly [key: string, storedAtMs: number, hasNewValue?: boolean])[];

/** Where a listing of a log's keys continues: in the compacted view that ended at this time, or in the log after it. */
export interface KeyCursor {
  readonly viewEndedMs: number;
  readonly isInView: boolean;
  readonly after: Position;
}

export type StoredMessageKey = readonly [key: string, storedAtMs: number, isTombstone: boolean];

export interface KeyPage {
  readonly keys: readonly StoredMessageKey[];
  /** Absent on the last page. */
  readonly next?: KeyCursor;
}

export interface SegmentReport extends Inheritance {
  readonly isTerminated: boolean;
  /** A restore has filled it recently, and may not have reached the other segments yet. */
  readonly isJustRestored: boolean;
  /** Messages and bytes since it was loaded, by the rate that they make up. */
  readonly totals: Readonly<Record<'MsgRateIn' | 'MsgRateOut' | 'BytesRateIn' | 'BytesRateOut', number>>;
  /** It is sealed, retention has deleted its messages, and nothing else needs it. */
  readonly isPrunable: boolean;
  readonly trimmed: Trimmed;
  /** The remote clusters that still lack some of its messages. */
  readonly unreplicatedTo?: readonly string[];
  /** The durable ones. */
  readonly subscriptions: readonly (SubscriptionTemplate & SubscriptionProgress)[];
}

export interface SubscriptionProgress {
  /** Includes what open transactions hold back. Unread entries that only the compacted view has count as one. */
  readonly backlog: number;
  readonly hasConsumers?: boolean;
  /** An Exclusive consumer has been sent the rest of this sealed segment, and has acknowledged nothing since it connected. */
  readonly isStalled?: boolean;
  /** An open transaction has acknowledged some of the backlog. */
  readonly hasPendingAcks?: boolean;
}

/** What the broker of a segment does for any other broker. Each call may be repeated. Bodies and results travel as JSON. */
export interface SegmentCalls {
  inspect(body: object): Promise<SegmentReport>;
  /** Creates the missing subscriptions at the earliest message. */
  prepare(body: Inheritance & { readonly subscriptions: readonly SubscriptionTemplate[] }): Promise<void>;
  /** Those of the keys whose last message here is a value of that time or earlier. Also for a partition. */
  keysWithValues(body: { readonly keys: DeletedKeys }): Promise<string[]>;
  /** The keys of the messages that a compacted reader may get, one page at a time. A key may come again. Also for a partition. */
  storedKeys(body: { readonly from?: KeyCursor | undefined }): Promise<KeyPage>;
  /** Creates a subscription unless it exists, within the topic's limits. */
  subscribe(body: Omit<SpreadOptions, 'asOf'> & { readonly subscription: string; readonly initial: 'earliest' | 'latest' }): Promise<void>;
  /** Whether the topic's waiting messages are for this subscription. */
  isFirst(body: { readonly subscription: string; readonly isUsersFilter: boolean }): Promise<boolean>;
  /** Deletes the log of a segment that the layout lists as pruned. */
  remove(body: object): Promise<void>;
  /** Called on the topic itself, so it reaches the controller: splits, merges and prunes if that is due. */
  evaluate(body: object): Promise<void>;
  /** The highest sequence id that deduplication knows of a producer, in decimal; null if it knows none. */
  lastSequenceId(body: { readonly producerName: string }): Promise<string | null>;
  /** Terminates the segment, after the receipts of everything that it has stored. */
  seal(body: object): Promise<SegmentReport>;
}

/** Pulsar 5's client sets this to `true` in the metadata of its producers and queue consumers on ordinary topics. */
export const managedKey = '__pulsar.v5.managed';

export const scalableErrors = defineRequestErrors('SCALABLE', {
  INVALID: { status: 412, retry: 'never', text: (why: string) => why },
  SEGMENT_NOT_FOUND: { status: 404, retry: 'never', text: (segmentId: number) => `the topic has no segment ${segmentId}` },
  CHANGING: { status: 409, retry: 'later', text: () => 'another split, merge or operation on the topic is in progress' },
  NOT_APPLICABLE: { status: 405, retry: 'never', text: (what: string, topic: string) => `${what} is not possible on the scalable topic ${topic}` },
});

export interface SpreadOptions extends NewSubscription {
  /** The layout to which `start` refers. */
  readonly asOf?: Layout | undefined;
  /** The consumer reads compacted, so expiry must not move the subscription in segments that it has not reached yet. */
  readonly isCompacted?: boolean | undefined;
}
