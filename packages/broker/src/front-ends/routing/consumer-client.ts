import type { Position, TopicName } from '@daybook/proto';
import type { WorkerNotice } from '../../common/contract/jobs.ts';
import type { Delivery, InitialPosition } from '../../common/contract/topic.ts';
import type { TopicStart } from './reader-position.ts';
import type { Ending } from './topic-owner.ts';

/** The events of a consumer or reader. Each front end encodes them, and so does a connection to another broker. */
export interface ConsumerClient {
  /** Deliveries from other brokers that are already in flight still arrive while this is false. */
  readonly isWritable: boolean;
  /** Called once, when the start in every topic is known. */
  started(starts: readonly TopicStart[]): void;
  originTold?(origin: string, isChanged: boolean): void;
  deliver(topic: TopicName, deliveries: readonly Delivery[]): void;
  notice?(topic: TopicName, notice: WorkerNotice): void;
  /** Drops what it has not passed on from this topic, and returns the number of messages. */
  discard(topic: TopicName, isReset: boolean): number;
  /** A seek or reset has moved a non-durable subscription to `start`. */
  repositioned?(start: InitialPosition): void;
  prefetchExpired?(position: Position): void;
  /** See `ConsumerSession`. */
  missed?(): void;
  passed?(topic: TopicName, position: Position): void;
  /** The whole topic is terminated, and all of it was delivered. */
  reachedEnd?(): void;
  /** `RoutedConsumer.isReady` may have turned true. */
  resume?(): void;
  ended(ending: Ending): void;
}
