import type { Position } from '@daybook/proto';
import { errorCode } from '@daybook/runtime';
import { quotaOfRate, type RateLevel } from '../../../cluster/policies/message-rate.ts';
import { managedLedgerErrors } from '../../../storage/errors.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import type { Consumer } from './consumer.ts';

/** Everything that decides whether a subscription moves, as counters at one moment. */
export interface SubscriptionCounters {
  /** Not acknowledged. */
  backlogCount: number;
  /** It began at the end, with so many messages before it, and has not got any since. */
  earlierCount: number;
  /** Entries that are delivered and held by a consumer. */
  heldCount: number;
  readyCount?: number;
  waitingCount?: number;
  /** When the first waiting message is due, from now. */
  nextDueInMs?: number | undefined;
  unackedMax?: number;
  consumers: readonly ConsumerCounters[];
  /** Failover: was active and still holds messages. */
  handingOver?: string | undefined;
  /** Key_Shared: messages that wait for one consumer, as their keys are in its hands. */
  keyWaits?: readonly { readonly consumer: string; readonly messagesCount: number; readonly sinceMs: number }[];
  /** Workers that may return for the jobs that they were running. */
  awaitedWorkersCount?: number;
  /** Workers that get no jobs until their records are stored. */
  unstoredWorkersCount?: number;
  /** Keys whose messages wait behind a failed one, and keys that have as many running jobs as they may. */
  blockedKeysCount?: number;
  limitedKeysCount?: number;
  /** Messages that wait for the time their producer set; the first one does until then or longer. */
  delayedCount?: number;
  delayedUntilMs?: number | undefined;
  /** On their way to another topic, and why that does not take them. */
  deadLetters?: { readonly count: number; readonly failure: Error | undefined };
  /** What of the log cannot be read right now, and why. */
  readFailure: { readonly position: Position; readonly error: Error } | undefined;
  isWaitingForMemory: boolean | undefined;
  /** The open transaction that has published the next entry or an earlier one. */
  heldBy?: string | undefined;
  /** An open transaction that has acknowledged messages. */
  reservedBy?: string | undefined;
  /** Lets nothing pass right now. */
  rate: { readonly level: RateLevel; readonly waitMs: number; readonly lacks?: 'Msg' | 'Bytes' } | undefined;
}

export interface ConsumerCounters {
  name: string;
  permitsAvailable: number;
  isWritable: boolean;
  heldCount: number;
  unackedMax?: number;
  /** It is a worker or has a timeout, and holds jobs or may have some of another partition. */
  isWorking?: boolean;
}

export function countersOf({ consumerName: name, permits, isWritable, heldCount, unackedMax, ackTimeoutMs, worker }: Consumer): ConsumerCounters {
  const isWorking = heldCount > 0 ? ackTimeoutMs > 0 || worker !== undefined : worker?.isOneOfSeveral === true;
  return { name, permitsAvailable: permits.available, isWritable, heldCount, unackedMax, isWorking };
}

/** One reason why (some) messages do not move. */
export type Obstacle =
  | { readonly kind: 'no-consumers' }
  | { readonly kind: 'nothing-to-deliver' }
  | { readonly kind: 'began-at-end'; readonly earlierCount: number }
  | { readonly kind: 'all-delivered'; readonly heldCount: number; readonly isWork?: true }
  | { readonly kind: 'no-permits'; readonly consumer: string }
  | { readonly kind: 'consumer-unacked-limit'; readonly consumer: string; readonly heldCount: number; readonly unackedMax: number }
  | { readonly kind: 'not-reading'; readonly consumer: string }
  | { readonly kind: 'handing-over'; readonly consumer: string; readonly heldCount: number }
  | { readonly kind: 'key-waits'; readonly consumer: string; readonly messagesCount: number; readonly sinceMs: number }
  | { readonly kind: 'subscription-unacked-limit'; readonly unackedCount: number; readonly unackedMax: number }
  | { readonly kind: 'waiting-for-redelivery'; readonly count: number; readonly nextDueInMs: number }
  | { readonly kind: 'delayed'; readonly count: number; readonly untilMs: number }
  | { readonly kind: 'dead-letters'; readonly count: number; readonly detail: string }
  | { readonly kind: 'undeliverable'; readonly count: number; readonly position: string; readonly detail: string }
  | { readonly kind: 'skipped-messages'; readonly count: number; readonly position: string; readonly detail: string }
  | { readonly kind: 'outside-key-ranges'; readonly consumer: string; readonly count: number }
  | { readonly kind: 'worker-away' | 'worker-unstored' | 'key-retrying' | 'key-limit'; readonly count: number }
  | { readonly kind: 'memory' }
  | { readonly kind: 'workers-busy'; readonly heldCount: number }
  | { readonly kind: 'open-transaction' | 'pending-acknowledgement'; readonly transaction: string }
  | { readonly kind: 'rate-limit'; readonly level: RateLevel; readonly waitMs: number; readonly quota?: string }
  | { readonly kind: 'storage'; readonly position: string; readonly detail: string; readonly isOffloaded?: true };

/** What blocks a subscription: computed, never remembered. Empty when it moves. */
export function explain(counters: SubscriptionCounters): Obstacle[] {
  const obstacles: Obstacle[] = [];
  const { readyCount = 0, waitingCount = 0, delayedCount = 0, unackedMax = Number.POSITIVE_INFINITY, keyWaits = [], readFailure } = counters;
  const { count = 0, failure } = counters.deadLetters ?? {};
  const deliveredCount = counters.heldCount + readyCount + waitingCount + count;
  const newCount = Math.max(0, counters.backlogCount - deliveredCount - delayedCount);
  if (readFailure !== undefined) obstacles.push(unreadable(readFailure.position, readFailure.error));
  if (failure !== undefined) obstacles.push({ kind: 'dead-letters', count, detail: failure.message });
  if (counters.heldBy !== undefined) obstacles.push({ kind: 'open-transaction', transaction: counters.heldBy });
  if (counters.reservedBy !== undefined) obstacles.push({ kind: 'pending-acknowledgement', transaction: counters.reservedBy });
  if (counters.isWaitingForMemory) obstacles.push({ kind: 'memory' });
  if (counters.awaitedWorkersCount) obstacles.push({ kind: 'worker-away', count: counters.awaitedWorkersCount });
  if (counters.unstoredWorkersCount) obstacles.push({ kind: 'worker-unstored', count: counters.unstoredWorkersCount });
  if (counters.blockedKeysCount) obstacles.push({ kind: 'key-retrying', count: counters.blockedKeysCount });
  if (counters.limitedKeysCount) obstacles.push({ kind: 'key-limit', count: counters.limitedKeysCount });
  if (waitingCount > 0) {
    obstacles.push({ kind: 'waiting-for-redelivery', count: waitingCount, nextDueInMs: counters.nextDueInMs ?? 0 });
  }
  if (delayedCount > 0) obstacles.push({ kind: 'delayed', count: delayedCount, untilMs: counters.delayedUntilMs ?? 0 });
  if (newCount + readyCount === 0) {
    if (waitingCount + delayedCount === 0) obstacles.push(nothingNew(counters));
    return obstacles;
  }
  if (counters.consumers.length === 0) return [...obstacles, { kind: 'no-consumers' }];
  if (newCount > 0 && deliveredCount >= unackedMax) {
    obstacles.push({ kind: 'subscription-unacked-limit', unackedCount: deliveredCount, unackedMax });
  }
  for (const wait of keyWaits) obstacles.push({ kind: 'key-waits', ...wait });
  if (counters.handingOver !== undefined) {
    return [...obstacles, { kind: 'handing-over', consumer: counters.handingOver, heldCount: heldMessagesCount(counters) }];
  }
  const { rate } = counters;
  if (rate !== undefined) obstacles.push({ kind: 'rate-limit', level: rate.level, waitMs: rate.waitMs, ...quotaOfRate('dispatch', rate) });
  return [...obstacles, ...blockedConsumers(counters.consumers)];
}

/** As long as one has room, the others' state explains nothing. */
function blockedConsumers(consumers: readonly ConsumerCounters[]): Obstacle[] {
  const blocked = consumers.flatMap((consumer) => blockedBy(consumer) ?? []);
  if (blocked.length < consumers.length) return [];
  const areWorking = consumers.every(({ isWorking }) => isWorking) && blocked.every(({ kind }) => kind === 'no-permits');
  return areWorking ? [{ kind: 'workers-busy', heldCount: consumers.reduce((sum, { heldCount }) => sum + heldCount, 0) }] : blocked;
}

function unreadable(position: Position, error: Error): Obstacle {
  const isOffloaded = errorCode(error)?.startsWith('OBJECT_') === true || managedLedgerErrors.NO_OFFLOAD_DRIVER.is(error);
  return { kind: 'storage', position: positionText(position), detail: error.message, ...(isOffloaded && { isOffloaded }) };
}

/** Only the consumers count the messages of a batch. */
function heldMessagesCount({ heldCount, consumers }: SubscriptionCounters): number {
  const byConsumers = consumers.reduce((sum, consumer) => sum + consumer.heldCount, 0);
  return Math.max(heldCount, byConsumers);
}

function nothingNew(counters: SubscriptionCounters): Obstacle {
  const { backlogCount, earlierCount, consumers } = counters;
  const isWork = consumers.some(({ isWorking }) => isWorking) && consumers.every(({ isWorking, heldCount }) => isWorking || heldCount === 0);
  if (backlogCount > 0) return { kind: 'all-delivered', heldCount: heldMessagesCount(counters), ...(isWork && { isWork }) };
  return earlierCount > 0 ? { kind: 'began-at-end', earlierCount } : { kind: 'nothing-to-deliver' };
}

function blockedBy(consumer: ConsumerCounters): Obstacle | undefined {
  if (!consumer.isWritable) return { kind: 'not-reading', consumer: consumer.name };
  if (consumer.unackedMax !== undefined && consumer.heldCount >= consumer.unackedMax) {
    return { kind: 'consumer-unacked-limit', consumer: consumer.name, heldCount: consumer.heldCount, unackedMax: consumer.unackedMax };
  }
  return consumer.permitsAvailable <= 0 ? { kind: 'no-permits', consumer: consumer.name } : undefined;
}
