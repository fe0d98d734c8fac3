/** Why something waits, or that nothing does: a code for programs, words for people, and what they are made from. */
export interface Reason {
  readonly code: string;
  readonly text: string;
  /** What to do about it; undefined: nothing, it ends by itself or is as it should be. */
  readonly wayOut: string | undefined;
  readonly [number: string]: unknown;
}

export interface SubscriptionExplanation {
  /** Unacknowledged messages. */
  readonly backlog: number;
  /** At least one. */
  readonly reasons: readonly Reason[];
}

/** Its backlog is in entries. `ReplicatorStatus` describes the other fields. */
export interface ReplicatorExplanation extends SubscriptionExplanation {
  readonly state: string;
  readonly sinceMs: number | undefined;
  readonly oldestAgeMs: number | undefined;
  /** Only with replicated subscriptions: false while a failover would repeat messages that no snapshot covers yet. */
  readonly hasCurrentSnapshot?: boolean;
}

/** What holds up the two ends of a topic. */
export interface TopicExplanation {
  readonly publishing: readonly Reason[];
  readonly subscriptions: Readonly<Record<string, SubscriptionExplanation>>;
  /** By remote cluster; absent without replicators. */
  readonly replication?: Readonly<Record<string, ReplicatorExplanation>> | undefined;
}

/** A backlog quota that stops producers. */
export interface Excess {
  readonly action: 'producer_request_hold' | 'producer_exception';
  /** With numbers, for people. */
  readonly detail: string;
  readonly type: 'destination_storage' | 'message_age';
  /** Both in bytes or in seconds. */
  readonly limit: number;
  readonly used: number;
}
