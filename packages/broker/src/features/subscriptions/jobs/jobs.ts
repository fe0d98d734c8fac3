import { comparePositions, type Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { recentValues } from '@daybook/runtime/internal';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Attempt, AttemptsRecord, KnownJob } from '../../../common/contract/jobs.ts';
import type { Delivery, MessageIds } from '../../../common/contract/topic.ts';
import { isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { refOfJob } from '../../../common/payloads/job-ids.ts';
import { idsOf, refText } from '../../../common/payloads/letter-format.ts';
import type { BatchPart } from '../../../storage/cursors/batch-acks.ts';
import type { Cursor, ManagedLedger } from '../../../storage/managed-ledger-api.ts';
import { splitMessagesMax } from '../base/batch-indexes.ts';
import type { Consumer } from '../base/consumer.ts';
import { Handout, Job } from './job.ts';
import { JobRecords, ownReasons, reasonIn } from './job-records.ts';
import { JobTable } from './job-table.ts';

/** Bounds the claims of messages that this owner has not read. */
const claimedJobsMax = 500_000;
const redrivenJobsMax = 100_000;

/** Who ends a job: a consumer, an operator, or a limit of age or size. */
export type Finisher = Consumer | 'cancelled' | 'expired';

/** An attempt has ended without its consumer's doing. */
export type LossListener = (job: Job, holder: Consumer, count: number, cause: 'timeout' | 'cancelled') => void;

/** The transitions of a subscription's jobs, with one method for each. docs/internals/jobs.md has the diagram. */
export class Jobs {
  readonly table: JobTable;
  onLoss: LossListener | undefined;
  readonly #records: JobRecords;
  readonly #cursor: Cursor;
  readonly #clock: Clock;
  /** The message that went out last for each redriven job. */
  #redriven: ReturnType<typeof recentValues<Position>> | undefined;

  constructor(cursor: Cursor, clock: Clock) {
    this.#cursor = cursor;
    this.#clock = clock;
    this.table = new JobTable(cursor);
    this.#records = new JobRecords(cursor);
    for (const [ref, record] of this.#records.load()) this.#restore(ref, record);
  }

  #restore(ref: MessageRef, record: AttemptsRecord): void {
    if (this.#isAcknowledged(ref)) {
      this.#records.delete(ref, record);
      return;
    }
    const job = this.table.jobOf(ref);
    const dueMs = this.#monotonic(record.untilMs);
    job.record = record;
    job.workerId = record.isExtended && '';
    job.failuresCount = record.count || job.failuresCount;
    if (record.key !== undefined && (record.count || dueMs)) this.block(job, record.key);
    if (dueMs !== undefined) this.table.move(job, record.isExtended ? 'running' : 'retrying', undefined, dueMs);
    // The limit per key is not known until a consumer connects.
    if (job.state === 'running') this.table.lanes.took(ref, record.key, true);
  }

  /** The entry has been read, which shows whether a worker has stated the right size of its batch. */
  verify(position: Position, size: number | undefined): void {
    const entry = this.table.find(position);
    if (entry?.batch === undefined || entry.batch.size === size) return;
    for (const part of entry.batch.parts?.values() ?? []) this.#remove(part);
    entry.batch = undefined;
  }

  /** Waiting → running, or prefetched if the consumer will say when it begins. A whole entry goes out. */
  deliver({ entry: { position }, message, messagesCount }: Delivery, consumer: Consumer, dueMs: number | undefined): void {
    const { table } = this;
    const size = message?.metadata.messagesInBatch;
    // A consumer cannot acknowledge part of a message, so its first chunks must not use up its limit.
    const takesNoSlot = messagesCount === 0 || (message !== undefined && isLeadingChunk(message.metadata) && consumer.permits.flow.kind === 'credit');
    consumer.permits.take(messagesCount);
    if (size === undefined && !takesNoSlot && table.find(position) === undefined) table.handOut(position, consumer, stateIn(consumer), dueMs);
    else {
      const job = table.jobOf(position);
      if (size !== undefined) table.batchOf(job, size).isOpaque ||= message?.metadata.encryptionKeys.length !== 0;
      job.messagesCount = takesNoSlot ? 0 : messagesCount;
      table.move(job, stateIn(consumer), consumer, dueMs);
    }
    table.dispatcher?.gave?.(position, consumer, message?.metadata);
  }

  /** The same for some messages of a batch. */
  deliverParts(parts: readonly Job[], consumer: Consumer, dueMs: number | undefined): void {
    consumer.permits.take(parts.length);
    for (const job of parts) {
      this.table.move(job, stateIn(consumer), consumer, dueMs);
      this.table.dispatcher?.gave?.(job.ref, consumer);
    }
  }

  heldOf(id: MessageIds, consumer: Consumer): Job[] {
    return this.table.named(id).filter(({ holder }) => holder === consumer);
  }

  /**
   * → running. The worker may have got the job from another owner of the topic. Undefined if the attempt is over: the job is
   * acknowledged, dead, held by another consumer, or has failed since.
   */
  start(attempt: Attempt, consumer: Consumer): Job | undefined {
    const { table } = this;
    const { ref, count, key } = attempt;
    const [held] = this.heldOf(idsOf(ref), consumer);
    if (held === undefined ? !this.#mayClaim(attempt, consumer) : held.failuresCount !== count) return undefined;
    const job = held ?? table.jobOf(ref);
    if (job.isFree) job.messagesCount = 1;
    job.key = key;
    job.workerId = consumer.worker?.id;
    job.isAlone ||= attempt.isAlone === true;
    job.failuresCount = count;
    job.pendingFailuresCount = 0;
    table.move(job, 'running', consumer, held?.dueMs);
    if (held !== undefined) return job;
    table.dispatcher?.gave?.(job.ref, consumer);
    this.#unblockUnlessFailed(job);
    table.lanes.released(ref);
    table.lanes.took(ref, key);
    return job;
  }

  #mayClaim({ ref, count, key }: Attempt, consumer: Consumer): boolean {
    const { table } = this;
    const entry = table.find(ref);
    const job = table.find(ref, ref.batch?.index);
    const isOtherShape =
      ref.batch === undefined
        ? entry?.batch?.parts !== undefined
        : ref.batch.size > splitMessagesMax || entry?.isFree === false || ref.batch.size !== (entry?.batch ?? ref.batch).size;
    const isTaken = table.at(ref) instanceof Handout || job?.holder !== undefined || count < (job?.failuresCount ?? 0);
    const isOver = job?.state === 'dead' || (consumer.deadLetters !== undefined && job?.record?.isFinal) || this.#isAcknowledged(ref);
    if (isOtherShape || isTaken || isOver || (job === undefined && table.size >= claimedJobsMax)) return false;
    return table.dispatcher?.admits?.({ ledgerId: ref.ledgerId, entryId: ref.entryId }, consumer, key) !== false;
  }

  /** A held job times out after so long, and no earlier than it would have. */
  allow(job: Job, timeoutMs: number): void {
    this.table.move(job, job.state, job.holder, Math.max(job.dueMs ?? 0, this.#clock.monoMs() + timeoutMs));
  }

  /** The job stays its holder's for so long, also while that worker is out of reach, and under the topic's next owner. */
  extend(job: Job, timeoutMs: number): void {
    if (job.dueMs !== undefined) this.allow(job, timeoutMs);
    else if (job.holder?.worker === undefined) return;
    const untilMs = Math.ceil(this.#clock.wallMs() + Math.max(timeoutMs, this.extensionLeftMs(job)));
    this.#records.update(job, { untilMs, isExtended: true, key: job.key ?? job.record?.key });
  }

  extensionLeftMs({ record }: Job): number {
    return record?.isExtended ? Math.max(0, (record.untilMs ?? 0) - this.#clock.wallMs()) : 0;
  }

  /** → waiting, without a failure. */
  release(job: Job): void {
    if (this.#monotonic(job.record?.untilMs) !== undefined) this.#records.update(job, { untilMs: undefined });
    this.#unblockUnlessFailed(job);
    this.table.move(job, 'waiting');
    this.table.enqueue(job.ref);
    if (job.failuresCount === 0 && (job.record ?? job.crashes ?? job.batch ?? job.ref.batch) === undefined) this.table.delete(job);
  }

  /** Running → retrying, or waiting if there is no delay. */
  fail(job: Job, reason: string, delayMs: number = 0, addedCount: number = 1): void {
    const untilMs = delayMs > 0 ? this.#clock.wallMs() + Math.ceil(delayMs) : undefined;
    job.failuresCount += addedCount;
    job.countedIn = job.holder?.retrying;
    if (job.holder?.seesCounts !== false) this.#records.update(job, { count: job.failuresCount, reason, untilMs });
    if (delayMs > 0) this.table.move(job, 'retrying', undefined, this.#clock.monoMs() + delayMs);
    else this.release(job);
  }

  /**
   * Its consumer has vanished or gone silent. With a dead-letter policy, that is a failure only of a job that it held alone. Earlier
   * crashes then count too, except for a worker. {@link abandon} or {@link reassign} has to follow.
   */
  blame(job: Job, { deadLetters, worker }: Consumer, wasAlone: boolean): void {
    const { count = 0, sharedCount = 0 } = job.crashes ?? {};
    job.pendingFailuresCount = deadLetters === undefined ? 1 : Number(wasAlone) * (1 + (worker === undefined ? sharedCount : 0));
    if (deadLetters !== undefined) this.table.setCrashes(job, { count: count + 1, sharedCount: wasAlone ? 0 : sharedCount + 1 });
  }

  /** Its worker is out of reach. The job counts as running until its extension ends. */
  abandon(job: Job): void {
    const leftMs = this.extensionLeftMs(job);
    if (leftMs <= 0) {
      this.reassign(job);
      return;
    }
    if (job.record?.key !== undefined) this.block(job, job.record.key);
    this.table.move(job, 'running', undefined, this.#clock.monoMs() + leftMs);
  }

  /** → waiting, with the failures that {@link blame} has given it. */
  reassign(job: Job, reason: string = ownReasons.crash): void {
    const count = job.pendingFailuresCount;
    job.pendingFailuresCount = 0;
    if (count > 0) this.fail(job, reason, 0, count);
    else this.release(job);
  }

  /** Everything that a consumer holds goes to others at once. */
  takeBack(consumer: Consumer, { hasCrashed }: { hasCrashed: boolean }): void {
    const wasAlone = consumer.heldCount <= 1 || consumer.isolation === 'runs-alone';
    for (const job of this.table.heldBy(consumer)) {
      if (hasCrashed) this.blame(job, consumer, wasAlone);
      this.reassign(job);
    }
  }

  /** Retrying → waiting for the jobs whose delay has passed, and running → waiting for those that have timed out. */
  tick(): void {
    const due = [this.table.retries, this.table.deadlines].flatMap((times) => times.take(this.#clock.monoMs()));
    for (const job of due.flatMap((item) => this.table.jobsIn(item))) {
      const { holder, state } = job;
      // A listener may have released it with its last chunk.
      if (job.dueMs === undefined) continue;
      if (holder === undefined) this.reassign(job);
      else if (state === 'running') {
        this.fail(job, ownReasons.timeout);
        this.onLoss?.(job, holder, job.failuresCount - 1, 'timeout');
      } else {
        this.release(job);
        holder.session.prefetchExpired?.({ ledgerId: job.ref.ledgerId, entryId: job.ref.entryId });
      }
    }
  }

  /** Delayed or retrying → waiting. */
  runNow(ref: MessageRef): void {
    const known = this.table.find(ref, ref.batch?.index);
    if (known?.state === 'retrying') this.release(known);
    else if (known?.isFree !== false && !(this.table.at(ref) instanceof Handout) && !this.#isAcknowledged(ref)) {
      // The messages of a batch share their delivery time.
      this.#records.update(this.table.jobOf({ ledgerId: ref.ledgerId, entryId: ref.entryId }), { isDue: true });
      this.table.enqueue(ref);
    }
  }

  /** → dead. The job is acknowledged once its letter is stored. `reason` replaces that of its last failure. */
  giveUp(job: Job, reason?: string): void {
    if (reason !== undefined) this.#records.update(job, { reason, isFinal: true, untilMs: undefined });
    this.table.move(job, 'dead');
  }

  /** The later messages of this key wait until the job is finished. */
  block(job: Job, key: string): void {
    const known = job.record?.key;
    if (known !== key) this.#records.update(job, { key });
    this.table.lanes.unblock(known, refText(job.ref));
    this.table.lanes.block(key, refText(job.ref), job.ref);
  }

  /** Its key has then waited only for an absent worker. */
  #unblockUnlessFailed({ ref, record, failuresCount }: Job): void {
    if (failuresCount === 0 && record !== undefined) this.table.lanes.unblock(record.key, refText(ref));
  }

  /** Call it before these messages are finished. It tells the workers that hold them, but a running job does not expire. */
  withdraw(id: MessageIds, by: Finisher | undefined): void {
    const entry = by && this.table.at(id);
    if (entry === undefined || entry.holder === by) return;
    if (entry.holder?.worker === undefined && !(entry instanceof Job && entry.batch?.parts !== undefined)) return;
    for (const job of this.table.named(id))
      if (job.holder !== undefined && job.holder !== by && (by !== 'expired' || job.state === 'waiting'))
        this.onLoss?.(job, job.holder, 0, 'cancelled');
  }

  /** → finished or cancelled, for all messages of the entry. A seek also makes entries unread in this way. */
  finish(position: Position): void {
    const { table } = this;
    const entry = table.at(position);
    if (entry instanceof Handout) table.deletePlain(position, entry);
    else if (entry !== undefined) {
      for (const part of entry.batch?.parts?.values() ?? []) this.#remove(part);
      this.#remove(entry);
    }
    table.ready.forget(position);
  }

  /** The same for part of a batch, of which `count` messages were unacknowledged. Others are left. */
  finishPart(position: Position, part: BatchPart, count: number): void {
    const { table } = this;
    const entry = table.find(position);
    const parts = entry?.batch?.parts;
    if (entry !== undefined && parts === undefined) table.shrink(entry, Math.max(0, entry.messagesCount - count));
    if (parts === undefined) return;
    for (const index of indexesOf(part, parts.keys())) if (parts.has(index)) this.#remove(parts.get(index) as Job);
    // The batch has waited for the dead letters that an earlier owner had begun to move.
    if (parts.size === 0 && entry?.batch?.isOpaque) table.enqueue(position);
  }

  /** The same for everything up to and including `mark`, or only for what follows `after`. */
  finishUpTo(mark: Position | undefined, after?: Position, by?: Finisher): void {
    const positions: Position[] = [];
    const visit = (ref: MessageRef): void => {
      if (ref.batch !== undefined || (after !== undefined && comparePositions(ref, after) <= 0)) return;
      if (mark === undefined || comparePositions(ref, mark) <= 0) positions.push(ref);
    };
    this.table.forEach(visit);
    this.table.ready.forEach(visit);
    for (const position of positions) {
      this.withdraw(position, by);
      this.finish(position);
    }
    if (mark === undefined) this.table.lanes.clear();
  }

  /** A seek makes every job unread, and `moveCursor` decides which are left. An extension holds until its worker has heard of that. */
  startOver<T>(moveCursor: () => T): T {
    const extended: Job[] = [];
    this.table.forEach((_, job) => void (job instanceof Job && job.workerId !== undefined && this.extensionLeftMs(job) > 0 && extended.push(job)));
    this.finishUpTo(undefined);
    const result = moveCursor();
    for (const { ref, record, workerId } of extended.filter(({ ref }) => !this.#isAcknowledged(ref))) {
      const job = Object.assign(this.table.jobOf(ref), { workerId });
      this.#records.update(job, { untilMs: record?.untilMs, isExtended: true, key: record?.key });
      this.abandon(job);
    }
    return result;
  }

  /** The log is read again in order. Only workers keep their jobs, and retry delays stay. */
  rewind(): void {
    const { table } = this;
    table.forEach((ref, item) => {
      if (item.holder === undefined || item.holder.worker !== undefined) return;
      if (item instanceof Handout) table.deletePlain(ref, item);
      else table.move(item, 'waiting');
    });
    table.ready.forEach((position) => void table.ready.take(position));
    table.lanes.forgetWaiting();
  }

  /** After a replay, several messages of a redriven job can be unacknowledged. They run one after another. */
  hasEarlierMessage(jobId: string, position: Position, log: Pick<ManagedLedger, 'ledger'>): boolean {
    const isOpen = (ref: MessageRef | undefined): boolean =>
      ref !== undefined && comparePositions(ref, position) < 0 && !!log.ledger(ref.ledgerId) && !this.#isAcknowledged(ref) && !this.isDead(ref);
    this.#redriven ??= recentValues(redrivenJobsMax);
    if (isOpen(refOfJob(jobId)) || isOpen(this.#redriven.get(jobId))) return true;
    this.#redriven.set(jobId, position);
    return false;
  }

  /** True for a message whose whole entry is dead, and for an entry of which any message is. */
  isDead(ref: MessageRef): boolean {
    const entry = this.table.find(ref);
    if (ref.batch !== undefined) return entry?.state === 'dead' || this.table.find(ref, ref.batch.index)?.state === 'dead';
    return entry?.state === 'dead' || entry?.batch?.parts?.values().some(({ state }) => state === 'dead') === true;
  }

  /** A message of a batch without a reason of its own has that of its entry. */
  reasonOf(ref: MessageRef): string | undefined {
    return reasonIn(this.table.find(ref, ref.batch?.index)?.record) ?? reasonIn(this.table.find(ref)?.record);
  }

  /** The jobs that are held or have a history, in no particular order. */
  list(): KnownJob[] {
    const jobs: KnownJob[] = [];
    const offsetMs = this.#clock.wallMs() - this.#clock.monoMs();
    this.table.forEach((ref, item) => {
      const { state, holder, dueMs } = item;
      const job = item instanceof Job ? item : undefined;
      if (job !== undefined && (holder === undefined ? job.isFree && job.failuresCount === 0 && !job.record : job.messagesCount === 0)) return;
      const storedMs = holder === undefined || dueMs === undefined ? job?.record?.untilMs : undefined;
      jobs.push({
        ref,
        state,
        failuresCount: job?.failuresCount ?? 0,
        reason: this.reasonOf(ref),
        untilMs: state === 'waiting' ? undefined : (storedMs ?? (dueMs && Math.round(dueMs + offsetMs))),
        consumerName: holder?.worker?.state.kind === 'away' ? undefined : holder?.consumerName,
      });
    });
    return jobs;
  }

  #remove(job: Job): void {
    this.table.delete(job);
    if (job.record === undefined) return;
    this.#records.delete(job.ref, job.record);
    this.table.lanes.unblock(job.record.key, refText(job.ref));
  }

  #isAcknowledged(ref: MessageRef): boolean {
    const { batch } = ref;
    if (this.#cursor.isAcknowledged(ref)) return true;
    return batch !== undefined && this.#cursor.unacknowledgedPart(ref, batch.size, { from: batch.index, countMax: 1 })[0] !== batch.index;
  }

  /** Undefined if that time has passed. */
  #monotonic(wallMs: number = 0): number | undefined {
    const leftMs = wallMs - this.#clock.wallMs();
    return leftMs > 0 ? this.#clock.monoMs() + leftMs : undefined;
  }
}

/** Only a worker says when its handler begins. A broker that prefetches says when it has passed a message on, if there is a timeout. */
function stateIn({ worker, isPrefetching, ackTimeoutMs }: Consumer): 'waiting' | 'running' {
  return worker !== undefined || (isPrefetching && ackTimeoutMs > 0) ? 'waiting' : 'running';
}

/** The indexes that a part names, and those of `known` that its range covers. */
function indexesOf(part: BatchPart, known: Iterable<number>): readonly number[] {
  if ('firstCount' in part) return [...known].filter((index) => index < part.firstCount);
  return 'restFrom' in part ? [...part.indexes, ...[...known].filter((index) => index >= part.restFrom)] : part;
}
