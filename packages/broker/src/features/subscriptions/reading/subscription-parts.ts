import type { Position } from '@daybook/proto';
import type { Clock, Logger, Random } from '@daybook/runtime';
import type { OneAtATime } from '@daybook/runtime/internal';
import type { TopicLimits } from '../../../cluster/policies/topic-limits.ts';
import type { Account, Accounts } from '../../../common/contract/accounts.ts';
import type { DeadLetterPublisher } from '../../../common/contract/dead-letters.ts';
import type { InitialPosition, SeekTarget } from '../../../common/contract/topic.ts';
import type { Traffic } from '../../../common/contract/traffic.ts';
import type { TransactionId } from '../../../common/contract/transactions.ts';
import type { FairBudget, MemoryAccount } from '../../../common/memory/fair-budget.ts';
import type { KeySlots, LocalKeys } from '../../../common/rules/key-slots.ts';
import type { Cursor, ManagedLedger } from '../../../storage/managed-ledger-api.ts';
import type { CompactedView } from './compacted-view.ts';
import type { TailFeed } from './tail-feed.ts';
import type { TopicIndex } from './topic-index.ts';

export interface DispatchLimits {
  /** Entries of a first read; a backlog raises it tenfold. */
  readEntriesMax: number;
  readBytesMax: number;
  /** For the places of messages that wait for their time, in each subscription; what goes beyond is read again from the log. */
  delayedBytesMax: number;
  /** How often an age-based backlog quota reads the oldest message. */
  quotaCheckMs: number;
  /** The unacknowledged entries that an Exclusive or Failover subscription tracks one by one; 200,000 unless set. */
  orderedTrackedMax?: number | undefined;
}

/** The topic, as its subscriptions see it. */
export interface SubscriptionHost {
  /** What the policies say right now. */
  readonly limits: TopicLimits;
  /** Removes the subscription and its cursor; called with no consumer connected. */
  remove(name: string): Promise<void>;
  /** Resolves a seek target, or rejects with `TOPIC_FOREIGN_MESSAGE_ID`. `move` sets a cursor there, and resolves when that is durable. */
  readonly starts: {
    placeOf(to: SeekTarget, moved: Cursor, isReplay: boolean): Promise<{ start: InitialPosition; move(cursor: Cursor): Promise<void> }>;
  };
  /** Undefined until the topic has been compacted. */
  readonly compactedView?: CompactedView | undefined;
  /** Undefined until a transaction uses the topic. */
  readonly transactions?: OpenTransactions | undefined;
  /** Is told what a user's filter has matched: a whole entry, or a batch of `size` without the messages at these indexes. */
  readonly waiting: { matched(position: Position, verdict: 'all' | readonly number[], size: number): void };
  readonly feed: TailFeed;
  readonly index: TopicIndex;
  readonly accounts: Accounts;
  /** The subscriptions are so many that they should wait in the feed. */
  readonly hasFanOut: boolean;
  /** Lets one filtered subscription at a time read in the background. */
  readonly sweeps: OneAtATime;
  keySlotsFor?(subscription: string, local: LocalKeys): KeySlots | undefined;
  /** A transient subscription lost its last consumer. */
  abandoned(name: string): void;
}

export interface SubscriptionParts {
  name: string;
  topicName: string;
  /** Of a partitioned topic. */
  partition: number | undefined;
  clock: Clock;
  random: Random;
  logger: Pick<Logger, 'info' | 'warn'>;
  log: ManagedLedger;
  cursor: Cursor;
  limits: DispatchLimits;
  /** For the entries of a read in progress. */
  memory: MemoryAccount;
  host: SubscriptionHost;
  letterbox: DeadLetterPublisher;
}

/** What the readers of one topic share. */
export interface ReaderParts extends Pick<SubscriptionParts, 'topicName' | 'clock' | 'random' | 'logger' | 'log' | 'limits' | 'host'> {
  readonly tenant: string;
  readonly memory: FairBudget;
  readonly readers: ReaderHost;
}

export interface ReaderHost {
  placeOf(start: InitialPosition): ReaderPlace;
  /** A reader has passed entries that were not for it. */
  tellPositionsLater(): void;
  closed(reader: { readonly name: string; readonly traffic: Traffic }): void;
}

/** A reader starts after `position`, perhaps within the batch that follows. */
export interface ReaderPlace {
  readonly position: Position;
  readonly batch: { readonly position: Position; readonly skippedCount: number } | undefined;
}

export function workOf({ host, memory }: SubscriptionParts): Account {
  return host.accounts.named(memory.tenant);
}

export interface OpenTransactions {
  /** The oldest one that has published to the topic. */
  readonly heldBy: TransactionId | undefined;
  /** By subscription. */
  readonly reserved: ReadonlyMap<string, Reservations>;
}

/** Messages that open transactions have acknowledged individually. They are not redelivered meanwhile. */
export interface Reservations {
  readonly anyHolder: TransactionId | undefined;
  /** Without an index: the holder of any message of the entry. */
  holderOf(position: Position, batchIndex?: number): TransactionId | undefined;
}
