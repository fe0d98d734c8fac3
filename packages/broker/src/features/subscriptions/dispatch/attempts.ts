import { comparePositions, type Position } from '@daybook/proto';
import type { Failure } from '../../../common/contract/dead-letters.ts';
import type { Attempt, KnownJob, WorkerReport } from '../../../common/contract/jobs.ts';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { idsOf, refText } from '../../../common/payloads/letter-format.ts';
import { justBefore } from '../../../storage/managed-ledger-api.ts';
import { isPassed, lastStable } from '../../../storage/visibility.ts';
import type { AttemptReports, Consumer } from '../base/consumer.ts';
import type { Job } from '../jobs/job.ts';
import { ownReasons } from '../jobs/job-records.ts';
import type { Jobs } from '../jobs/jobs.ts';
import { isWorker, type WorkerConsumer } from '../jobs/workers.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Deliveries } from './deliveries.ts';
import type { DispatchLoop } from './dispatch-loop.ts';

/** A job whose timeout has passed while its worker could not extend it gets so much time to do that. */
const leftMsMin = 500;

/** Turns what happens to a delivered message, other than success, into transitions: it has begun, has failed, or needs more time. */
export class Attempts implements AttemptReports {
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #deliveries: Deliveries;
  readonly #loop: DispatchLoop;

  constructor(parts: SubscriptionParts, jobs: Jobs, deliveries: Deliveries, loop: DispatchLoop) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#deliveries = deliveries;
    this.#loop = loop;
    jobs.onLoss = (job, holder, count, cause) => {
      if (!isWorker(holder)) return;
      if (cause === 'timeout') deliveries.releaseChunks(job, holder);
      loop.workers.lose(holder, job.ref, count, cause, cause === 'timeout' ? this.#blockKeyOf(job) : undefined);
    };
  }

  /** See `TopicConsumer.negativeAcknowledge`. */
  giveBack(consumer: Consumer, ids: readonly MessageIds[] | 'all', delayMs: number | undefined, failure: Failure | undefined): void {
    const jobs = this.#jobs;
    const reason = failure?.reason || ownReasons.none;
    const fail = (job: Job): void => jobs.fail(job, reason, delayMs ?? consumer.negativeAckDelayMs(job.failuresCount));
    if (ids !== 'all') {
      for (const id of this.#withChunks(ids)) {
        this.#track(id);
        if (failure?.isFinal) this.#deliveries.divertNow(id, consumer, reason);
        const isWhole = id.batchIndexes === undefined && jobs.table.at(id)?.holder === consumer;
        for (const job of isWhole ? [jobs.table.jobOf(id)] : jobs.heldOf(id, consumer)) fail(job);
      }
    } else if (consumer === jobs.table.dispatcher?.activeConsumer && consumer.needsRewind) this.#loop.rewind();
    else for (const job of jobs.table.heldBy(consumer)) fail(job);
    this.#loop.changed();
  }

  /** The transaction that acknowledged this message has aborted. That is a failure of the attempt that still holds it. */
  abort(id: MessageIds): void {
    const { table } = this.#jobs;
    this.#track(id);
    const isWhole = id.batchIndexes === undefined && table.at(id)?.holder !== undefined;
    for (const job of isWhole ? [table.jobOf(id)] : table.named(id)) if (job.holder !== undefined) this.#jobs.fail(job, ownReasons.aborted);
    // A read has passed over it while it was reserved.
    if (this.#isDelivered(id) && !table.has(id)) table.enqueue(id);
  }

  /** See `TopicConsumer.extend`. */
  extend(consumer: Consumer, id: MessageIds, timeoutMs: number, attempt: Attempt | undefined): boolean {
    const jobs = this.#jobs;
    this.#track(id);
    if (attempt !== undefined && (!isWorker(consumer) || consumer.worker.state.kind === 'resetting' || !this.#start(consumer, attempt))) return false;
    const held = jobs.heldOf(id, consumer);
    if (held.length === 0) return false;
    for (const chunk of this.#deliveries.chunks?.groupOf(id)?.leading ?? []) held.push(...jobs.heldOf(chunk, consumer));
    for (const job of held) jobs.extend(job, timeoutMs);
    this.#loop.changed();
    return true;
  }

  /** See `TopicConsumer.report`. */
  report(consumer: Consumer, { kind, attempts, serial }: WorkerReport): void {
    if (!isWorker(consumer)) return;
    const { worker } = consumer;
    const { workers } = this.#loop;
    if (kind === 'reclaim' ? serial === undefined || serial !== worker.serial : kind !== 'leave' && worker.state.kind === 'resetting') return;
    worker.heard(this.#parts.clock.monoMs());
    if (kind === 'hold') {
      for (const { ref, key } of attempts) if (key !== undefined) workers.lose(consumer, ref, -1, 'failed', key);
    } else if (kind === 'release') {
      for (const attempt of attempts) this.#release(consumer, attempt);
      if (serial !== undefined) workers.answered(worker, serial);
    } else if (kind === 'update') {
      // The answer to `reclaim` names the running jobs. An earlier update may name one that the worker has given up since.
      for (const attempt of attempts) if (worker.serial === undefined || attempt.failure !== undefined) this.#apply(consumer, attempt);
    } else this.#startOver(consumer, attempts, kind === 'leave');
    this.#loop.changed();
  }

  /** Tells the worker that holds this job, which the caller then acknowledges. Resolves with the state that the job had. */
  async withdraw(id: MessageIds): Promise<KnownJob['state']> {
    const [job] = this.#jobs.table.named(id);
    const holder = job?.holder;
    if (job === undefined) return this.#isDelivered(id) && this.#jobs.table.dispatcher?.activeConsumer?.hasUntracked ? 'running' : 'waiting';
    if (job.state === 'waiting' && isWorker(holder)) return (await this.#loop.workers.takeUnbegun(holder, job.ref)) ? 'waiting' : 'running';
    this.#jobs.withdraw(id, 'cancelled');
    return job.state;
  }

  /** The worker names all that it has. A new connection keeps what it has been sent since the question. */
  #startOver(consumer: WorkerConsumer, attempts: readonly Attempt[], isLeaving: boolean): void {
    const jobs = this.#jobs;
    const { worker } = consumer;
    const own = isLeaving || worker.state.kind === 'handing-over' ? jobs.table.heldBy(consumer) : [];
    const earlier = [...this.#loop.workers.returned(consumer), ...own];
    for (const job of earlier) jobs.abandon(job);
    if (isLeaving) worker.leave();
    else worker.answer();
    for (const attempt of worker.state.kind === 'resetting' ? [] : attempts) this.#apply(consumer, attempt);
    for (const job of earlier) if (job.state === 'running' && job.holder === undefined) jobs.release(job);
  }

  #apply(consumer: WorkerConsumer, attempt: Attempt): void {
    const { workers } = this.#loop;
    const { count, failure } = attempt;
    const job = this.#start(consumer, attempt);
    if (job === undefined) workers.lose(consumer, attempt.ref, count, this.#parts.cursor.isAcknowledged(attempt.ref) ? 'cancelled' : 'taken');
    if (job === undefined || failure === undefined) return;
    const isFinal = failure.isFinal || count >= (consumer.deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY);
    this.giveBack(consumer, [idsOf(job.ref)], failure.delayMs, { reason: failure.reason, isFinal });
    const key = this.#blockKeyOf(job);
    if (key !== undefined) workers.lose(consumer, job.ref, count, 'failed', key);
  }

  /** On the types that keep an order, the later messages of a failed job's key wait for it. Returns that key. */
  #blockKeyOf(job: Job): string | undefined {
    if (job.key === undefined || this.#jobs.table.dispatcher?.type === 'Shared') return undefined;
    this.#jobs.block(job, job.key);
    return job.key;
  }

  /** Starts the attempt and its timeout. Undefined if the attempt is over. */
  #start(consumer: WorkerConsumer, attempt: Attempt): Job | undefined {
    const jobs = this.#jobs;
    const { log, cursor } = this.#parts;
    const { ackTimeoutMs, worker } = consumer;
    const position = { ledgerId: attempt.ref.ledgerId, entryId: attempt.ref.entryId };
    if (!this.#isStored(position, lastStable(log)) || isPassed(log, cursor, position)) return undefined;
    this.#track(position);
    // A command may precede the worker's answer to `reclaim`.
    for (const job of worker.serial === undefined ? [] : jobs.table.named(idsOf(attempt.ref)))
      if (job.holder !== consumer && job.holder?.worker?.id === worker.id) jobs.abandon(job);
    const job = jobs.start(attempt, consumer);
    if (job === undefined || ackTimeoutMs === 0 || attempt.failure !== undefined) return job;
    if (job.dueMs !== undefined && attempt.leftMs === undefined) return job;
    jobs.allow(job, Math.max(jobs.extensionLeftMs(job), attempt.leftMs ?? ackTimeoutMs, leftMsMin));
    return job;
  }

  #release(consumer: WorkerConsumer, { ref, count }: Attempt): void {
    consumer.worker.cancelled.delete(refText(ref));
    for (const id of this.#withChunks([idsOf(ref)])) {
      this.#track(id);
      for (const job of this.#jobs.heldOf(id, consumer)) {
        if (comparePositions(job.ref, ref) === 0 && job.failuresCount !== count) continue;
        this.#jobs.release(job);
        this.#jobs.table.lanes.keepTurn(job.ref);
      }
    }
  }

  /** Gives a record to a message that was delivered without one, so that it can be redelivered alone. It takes no slot. */
  #track({ ledgerId, entryId }: Position): void {
    const { table } = this.#jobs;
    const consumer = table.dispatcher?.activeConsumer;
    const position = { ledgerId, entryId };
    if (!consumer?.hasUntracked || table.has(position) || !this.#isDelivered(position)) return;
    const job = table.jobOf(position);
    job.messagesCount = 0;
    table.move(job, 'running', consumer);
  }

  /** Whether the subscription has read this entry, which is unacknowledged. */
  #isDelivered(position: Position): boolean {
    return this.#isStored(position, this.#loop.reader.position) && !this.#parts.cursor.isAcknowledged(position);
  }

  #isStored(position: Position, upTo: Position): boolean {
    return comparePositions(position, upTo) <= 0 && this.#parts.log.countBetween(justBefore(position), position) === 1;
  }

  #withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#deliveries.chunks?.expand(ids, 'nack') ?? ids;
  }
}
