import type { EntryId, LedgerId, Position, TopicName } from '@daybook/proto';
import type { Failure } from '../../common/contract/dead-letters.ts';
import type { StoredId } from '../../common/contract/idempotency.ts';
import type { Attempt } from '../../common/contract/jobs.ts';
import type {
  ConsumerSession,
  Delivery,
  InitialPosition,
  MessageFacts,
  MessageIds,
  ProducerOptions,
  SeekTarget,
  SubscribeOptions,
  TopicConsumer,
  TopicProducer,
} from '../../common/contract/topic.ts';
import { type closeCodes, ownerLostReason } from '../shared/close-codes.ts';
import type { DepartureSignal } from './departure.ts';

/**
 * The broker that serves a topic: this one or a peer. Both calls reject as `Topic` does. They
 * hand their result to the listener, because further events may arrive in the same turn.
 */
export interface TopicOwner {
  /** With `WaitForExclusive` it resolves before the producer is attached. */
  addProducer<Tag>(target: Attachment<AbortSignal>, request: ProducerRequest, listener: ProducerListener<Tag>): Promise<void>;
  subscribe(target: Attachment, options: SubscribeOptions, listener: ConsumerListener): Promise<void>;
}

export interface Attachment<Signal = DepartureSignal> {
  readonly topic: TopicName;
  readonly create: boolean;
  /** Aborted when the client has left. */
  readonly signal: Signal;
}

/** Why a producer or consumer has ended. After `moved` it can be attached again without the client noticing. */
export interface Ending {
  readonly kind: 'moved' | keyof typeof closeCodes;
  /** For the client. */
  readonly reason: string;
}

export function topicDeleted({ full }: TopicName): Ending {
  return { kind: 'topicDeleted', reason: `Topic ${full} was deleted` };
}

export function subscriptionDeleted(subscription: string): Ending {
  return { kind: 'subscriptionDeleted', reason: `Subscription ${subscription} was deleted` };
}

export const ownerLost: Ending = { kind: 'moved', reason: ownerLostReason };

export interface ProducerRequest extends Omit<ProducerOptions, 'giveUp' | 'queued'> {
  /** Counts from the moment at which the topic takes an entry. 0: none. */
  readonly sendTimeoutMs: number;
  /** It waits for earlier producers that have its name and this option, instead of being refused. */
  readonly sharesName?: boolean;
}

/** The memory that a publish in flight is counted as, beside its entry. */
export const publishOverheadBytes = 256;

/** A `TopicProducer` that may be on another broker. There, `isDuplicate` is also true for possible duplicates. */
export interface PartitionProducer<Tag>
  extends Omit<TopicProducer, 'publish' | 'refusalOf' | 'withdraw' | 'close' | 'payloadBytesMax' | 'delayMaxMs'> {
  /** Messages may share an entry up to this size. A larger message travels alone, so that the topic can refuse it alone. */
  readonly batchBytesMax: number;
  /** The listener gets the outcome with `tag`, possibly before this returns. `bytes` is the memory that the publish holds. */
  publish(entry: Uint8Array, facts: MessageFacts, tag: Tag, bytes: number): void;
  /** An owner on another broker still takes the entries that wait for it, unless `isClean` is false. */
  close(isClean?: boolean): void;
}

export interface ProducerListener<Tag> {
  /** If true, a storage failure ends the producer, so that no later entry overtakes the failed one. */
  readonly needsOrder: boolean;
  attached(producer: PartitionProducer<Tag>): void;
  /** A duplicate has the position -1:-1. One by its idempotency key also has its `original`. */
  stored(tag: Tag, ledgerId: LedgerId, entryId: EntryId, original?: StoredId): void;
  failed(tag: Tag, error: Error): void;
  ended(ending: Ending): void;
}

/** A `TopicConsumer` that may be on another broker. There, queries return promises. */
export interface PartitionConsumer
  extends Pick<TopicConsumer, 'hasBacklog' | 'permit' | 'writable' | 'reportUndeliverable' | 'report' | 'unsubscribe' | 'close'> {
  /** To an owner on another broker and back, if known. */
  readonly roundTripMs?: number;
  acknowledge(ids: readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void;
  negativeAcknowledge(ids: readonly MessageIds[], delayMs?: number, failure?: Failure): void;
  /** See `TopicConsumer.extend`. The extension is durable when this resolves. */
  extend?(id: MessageIds, timeoutMs: number, attempt?: Attempt): boolean | Promise<boolean>;
  /** Resolves with the new mark-delete position, if the owner reports it. */
  seek(to: SeekTarget): Promise<Position | undefined>;
  /** Undefined, or absent, where the window cannot be resized. */
  resizeWindow?(size: number): number | undefined | Promise<number | undefined>;
  query(question: Question): boolean | Promise<boolean>;
  /** False, or absent, if the owner does not tell. */
  hasOtherConsumers?(): boolean | Promise<boolean>;
}

/**
 * `isCaughtUp`: whether everything that the topic had when the consumer attached is acknowledged. `isDrained`: the same for
 * what it has now.
 */
export type Question = 'isEndOfTopic' | 'isCaughtUp' | 'isDrained' | 'hasReceivedAll' | 'hasBacklog';

export interface ConsumerListener
  extends Required<Pick<ConsumerSession, 'isWritable' | 'deliver' | 'notice' | 'prefetchExpired' | 'missed' | 'passed'>> {
  /** Precedes all deliveries. For a non-durable subscription, `latest` is resolved to a position. */
  starting(start: InitialPosition): void;
  /** Only if the client tracks origins. Precedes the deliveries that it covers. `isChanged`: the presented origin was not valid. */
  originTold(origin: string, isChanged: boolean): void;
  attached(consumer: PartitionConsumer, consumerName?: string): void;
  /** Only with `hasEndNotice`. Follows the last delivery of a terminated topic. */
  reachedEnd(): void;
  /** The owner has taken this message back instead, along with any leading chunks that were delivered. */
  expired(delivery: Delivery): void;
  /** Deliveries that have not reached the client are obsolete. `isReset`: because of a seek, not a move of the topic. */
  discard(isReset?: boolean): void;
  /** A seek or reset has moved the subscription to `start`. Implies `discard(true)`. */
  repositioned(start: InitialPosition): void;
  ended(ending: Ending): void;
}
