import { comparePositions, type Position } from '@daybook/proto';
import type { Failure, MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Attempt, CancelledJob, KnownJob, WorkerReport } from '../../../common/contract/jobs.ts';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { idsOf } from '../../../common/payloads/letter-format.ts';
import { justBefore } from '../../../storage/managed-ledger-api.ts';
import { isPassed, lastStable } from '../../../storage/visibility.ts';
import type { AttemptReports, Consumer } from '../base/consumer.ts';
import type { Worker } from '../base/worker.ts';
import type { Books } from '../books/books.ts';
import { keyOf } from '../books/split-batches.ts';
import { ownReasons } from '../books/stored-attempts.ts';
import type { Rejection } from '../books/unacked.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Deliveries } from './deliveries.ts';
import type { DispatchLoop } from './dispatch-loop.ts';

/** A job whose timeout has passed while its worker could not extend it gets so much time to do that. */
const leftMsMin = 500;

/** What consumers report of a delivered message, other than success: it has begun, has failed, or needs more time. */
export class Attempts implements AttemptReports {
  readonly #parts: SubscriptionParts;
  readonly #books: Books;
  readonly #deliveries: Deliveries;
  readonly #loop: DispatchLoop;

  constructor(parts: SubscriptionParts, books: Books, deliveries: Deliveries, loop: DispatchLoop) {
    this.#parts = parts;
    this.#books = books;
    this.#deliveries = deliveries;
    this.#loop = loop;
    books.timedOut = (ref, holder, key) => this.#timedOut(ref, holder, key);
  }

  /** See `TopicConsumer.negativeAcknowledge`. */
  giveBack(consumer: Consumer, ids: readonly MessageIds[] | 'all', delayMs: number | undefined, failure: Failure | undefined): void {
    const nowMs = this.#parts.clock.monoMs();
    const rejection = rejectionOf(delayMs, failure);
    if (ids !== 'all') {
      for (const id of this.#withChunks(ids)) {
        this.track(id);
        if (failure?.isFinal) this.#deliveries.divertNow(id, consumer, rejection.reason);
        this.#books.giveBack(id, consumer, nowMs, rejection);
      }
    } else if (consumer === this.#books.dispatcher?.activeConsumer && consumer.needsRewind) this.#loop.rewind();
    else this.#books.giveBackAll(consumer, nowMs, rejection);
    this.#loop.changed();
  }

  /** See `TopicConsumer.extend`. */
  extend(consumer: Consumer, id: MessageIds, timeoutMs: number, attempt: Attempt | undefined): boolean {
    this.track(id);
    const begun = attempt && consumer.worker?.asked?.why !== 'reset' ? this.#begin(consumer, attempt) : undefined;
    const held = attempt !== undefined && begun === undefined ? [] : this.#books.heldOf(id, consumer);
    if (held.length === 0) return false;
    for (const ref of [...(this.#deliveries.chunks?.groupOf(id)?.leading ?? []), ...held]) this.#books.holds.extend(ref, timeoutMs);
    if (begun !== undefined && attempt?.key !== undefined && this.#books.dispatcher?.type !== 'Shared')
      this.#books.attempts.update(begun, { key: attempt.key });
    this.#loop.changed();
    return true;
  }

  /** See `TopicConsumer.report`. */
  report(consumer: Consumer, { kind, attempts, serial }: WorkerReport): void {
    const { worker } = consumer;
    const { workers } = this.#loop;
    if (worker === undefined || (kind === 'reclaim' ? serial !== worker.asked?.serial : kind !== 'leave' && worker.asked?.why === 'reset')) return;
    worker.heard(this.#parts.clock.monoMs());
    if (kind === 'hold') {
      for (const { ref, key } of attempts) if (key !== undefined) workers.hold(consumer, worker, ref, key);
    } else if (kind === 'release') {
      for (const attempt of attempts) this.#release(consumer, attempt);
      if (serial !== undefined) workers.unblock(worker, serial);
    } else if (kind === 'update') {
      this.#update(consumer, worker, attempts);
    } else {
      this.#startOver(consumer, worker, kind === 'leave');
      for (const attempt of worker.asked?.why === 'reset' ? [] : attempts) this.#apply(consumer, attempt);
    }
    this.#loop.changed();
  }

  /** The answer to `reclaim` names the running jobs. An earlier update may name one that the worker has given up since. */
  #update(consumer: Consumer, { asked }: Worker, attempts: readonly Attempt[]): void {
    for (const attempt of attempts) if (asked === undefined || attempt.failure !== undefined) this.#apply(consumer, attempt);
  }

  /** The messages that consumers hold, and those that have a record. */
  list(): KnownJob[] {
    const { clock } = this.#parts;
    const books = this.#books;
    const jobOf = (ref: MessageRef): KnownJob => {
      const { pending, redelivery } = books.levelOf(ref);
      const holder = pending.holderOf(keyOf(ref)) ?? books.pending.holderOf(ref);
      const deadlineMs = pending.deadlineOf(keyOf(ref));
      const { untilMs = 0, isExtended } = books.attempts.get(ref) ?? {};
      const isDeferred = holder === undefined && untilMs > clock.wallMs();
      return {
        ref,
        state: holder !== undefined || (isDeferred && isExtended) ? 'running' : isDeferred ? 'retrying' : 'waiting',
        failuresCount: redelivery.countOf(keyOf(ref)),
        reason: books.attempts.reasonOf(ref),
        untilMs: isDeferred ? untilMs : deadlineMs && Math.round(clock.wallMs() + deadlineMs - clock.monoMs()),
        consumerName: holder?.worker?.isAbsent ? undefined : holder?.consumerName,
      };
    };
    const refs = books.heldRefs().filter((ref) => books.takesSlot(ref));
    books.attempts.forEach((ref) => {
      const isListed = books.levelOf(ref).pending.has(keyOf(ref)) || (ref.batch === undefined && books.isSplit(ref));
      if (!isListed && !books.isLeaving(ref)) refs.push(ref);
    });
    return refs.map(jobOf);
  }

  /** A worker's late acknowledgement ends the attempts of others. */
  acknowledging(consumer: Consumer, ids: readonly MessageIds[]): void {
    consumer.worker?.heard(this.#parts.clock.monoMs());
    if (this.#books.attempts.isEmpty) return;
    for (const id of ids) if (this.#books.attempts.has(id) && this.#books.holdersOf(id).some((holder) => holder !== consumer)) this.revoke(id);
  }

  /** Tells the workers that run this job. The caller then acknowledges it. */
  revoke(id: MessageIds): Exclude<CancelledJob, 'finished'> {
    let isRunning = false;
    for (const holder of this.#books.holdersOf(id)) {
      for (const ref of this.#books.heldOf(id, holder)) this.#loop.workers.lose(holder, ref, 0, 'cancelled');
      isRunning = true;
    }
    const index = id.batchIndexes?.[0];
    const record = this.#books.attempts.get({ ...id, batch: index === undefined ? undefined : { index, size: 0 } });
    return isRunning || (record?.isExtended && (record.untilMs ?? 0) > this.#parts.clock.wallMs()) ? 'running' : 'waiting';
  }

  /** The worker names all that it has. A new connection keeps what it has been sent since the question. */
  #startOver(consumer: Consumer, worker: Worker, isLeaving: boolean): void {
    const { workers } = this.#loop;
    workers.returned(consumer, worker.id);
    if (isLeaving || worker.asked?.why === 'handover') this.#books.holds.takeBack(consumer, { isFailure: false });
    if (isLeaving) worker.isLeaving = true;
    else worker.asked = undefined;
  }

  #apply(consumer: Consumer, attempt: Attempt): void {
    const { workers } = this.#loop;
    const { count, key, failure } = attempt;
    const ref = this.#begin(consumer, attempt);
    if (ref === undefined) {
      workers.lose(consumer, attempt.ref, count, this.#parts.cursor.isAcknowledged(attempt.ref) ? 'cancelled' : 'taken');
      return;
    }
    if (failure === undefined) return;
    const isFinal = failure.isFinal || count >= (consumer.deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY);
    this.giveBack(consumer, [idsOf(ref)], failure.delayMs, { reason: failure.reason, isFinal });
    if (key !== undefined && this.#books.dispatcher?.type !== 'Shared') workers.lose(consumer, ref, count, 'failed', key);
  }

  /** Starts the attempt's timeout, and returns what the books track for it. Undefined if the attempt is over. */
  #begin(consumer: Consumer, attempt: Attempt): MessageRef | undefined {
    const { log, cursor, clock } = this.#parts;
    const { ledgerId, entryId } = attempt.ref;
    const position = { ledgerId, entryId };
    const isStored = comparePositions(position, lastStable(log)) <= 0 && log.countBetween(justBefore(position), position) === 1;
    if (consumer.worker === undefined || !isStored || isPassed(log, cursor, position)) return undefined;
    this.track(position);
    // A command may precede the worker's answer to `reclaim`.
    for (const earlier of consumer.worker.asked === undefined ? [] : this.#books.holdersOf(idsOf(attempt.ref)))
      if (earlier !== consumer && earlier.worker?.id === consumer.worker.id)
        for (const one of this.#books.heldOf(idsOf(attempt.ref), earlier)) this.#books.holds.release(one);
    const [ref] = this.#books.holds.claim(attempt, consumer) ? this.#books.heldOf(idsOf(attempt.ref), consumer) : [];
    if (ref === undefined) return undefined;
    if (attempt.isAlone) consumer.worker.alone = ref;
    const { pending } = this.#books.levelOf(ref);
    const knownMs = pending.deadlineOf(keyOf(ref));
    if (consumer.ackTimeoutMs === 0 || attempt.failure !== undefined || (knownMs !== undefined && attempt.leftMs === undefined)) return ref;
    const { isExtended, untilMs = 0 } = (knownMs === undefined && this.#books.attempts.get(ref)) || {};
    const leftMs = Math.max(isExtended && untilMs > clock.wallMs() ? untilMs - clock.wallMs() : (attempt.leftMs ?? consumer.ackTimeoutMs), leftMsMin);
    pending.setDeadline(keyOf(ref), Math.max(knownMs ?? 0, clock.monoMs() + leftMs), attempt.key);
    if (leftMs > consumer.ackTimeoutMs) this.#books.holds.extend(ref, leftMs);
    return ref;
  }

  #release(consumer: Consumer, { ref, count }: Attempt): void {
    for (const id of this.#withChunks([idsOf(ref)])) {
      this.track(id);
      for (const held of this.#books.heldOf(id, consumer)) {
        if (comparePositions(held, ref) === 0 && this.#books.levelOf(held).redelivery.countOf(keyOf(held)) !== count) continue;
        this.#books.holds.release(held);
        this.#books.lanes.keepTurn(held);
      }
    }
  }

  #timedOut(ref: MessageRef, holder: Consumer, key: string | undefined): void {
    if (holder.worker === undefined) return;
    for (const chunk of this.#withChunks([idsOf(ref)]).slice(0, -1))
      if (this.#books.pending.holderOf(chunk) === holder) this.#books.holds.release(chunk);
    this.#loop.workers.lose(holder, ref, this.#books.levelOf(ref).redelivery.countOf(keyOf(ref)) - 1, 'timeout', key);
  }

  /** Enters a message in the books that was delivered without them, so that it can be redelivered alone. */
  track({ ledgerId, entryId }: Position): void {
    const { cursor, log } = this.#parts;
    const consumer = this.#books.dispatcher?.activeConsumer;
    const position = { ledgerId, entryId };
    if (!consumer?.hasUntracked || this.#books.has(position) || cursor.isAcknowledged(position)) return;
    const isDelivered = comparePositions(position, this.#loop.reader.position) <= 0 && log.countBetween(justBefore(position), position) === 1;
    if (isDelivered) this.#books.holdWithoutSlot(position, consumer);
  }

  #withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#deliveries.chunks?.expand(ids, 'nack') ?? ids;
  }
}

function rejectionOf(delayMs: number | undefined, failure: Failure | undefined): Rejection {
  return { delayMs, reason: failure?.reason || ownReasons.none };
}
