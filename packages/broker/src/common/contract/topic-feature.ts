import type { Position } from '@daybook/proto';
import type { Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';

/** How replication, compaction, transactions, deduplication and dead letters follow the life of a persistent topic. */
export interface TopicFeature {
  /** Not during a restore or import. `changed` makes the topic work out again what it may delete. */
  applyPolicies?(effective: Readonly<Record<string, unknown>>, changed: () => void): void;
  /** A producer is admitted once this resolves. */
  ready?(): Promise<void>;
  /** Its cursors that count towards backlog quotas. */
  backlogCursors?(): readonly Cursor[];
  /** The TTL or a backlog quota takes these entries from each of its cursors. */
  evict?(expiredOf: (cursor: Cursor) => Expired): void;
  /** Releases the messages up to here, which are about to be deleted. */
  truncate?(upTo: Position, keepsLaterEntries: boolean): Promise<void> | void;
  /** The topic has stopped serving. Takes effect in the same turn. */
  stop?(error: Error): void;
  /** Follows {@link stop}, and waits for its own writes and side logs. */
  close?(error: Error): Promise<void> | undefined;
}
