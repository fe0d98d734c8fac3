import { endOfTurn } from '../base/end-of-turn.ts';
import { ClientError } from '../base/errors.ts';
import type { ConsumerOptions, NackOptions } from '../base/types.ts';
import { Job, jobKeyOf } from '../messages/job.ts';
import type { ReceivedMessage } from '../messages/message.ts';
import type { Socket } from '../sockets/channel.ts';
import type { Inbox } from './inbox.ts';
import { type Attempt, RecentFailures, type Report, sendReport } from './reports.ts';
import type { ResetNotice, Resets } from './resets.ts';
import { type KeysNotice, SegmentKeys } from './segment-keys.ts';

/** Beyond it, the oldest unsettled message is forgotten. */
const openMax = 100_000;

/** The broker's notice of a timeout takes no longer, if it comes. */
const noticeMs = 1_000;

/** How long a broker keeps a disconnected worker's jobs for it at most. */
const returnMsMax = 10_000;

const losses = {
  timeout: 'its acknowledgement timeout has passed',
  cancelled: 'it was cancelled, or finished elsewhere',
  taken: 'it has gone to another attempt',
  failed: 'it has failed',
  reset: 'the subscription was reset',
  closed: 'the consumer has ended',
};

export function lossOf({ id }: Job, cause: keyof typeof losses): ClientError {
  return new ClientError('REFUSED', `this attempt no longer holds message ${id}: ${losses[cause]}`, 409);
}

/** With `key`, the broker takes back the waiting messages of that key. */
export interface LostNotice extends ResetNotice {
  readonly id: string;
  readonly count: number;
  readonly cause: keyof typeof losses;
  readonly key?: string;
  readonly serial?: number;
}

export interface HeldJobsParts {
  readonly options: ConsumerOptions;
  readonly hasSeveralTopics: boolean;
  readonly inbox: Inbox;
  readonly resets: Resets;
  socket(): Socket | undefined;
}

/** The messages that the application has got and not settled, and what the broker is told about them. */
export class HeldJobs {
  /** By id. Those of non-persistent topics have no ids of their own, and are only here. */
  readonly inWork: Map<string | Job, Job> = new Map();
  /** Some unsettled message was forgotten. */
  hasOverflowed: boolean = false;
  readonly #parts: HeldJobsParts;
  readonly #timeoutMs: number;
  /** In the order of their first turns. */
  readonly #open: Map<string, Job> = new Map();
  /** These come again, but `ackUpToHere` still covers them. */
  readonly #former: Map<string, Job> = new Map();
  /** A delivery waits while a handler still runs the previous attempt. */
  readonly #next: Map<string, ReceivedMessage> = new Map();
  /** Their keys are not handed out until the broker has answered. */
  readonly #failing: Map<Job, string> = new Map();
  readonly #failures: RecentFailures = new RecentFailures();
  readonly #segmentKeys: SegmentKeys;
  readonly #busyKeys: Set<string | undefined> = new Set();
  #begun: Job[] = [];
  #updates: Attempt[] = [];
  /** A message that has to run alone waits for the others, or runs. */
  #isolation: 'waits' | Job | undefined;
  #disconnectedMs: number = 0;
  #connectionsCount: number = 0;
  #hasLost: boolean = false;

  constructor(parts: HeldJobsParts) {
    this.#parts = parts;
    this.#segmentKeys = new SegmentKeys(parts.hasSeveralTopics);
    this.#timeoutMs = parts.options.ackTimeoutMs ?? 0;
  }

  get hasUnsentFailures(): boolean {
    return this.#failures.hasDoubted;
  }

  get isIdle(): boolean {
    return this.#open.size + this.inWork.size === 0;
  }

  /** False if the delivery is not for the inbox. */
  arrived(message: ReceivedMessage): boolean {
    const { id } = message;
    const job = this.inWork.get(id) ?? this.#open.get(id);
    if (message.redeliveryCount > 0) this.#failures.forget(id);
    if (job === undefined || !this.#isKept(job)) return true;
    if (job.loss === undefined && job.count === message.redeliveryCount && this.#open.get(id) === job) return false;
    if (this.inWork.get(id) !== job) return true;
    this.#next.set(id, message);
    return false;
  }

  /** Whether the message may be handed out now. `isSerial`: not while a handler has another one of its key. */
  admits(message: ReceivedMessage, isSerial: boolean): boolean {
    if (!this.#segmentKeys.isEmpty && this.#waitsForAncestor(message)) return false;
    if (this.#isolation === 'waits' && this.#open.size === 0) this.#isolation = undefined;
    if (this.#isolation !== undefined) return false;
    if (message.isSuspect && this.#open.size > 0) this.#isolation = 'waits';
    const key = this.#failing.size > 0 ? jobKeyOf(message) : undefined;
    if (key !== undefined) for (const failing of this.#failing.values()) if (failing === key) return false;
    return this.#isolation === undefined && !(isSerial && this.#busyKeys.has(message.key));
  }

  #waitsForAncestor(message: ReceivedMessage): boolean {
    const key = jobKeyOf(message);
    const state = key === undefined ? 'free' : this.#segmentKeys.check(message, key);
    if (state === 'new') this.#send({ report: 'hold' }, [this.attemptOf(new Job(message, 0))]);
    return state !== 'free';
  }

  keysChanged(notice: KeysNotice): void {
    for (const hold of this.#segmentKeys.change(notice))
      if (hold.serial !== undefined) this.#send({ report: 'release', from: this.#sourceOf(hold), serial: hold.serial }, []);
  }

  begin(message: ReceivedMessage, turn: number, isInWork: boolean, isSerial: boolean): Job {
    const job = new Job(message, turn);
    const { id } = job;
    job.connection = this.#connectionsCount;
    job.isInWork = isInWork;
    if (isInWork) this.inWork.set(isPersistent(job) ? id : job, job);
    if (isSerial && message.key !== undefined) {
      job.busyKey = message.key;
      this.#busyKeys.add(message.key);
    }
    if (!isPersistent(job)) return job;
    job.firstTurn = this.#open.get(id)?.firstTurn ?? turn;
    this.#former.delete(id);
    this.#open.set(id, job);
    if (this.#open.size > openMax) this.#overflow();
    if (this.#timeoutMs > 0) job.deadlineMs = performance.now() + this.#timeoutMs;
    if (message.isSuspect) {
      job.isAlone = true;
      this.#isolation = job;
    }
    if (this.#timeoutMs > 0 || job.isAlone) this.#begun.push(job);
    return job;
  }

  /** The application has settled it, or its handler has returned. */
  done(job: Job): void {
    if (!job.isInWork) return;
    job.isInWork = false;
    this.#freeId(job);
    this.inWork.delete(job);
    if (job.isReserved) this.settled(job);
  }

  /** Its handler has returned, or is given up. */
  freeKey(job: Job): void {
    this.#busyKeys.delete(job.busyKey);
    job.busyKey = undefined;
  }

  /** `close` still waits for the job, but the next attempt does not. */
  #freeId(job: Job): void {
    if (this.inWork.get(job.id) !== job) return;
    this.inWork.delete(job.id);
    this.inWork.set(job, job);
    const next = this.#next.get(job.id);
    if (next !== undefined && this.#next.delete(job.id)) this.#parts.inbox.putFirst(next);
  }

  /** Ends the attempts that have timed out without a word from the broker. A handler that ignores that holds nothing back after one more timeout. */
  expire(): void {
    const nowMs = performance.now();
    for (const job of [...this.#open.values(), ...this.inWork.values()]) {
      if (this.#open.get(job.id) === job && !job.isReserved && nowMs > job.deadlineMs + noticeMs) {
        this.#awaitNotice(job);
        // The broker has no timeout for a job that was skipped or has expired, but it answers a report of one.
        if (this.#failing.has(job)) this.#updates.push({ ...this.attemptOf(job), leftMs: 0 });
        this.#lose(job, 'timeout');
      }
      if (nowMs < job.lostMs + this.#timeoutMs) continue;
      this.#freeId(job);
      this.freeKey(job);
    }
    this.#parts.inbox.serve();
    if (this.isStuck) this.releaseWaiting();
  }

  /** No handler is free, and one has outlived its attempt, so other workers should get the jobs. */
  get isStuck(): boolean {
    const { inbox, options } = this.#parts;
    return this.#hasLost && options.type === 'Shared' && inbox.takersCount === 0 && [...this.inWork.values()].some(({ loss }) => loss !== undefined);
  }

  /** Gives back the jobs that have not begun, without a failure. Even an empty report fetches the rest of a batch. */
  releaseWaiting(isForced: boolean = false): void {
    const released: Attempt[] = [];
    this.#parts.inbox.discard((message) => isPersistent(message) && released.push(this.attemptOf(new Job(message, 0))) > 0);
    if (released.length > 0 || isForced) this.#send({ report: 'release' }, released);
  }

  #lose(job: Job, cause: keyof typeof losses): void {
    this.#hasLost = true;
    this.settled(job);
    job.lose(lossOf(job, cause));
  }

  settled(job: Job): void {
    for (const jobs of [this.#open, this.#former]) if (jobs.get(job.id) === job) jobs.delete(job.id);
    // Its acknowledgement leaves at the end of this turn. The next job may kill the process, and this one would be blamed.
    if (this.#isolation === job) endOfTurn(() => endOfTurn(() => this.#endIsolation(job)));
  }

  #endIsolation(job: Job): void {
    if (this.#isolation !== job) return;
    this.#isolation = undefined;
    this.#parts.inbox.serve();
  }

  /** An acknowledgement also ends a later attempt. */
  acknowledged(job: Job): void {
    const later = this.#open.get(job.id);
    if (later !== undefined && later.count > job.count) this.#lose(later, 'cancelled');
    this.#next.delete(job.id);
    if (job.loss !== undefined || job.connection !== this.#connectionsCount) this.#parts.inbox.discard(({ id }) => id === job.id);
    this.settled(job);
  }

  /** Settles the unsettled messages of the job's topic that were handed out before it, and returns their ids. */
  takeBefore(job: Job): string[] {
    const ids: string[] = [];
    for (const jobs of [this.#former, this.#open]) {
      for (const other of jobs.values()) {
        // The subscription may have been reset between two connections, without a notice.
        if (jobs === this.#former && other.connection < job.connection) jobs.delete(other.id);
        else if (other.firstTurn > job.turn && jobs === this.#open) break;
        else if (other.topic === job.topic && other.firstTurn <= job.turn && other.id !== job.id && ids.push(other.id)) this.settled(other);
      }
    }
    return ids;
  }

  /** The failure of an attempt that is over has no effect. */
  failed(job: Job, failure: NackOptions): void {
    const isCurrent = job.loss === undefined && (this.#open.get(job.id) ?? job) === job;
    this.settled(job);
    if (!isCurrent) return;
    const isConnected = this.#parts.socket() !== undefined;
    if (job.connection !== this.#connectionsCount)
      this.#parts.inbox.discard(({ id, redeliveryCount }) => id === job.id && redeliveryCount === job.count);
    this.#failures.add(job, failure, isConnected);
    if (!isConnected) return;
    this.#updates.push({ ...this.attemptOf(job), failure });
    this.#awaitNotice(job);
  }

  #awaitNotice(job: Job): void {
    if (job.key !== undefined && this.#parts.options.type !== 'Shared') this.#failing.set(job, job.key);
  }

  attemptOf({ id, topic, count, key, isAlone }: Job): Attempt {
    const { hasSeveralTopics, options } = this.#parts;
    const needsKey = options.type !== 'Shared' || options.concurrencyPerKey !== undefined;
    return { id, topic: hasSeveralTopics ? topic : undefined, count, key: needsKey ? key : undefined, isAlone: isAlone || undefined };
  }

  /** Reports the failures, and the jobs that are still running after the turn in which they began. */
  flush(isForced: boolean = false): void {
    if (this.#begun.length + this.#updates.length === 0 && !isForced) return;
    const running = this.#begun.filter((job) => this.#open.get(job.id) === job && !job.isReserved).map((job) => this.#running(job));
    const attempts = [...this.#updates, ...running];
    this.#begun = [];
    this.#updates = [];
    if (attempts.length > 0 || isForced) this.#send({ report: 'update' }, attempts);
  }

  /** The connection, or with `from` one partition's owner, is gone. The messages that are not kept come again. */
  interrupted(from?: ResetNotice): void {
    const matches = (message: { id: string; topic: string }): boolean => from === undefined || this.#parts.resets.isFrom(message, from);
    if (from === undefined) {
      this.#connectionsCount++;
      this.#disconnectedMs = performance.now();
    }
    this.#failures.doubt(matches);
    this.#segmentKeys.interrupted(from);
    for (const job of this.#failing.keys()) if (matches(job)) this.#failing.delete(job);
    for (const message of this.#next.values()) if (matches(message)) this.#next.delete(message.id);
    for (const job of this.#open.values()) {
      if (this.#isKept(job) || !matches(job)) continue;
      this.settled(job);
      if (this.#former.size < openMax) this.#former.set(job.id, job);
    }
    this.#parts.inbox.discard(matches);
  }

  /** With 409, another consumer has the subscription. It gets the jobs once the broker no longer waits for this one. */
  refused(status: number | undefined): void {
    if (status === 409 && performance.now() - this.#disconnectedMs > returnMsMax) this.discard(() => true, 'taken');
  }

  /** Answers the owner of a partition, which asks what this consumer still runs. */
  reclaim({ serial, ...from }: ResetNotice & { serial: number }): void {
    const matches = (job: Job): boolean => this.#parts.resets.isFrom(job, from);
    this.flush();
    this.interrupted(from);
    const failed = this.#failures.takeDoubted(matches).map(({ job, failure }) => ({ ...this.attemptOf(job), failure }));
    const running = [...this.#open.values()].filter(matches).map((job) => this.#running(job));
    this.#send({ report: 'reclaim', from: this.#sourceOf(from), serial }, [...failed, ...running]);
  }

  /** Gives back everything, or everything but the running jobs. */
  leave(keepsRunning: boolean): void {
    this.flush();
    const kept = keepsRunning ? [...this.#open.values()].filter((job) => this.#isKept(job)) : [];
    this.#send(
      { report: 'leave' },
      kept.map((job) => this.#running(job)),
    );
  }

  lost(notice: LostNotice): void {
    const { id, count, cause, key, serial } = notice;
    const { inbox, resets } = this.#parts;
    const isMeant = (other: string, otherCount: number): boolean => other === id && (otherCount === count || cause === 'cancelled');
    const job = this.#open.get(id) ?? this.#former.get(id);
    const isRunning = job !== undefined && isMeant(id, job.count) && !job.isReserved;
    if (isMeant(id, this.#next.get(id)?.redeliveryCount ?? -1)) this.#next.delete(id);
    for (const failing of this.#failing.keys()) if (isMeant(failing.id, failing.count)) this.#failing.delete(failing);
    const released: Attempt[] = [];
    inbox.discard((message) => {
      if (isMeant(message.id, message.redeliveryCount)) return true;
      const isReleased = key !== undefined && jobKeyOf(message) === key && resets.isFrom(message, notice);
      return isReleased && released.push(this.attemptOf(new Job(message, 0))) > 0;
    });
    const isAnswered = serial !== undefined && !this.#segmentKeys.defers(notice, key ?? '', serial);
    if (isAnswered) this.#send({ report: 'release', from: this.#sourceOf(notice), serial }, released);
    else if (released.length > 0) this.#send({ report: 'release' }, released);
    if (isRunning) this.#lose(job, cause);
    if (isRunning && cause === 'timeout' && this.isStuck) this.releaseWaiting();
  }

  /** These attempts are over, and their ids may come again. */
  discard(matches: (message: { id: string; topic: string }) => boolean, cause: keyof typeof losses): void {
    const jobs = [...this.#open.values(), ...this.#former.values(), ...this.inWork.values()].filter(matches);
    for (const message of this.#next.values()) if (matches(message)) this.#next.delete(message.id);
    for (const job of this.#failing.keys()) if (matches(job)) this.#failing.delete(job);
    this.#failures.discard(matches);
    this.#parts.inbox.discard(matches);
    for (const job of jobs) this.#freeId(job);
    for (const job of jobs) this.#lose(job, cause);
  }

  /** Without a timeout, a message that the application has only received may never be settled, so it is not reclaimed. */
  #isKept(job: Job): boolean {
    return job.isInWork || this.#timeoutMs > 0;
  }

  #running(job: Job): Attempt {
    return { ...this.attemptOf(job), leftMs: this.#timeoutMs > 0 ? Math.ceil(job.deadlineMs - performance.now()) : undefined };
  }

  #sourceOf({ topic, partition }: ResetNotice): ResetNotice {
    return { topic, partition };
  }

  #send(report: Report, attempts: readonly Attempt[]): void {
    const socket = this.#parts.socket();
    if (socket !== undefined) sendReport(socket, report, attempts);
  }

  /** Half of them go at once, because finding the oldest entry of a map takes longer after each deletion. */
  #overflow(): void {
    this.hasOverflowed = true;
    for (const job of [...this.#open.values()].slice(0, openMax / 2)) if (!job.isInWork) this.settled(job);
  }
}

export function isPersistent({ topic }: { readonly topic: string }): boolean {
  return !topic.startsWith('non-persistent');
}
