import type { Timer } from '@daybook/runtime';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import { idsOf, refText } from '../../common/payloads/letter-format.ts';
import type { DeadLetterTopic } from '../../features/dead-letters/dead-letter-topic.ts';
import type { CancelledInTopic } from '../../features/replication/crossing-cancellations.ts';
import type { TopicReplication } from '../../features/replication/topic-replication.ts';
import { isMoveNote } from '../../features/subscriptions/dispatch/message-mover.ts';
import {
  type Cancellation,
  cancellationPrefix,
  cancellationsOf,
  lastCancellationKey,
  noteCancelled,
} from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import type { TopicHost } from '../base/topic-host.ts';
import type { Subscriptions } from './subscriptions.ts';

/** A cancellation outlives its message by so much, for a repeated call and for a letter that is on its way. docs/reference/jobs.md states it. */
export const cancellationAgeMinMs = 10 * 60_000;

export interface CancellingTopic {
  readonly log: ManagedLedger;
  readonly subscriptions: Subscriptions;
  readonly deadLetters: DeadLetterTopic;
  readonly replication: TopicReplication | undefined;
}

/** Stores the cancellations of a topic's subscriptions and dead letters, and forgets them when their messages are gone. */
export class Cancellations implements TopicFeature, CancelledInTopic {
  readonly #host: Pick<TopicHost, 'clock' | 'features'>;
  readonly #topic: CancellingTopic;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(host: Pick<TopicHost, 'clock' | 'features'>, topic: CancellingTopic) {
    this.#host = host;
    this.#topic = topic;
    this.#forgetOld();
  }

  get index(): CancelledInTopic['index'] {
    return this.#topic.subscriptions.index;
  }

  get isSupported(): boolean {
    return this.#host.features?.supports('jobIds') === true;
  }

  /** Cancels these messages whatever their state. `name` is a subscription, or the cursor of the dead letters. Durable when it resolves. */
  async cancel(name: string, messages: readonly Pick<Cancellation, 'ref' | 'isJob'>[]): Promise<void> {
    this.#changed();
    if (name === deadLetterCursor) return this.#topic.deadLetters.cancel(messages);
    const subscription = this.#topic.subscriptions.get(name);
    this.note(subscription.cursor, messages);
    await Promise.all(messages.map(({ ref }) => subscription.cancel(idsOf(ref))));
  }

  /** Only the record, for a caller that acknowledges the messages itself. */
  note(cursor: Cursor, messages: readonly Pick<Cancellation, 'ref' | 'isJob'>[]): void {
    for (const { ref, isJob } of messages) noteCancelled(cursor, ref, { nowMs: this.#host.clock.wallMs(), isJob });
    this.#changed();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #changed(): void {
    this.#topic.replication?.subscriptions.wake();
    this.#forgetLater();
  }

  #forgetLater(): void {
    if (!this.#isStopped) this.#timer ??= this.#host.clock.after(cancellationAgeMinMs, () => this.#forgetOld());
  }

  #forgetOld(): void {
    const { log, subscriptions } = this.#topic;
    this.#timer = undefined;
    // A compacted view may still have the trimmed messages.
    if (subscriptions.compactedView !== undefined) return;
    for (const cursor of log.cursors.values()) {
      if (!cursor.properties.has(lastCancellationKey)) continue;
      const isMoving = cursor.properties.keys().some(isMoveNote);
      for (const { ref, serial } of cancellationsOf(cursor)) {
        const isStored = log.ledger(ref.ledgerId) !== undefined;
        if (isStored || isMoving || serial + cancellationAgeMinMs > this.#host.clock.wallMs()) this.#forgetLater();
        else cursor.setRecord(cancellationPrefix + refText(ref), undefined);
      }
    }
  }
}

/** The messages of a subscription's cancelled jobs that are still stored, one for each job and in no particular order. */
export function cancelledJobsOf(log: ManagedLedger, cursor: Cursor): Cancellation[] {
  return cancellationsOf(cursor)
    .filter(({ ref, isJob }) => isJob && log.ledger(ref.ledgerId) !== undefined)
    .toArray();
}
