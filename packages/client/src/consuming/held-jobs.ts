import { endOfTurn } from '../base/end-of-turn.ts';
import type { ConsumerOptions, NackOptions } from '../base/types.ts';
import { type Delivered, Job, type JobState, jobKeyOf, type LossCause } from '../messages/job.ts';
import type { ReceivedMessage } from '../messages/message.ts';
import type { ReceiveQueue } from './receive-queue.ts';
import type { Reports } from './reports.ts';
import type { ResetNotice, Resets } from './resets.ts';
import { type KeysNotice, SegmentKeys } from './segment-keys.ts';

/** Beyond it, the oldest unsettled messages are forgotten. */
const jobsMax = 100_000;

/** With `key`, the broker takes back the waiting messages of that key. With `serial`, it waits for an answer. */
export interface LostNotice extends ResetNotice {
  readonly id: string;
  readonly count: number;
  readonly cause: LossCause;
  readonly key?: string;
  readonly serial?: number;
}

export interface HeldJobsParts {
  readonly options: ConsumerOptions;
  readonly hasSeveralTopics: boolean;
  readonly queue: ReceiveQueue;
  readonly resets: Resets;
  readonly reports: Reports;
}

type Matcher = (message: { readonly id: string; readonly topic: string }) => boolean;

/** The messages that the application has got, and their transitions. */
export class HeldJobs {
  /** The jobs that are unsettled in a handler or in the body of a loop, also if their attempts are over. */
  readonly inHandlers: Set<Job> = new Set();
  /** Some unsettled message was forgotten. */
  hasOverflowed: boolean = false;
  readonly #parts: HeldJobsParts;
  readonly #timeoutMs: number;
  /** The latest attempt at each message while it matters, in the order of first turns. */
  readonly #byId: Map<string, Job> = new Map();
  /** How many jobs keep each key from being handed out. */
  readonly #blockedKeys: Map<string, number> = new Map();
  readonly #segmentKeys: SegmentKeys;
  /** A message that has to run alone waits for the others, or runs. */
  #isolation: 'waits' | Job | undefined;
  #openCount: number = 0;
  #connectionsCount: number = 0;

  constructor(parts: HeldJobsParts) {
    this.#parts = parts;
    this.#segmentKeys = new SegmentKeys(parts.hasSeveralTopics);
    this.#timeoutMs = parts.options.ackTimeoutMs ?? 0;
  }

  get isIdle(): boolean {
    return this.#openCount + this.inHandlers.size === 0;
  }

  get open(): Job[] {
    return [...this.#byId.values()].filter(({ isOpen }) => isOpen);
  }

  /** False if the delivery is not for the queue. */
  arrived(message: ReceivedMessage): boolean {
    const job = this.#byId.get(message.deliveryId);
    if (message.redeliveryCount > 0) this.#parts.reports.redelivered(message.deliveryId);
    if (job === undefined || !this.#isKept(job)) return true;
    if (job.isOpen && job.count === message.redeliveryCount) return false;
    if (job.blocksId) job.next = message;
    return !job.blocksId;
  }

  /** Whether the message may be handed out now. */
  admits(message: ReceivedMessage): boolean {
    if (!this.#segmentKeys.isEmpty && this.#waitsForAncestor(message)) return false;
    if (this.#isolation === 'waits' && this.#openCount === 0) this.#isolation = undefined;
    if (message.mustRunAlone && this.#openCount > 0) this.#isolation ??= 'waits';
    return this.#isolation === undefined && (this.#blockedKeys.size === 0 || !this.#blockedKeys.has(jobKeyOf(message) as string));
  }

  #waitsForAncestor(message: ReceivedMessage): boolean {
    const key = jobKeyOf(message);
    const state = key === undefined ? 'free' : this.#segmentKeys.check({ id: message.deliveryId, topic: message.topic }, key);
    if (state === 'new') this.#parts.reports.send('hold', [new Job(message, 0)]);
    return state !== 'free';
  }

  keysChanged(notice: KeysNotice): void {
    for (const hold of this.#segmentKeys.change(notice)) if (hold.serial !== undefined) this.#parts.reports.send('release', [], hold);
  }

  /** → running. `isSerial`: no other job of its key begins until {@link freeKey}. */
  begin(message: ReceivedMessage, turn: number, hasHandler: boolean, isSerial: boolean): Job {
    const job = new Job(message, turn);
    job.connection = this.#connectionsCount;
    job.blocksId = hasHandler;
    job.blocksKey = isSerial;
    if (hasHandler) this.inHandlers.add(job);
    if (isSerial) this.#block(job, 1);
    // The messages of non-persistent topics have no ids of their own.
    if (!isPersistent(job)) return job;
    const earlier = this.#byId.get(job.id);
    if (earlier?.isOpen) job.firstTurn = earlier.firstTurn;
    else if (earlier !== undefined) this.#byId.delete(job.id);
    this.#byId.set(job.id, job);
    if (earlier !== undefined) this.#move(earlier, 'over');
    this.#move(job, 'running');
    if (this.#byId.size > jobsMax) this.#overflow();
    if (this.#timeoutMs > 0) {
      job.begunMs = performance.now();
      job.deadlineMs = job.begunMs + this.#timeoutMs;
    }
    job.isAlone = message.mustRunAlone;
    if (job.isAlone) this.#isolation = job;
    this.#parts.reports.begun(job);
    return job;
  }

  /** → reserved, until its handler has returned. */
  reserve(job: Job): void {
    if (job.isOpen || job.state === 'returned') this.#move(job, job.isOpen && this.inHandlers.has(job) ? 'reserved' : 'over');
  }

  /** → over. An acknowledgement also ends a later attempt. */
  acknowledge(job: Job): void {
    const latest = this.#byId.get(job.id);
    if (latest?.isOpen && latest.count > job.count) this.lose(latest, 'cancelled');
    if (latest !== undefined) latest.next = undefined;
    if (job.loss !== undefined || job.connection !== this.#connectionsCount) this.#parts.queue.discard(({ deliveryId }) => deliveryId === job.id);
    if (job.state !== 'failing') this.#move(job, 'over');
  }

  /** The same for the unsettled messages of the job's topic that were handed out before it. Returns their ids. */
  acknowledgeBefore(job: Job): string[] {
    const ids: string[] = [];
    for (const other of this.#byId.values()) {
      if (other.firstTurn > job.turn) break;
      // The subscription may have been reset between two connections, without a notice.
      const isStale = other.state === 'returned' && other.connection < job.connection;
      const isCovered = !isStale && (other.isOpen || other.state === 'returned') && other.topic === job.topic && other.id !== job.id;
      if (isCovered) ids.push(other.id);
      if (isCovered || isStale) this.#move(other, 'over');
    }
    return ids;
  }

  /** → failing, or over if its key need not wait. The failure of an attempt that is over has no effect. */
  fail(job: Job, failure: NackOptions, isConnected: boolean): void {
    const latest = this.#byId.get(job.id);
    if (job.loss !== undefined || (latest !== job && latest?.isOpen)) return;
    if (job.connection !== this.#connectionsCount)
      this.#parts.queue.discard(({ deliveryId, redeliveryCount }) => deliveryId === job.id && redeliveryCount === job.count);
    this.#parts.reports.failed(job, failure);
    if (latest === undefined) this.#byId.set(job.id, job);
    this.#move(job, isConnected && this.#keepsOrder(job) && (latest ?? job) === job ? 'failing' : 'over');
  }

  /** The same if its time has passed without a word from the broker. */
  timeOut(job: Job): void {
    if (this.#keepsOrder(job)) this.#parts.reports.timedOut(job);
    this.lose(job, 'timeout', this.#keepsOrder(job) ? 'failing' : 'over');
  }

  /** → over, or abandoned. The job's signal fires. */
  lose(job: Job, cause: LossCause, state: JobState = 'over'): void {
    if (job.state !== 'abandoned') this.#move(job, state);
    job.lose(cause);
  }

  /** The application has settled it, or its handler has returned. */
  done(job: Job): void {
    if (!this.inHandlers.delete(job)) return;
    this.freeId(job);
    if (job.state === 'reserved') this.#move(job, 'over');
  }

  /** Its handler has returned, or is given up. The same holds for the next method. */
  freeKey(job: Job): void {
    if (job.blocksKey) this.#block(job, -1);
    job.blocksKey = false;
  }

  freeId(job: Job): void {
    job.blocksId = false;
    if (job.next !== undefined) this.#parts.queue.putFirst(job.next as ReceivedMessage);
    job.next = undefined;
    this.#move(job, job.state);
  }

  /** Gives back the jobs that have not begun, without a failure. Even an empty report fetches the rest of a batch. */
  releaseWaiting(isForced: boolean = false): void {
    const released = this.#parts.queue.discard(isPersistent).map((message) => new Job(message, 0));
    if (released.length > 0 || isForced) this.#parts.reports.send('release', released);
  }

  /** The connection, or with `from` one partition's owner, is gone, and waits until `returnByMs`. The messages that are not kept come again. */
  interrupted(returnByMs: number, from?: ResetNotice): void {
    const matches: Matcher = (message) => from === undefined || this.#parts.resets.isFrom(message, from);
    if (from === undefined) this.#connectionsCount++;
    this.#parts.reports.interrupted(matches);
    this.#segmentKeys.interrupted(from);
    for (const job of [...this.#byId.values()].filter(matches)) {
      job.next = undefined;
      job.returnByMs = Math.min(job.returnByMs, returnByMs);
      if (job.state === 'failing') this.#move(job, 'over');
      else if (job.isOpen && !this.#isKept(job)) this.#move(job, 'returned');
    }
    this.#parts.queue.discard(({ deliveryId, topic }) => matches({ id: deliveryId, topic }));
  }

  /** Answers the owner of a partition, which asks what this consumer still runs. */
  reclaim(question: ResetNotice & { serial: number }): void {
    const matches = (job: Job): boolean => this.#parts.resets.isFrom(job, question);
    this.#parts.reports.flush();
    this.interrupted(Number.POSITIVE_INFINITY, question);
    const running = this.open.filter(matches);
    for (const job of running) job.returnByMs = Number.POSITIVE_INFINITY;
    this.#parts.reports.reclaim(question, running, matches);
  }

  /** Gives back everything, or everything but the running jobs. */
  leave(keepsRunning: boolean): void {
    this.#parts.reports.flush();
    this.#parts.reports.send('leave', keepsRunning ? this.open.filter((job) => this.#isKept(job)) : []);
  }

  lost(notice: LostNotice): void {
    const { id, count, cause, key, serial } = notice;
    const { queue, resets, reports } = this.#parts;
    const isMeant = (message: Delivered): boolean => message.deliveryId === id && (message.redeliveryCount === count || cause === 'cancelled');
    const job = this.#byId.get(id);
    const meant = job?.next !== undefined && isMeant(job.next) ? job.next : queue.remove(isMeant);
    if (meant !== undefined && meant === job?.next) job.next = undefined;
    const ofKey = key === undefined ? [] : queue.discard((message) => jobKeyOf(message) === key && resets.isFrom(new Job(message, 0), notice));
    const released = (cause === 'cancelled' && meant !== undefined ? [meant] : ofKey).map((message) => new Job(message, 0));
    if (serial !== undefined && (key === undefined || !this.#segmentKeys.defers(notice, key, serial))) reports.send('release', released, notice);
    else if (ofKey.length > 0) reports.send('release', released);
    if (job === undefined || (job.count !== count && cause !== 'cancelled')) return;
    if (job.state === 'failing') this.#move(job, 'over');
    else if (job.state === 'running' || job.state === 'returned') this.lose(job, cause);
  }

  /** These attempts are over, and their ids may come again. */
  discard(matches: Matcher, cause: LossCause): void {
    this.#parts.reports.discard(matches);
    this.#parts.queue.discard(({ deliveryId, topic }) => matches({ id: deliveryId, topic }));
    const jobs = [...new Set([...this.#byId.values(), ...this.inHandlers])].filter(matches);
    for (const job of jobs) {
      job.next = undefined;
      this.freeId(job);
    }
    for (const job of jobs) this.lose(job, cause);
  }

  /** The only way to change a job's state. */
  #move(job: Job, state: JobState): void {
    const wasOpen = job.isOpen;
    if ((state === 'failing') !== (job.state === 'failing')) this.#block(job, state === 'failing' ? 1 : -1);
    job.state = state;
    this.#openCount += Number(job.isOpen) - Number(wasOpen);
    if ((state === 'over' || state === 'abandoned') && !job.blocksId && this.#byId.get(job.id) === job) this.#byId.delete(job.id);
    // Its acknowledgement leaves at the end of this turn. The next job may kill the process, and this one would be blamed.
    if (this.#isolation === job && wasOpen && !job.isOpen) endOfTurn(() => endOfTurn(() => this.#endIsolation(job)));
  }

  #endIsolation(job: Job): void {
    if (this.#isolation !== job) return;
    this.#isolation = undefined;
    this.#parts.queue.serve();
  }

  #block({ key }: Job, change: 1 | -1): void {
    if (key === undefined) return;
    const count = (this.#blockedKeys.get(key) ?? 0) + change;
    if (count > 0) this.#blockedKeys.set(key, count);
    else this.#blockedKeys.delete(key);
  }

  #keepsOrder({ key }: Job): boolean {
    return key !== undefined && this.#parts.options.type !== 'Shared';
  }

  /** Without a timeout, a message that the application has only received may never be settled, so it is not reclaimed unless it was extended. */
  #isKept(job: Job): boolean {
    return this.#timeoutMs > 0 || this.inHandlers.has(job) || job.extendedUntilMs > performance.now();
  }

  /** Half of them go at once, because finding the oldest entry of a map takes longer after each deletion. */
  #overflow(): void {
    this.hasOverflowed = true;
    for (const job of [...this.#byId.values()].slice(0, jobsMax / 2)) if (!job.blocksId && job.state !== 'failing') this.#move(job, 'over');
  }
}

export function isPersistent({ topic }: { readonly topic: string }): boolean {
  return !topic.startsWith('non-persistent');
}
