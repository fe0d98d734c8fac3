/* Groups of Pulsar 5's ordered consumers: docs/internals/scalable-topics.md. Bodies and results travel as JSON. */

/** A stream group has a subscription and keeps key order. A checkpoint group only divides the segments among readers. */
export type GroupKind = 'STREAM' | 'CHECKPOINT';

export interface AssignedSegment {
  readonly segmentId: number;
  readonly hashRange: { readonly start: number; readonly end: number };
  readonly isLegacy: boolean;
  /** Set if several consumers share the segment by its entry buckets. */
  readonly bucketsCount?: number;
}

export interface Assignment {
  readonly epoch: number;
  readonly segments: readonly AssignedSegment[];
}

export interface Registration {
  readonly subscription: string;
  readonly consumerName: string;
  /** Tells this registration from others under the same name. */
  readonly token: string;
}

/** `lost`: this controller does not know the registration, so the consumer's broker has to register it again. */
export type MemberState =
  { readonly is: 'assigned'; readonly version: number; readonly assignment: Assignment } | { readonly is: 'unchanged' | 'lost' | 'topic-deleted' };

/** What a topic's controller does for the broker that a consumer is connected to. Each call may be repeated. */
export interface GroupCalls {
  join(body: Registration & { readonly kind: GroupKind }): Promise<MemberState | { readonly is: 'busy'; readonly why: string }>;
  /** Waits a few seconds for an assignment with another version. A consumer counts as connected while these calls arrive. */
  poll(body: Registration & { readonly version: number }): Promise<MemberState>;
  /** Unless `isFinal`, the consumer keeps its segments for the grace period. */
  leave(body: Registration & { readonly isFinal: boolean }): Promise<void>;
}
