import type { Position } from '@daybook/proto';
import type { MessageFacts, ReadEntry, SubscriptionType } from '../../../common/contract/topic.ts';
import type { Consumer } from '../base/consumer.ts';
import type { ReadyMessages } from '../base/ready-messages.ts';
import type { KeyWait } from './key-slots.ts';

/**
 * Who gets the next message: the only thing in which subscription types differ. Holds the connected consumers and decides, without any I/O; the
 * subscription reads, delivers and tracks the jobs. All implementations pass the suite in `conformance.ts`.
 */
export interface Dispatcher {
  readonly type: SubscriptionType;
  readonly consumers: readonly Consumer[];
  /** `TOPIC_CONSUMER_BUSY` when there is no place. */
  add(consumer: Consumer): void;
  /** The place is free at once. */
  remove(consumer: Consumer): void;
  /** How many messages could go out now to all consumers together. Counting may stop at `enough`. */
  countRoom(enough: number): number;
  /** The consumer for this message: one with `roomCount` > 0. `later`: it has to wait, and those behind it need not. Undefined: nobody has room. */
  next(message: ReadEntry): Consumer | 'later' | undefined;
  /** What has to go out again, in the order that this type keeps. */
  readonly ready: ReadyMessages;
  /** Types that keep an order by key hear who holds what. */
  gave?(position: Position, consumer: Consumer, facts?: MessageFacts): void;
  /** Whether a worker may take back a message with this key, which may not have been read. {@link gave} follows if so. */
  admits?(position: Position, consumer: Consumer, key: string | undefined): boolean;
  released?(position: Position): void;
  keyWaits?(): readonly KeyWait<Consumer>[];
  /** Shown as `activeConsumerName` in the statistics. */
  readonly activeConsumer: Consumer | undefined;
  /** Messages go out in the order of the log: what has to come again goes before anything new. */
  readonly isOrdered: boolean;
  /** Another one is active now, and everything waits for what this one still holds. */
  readonly handingOver?: Consumer | undefined;
}
