import { LazyMap, within } from '@daybook/runtime/internal';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { LossCause } from '../../../common/contract/jobs.ts';
import { idsOf, refText } from '../../../common/payloads/letter-format.ts';
import { beforeAll } from '../../../storage/managed-ledger-api.ts';
import type { Consumer } from '../base/consumer.ts';
import { DueTimer } from '../base/due-timer.ts';
import type { Question, Worker } from '../base/worker.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Job } from './job.ts';
import { ownReasons } from './job-records.ts';
import type { Jobs } from './jobs.ts';
import { SealedKeys } from './sealed-keys.ts';
import { WorkerRecords } from './worker-records.ts';

/** How long a worker has to return for its jobs. The client library fires their signals before that, so it has the same table. */
const returnMs = { crash: { plain: 1000, timed: 5000 }, restart: { plain: 3000, timed: 10_000 } };
/** If a worker leaves more notices unanswered, the oldest counts as answered. */
const unansweredMax = 10_000;
const answerWaitMs = 5000;

export type WorkerConsumer = Consumer & { readonly worker: Worker };

export function isWorker(consumer: Consumer | undefined): consumer is WorkerConsumer {
  return consumer?.worker !== undefined;
}

export interface WorkersOwner {
  changed(): void;
  releaseChunks(job: Job, holder: Consumer): void;
}

/** Which workers of a subscription may be running jobs: the connected ones, those that may return, and those of the previous owner. */
export class Workers {
  readonly records: WorkerRecords;
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #owner: WorkersOwner;
  /** The connections of each worker that are open, or still hold jobs. */
  readonly #connections: LazyMap<string, Set<WorkerConsumer>> = new LazyMap();
  #awayCount: number = 0;
  #sealedKeys: SealedKeys | undefined;

  constructor(parts: SubscriptionParts, jobs: Jobs, owner: WorkersOwner) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#owner = owner;
    this.records = new WorkerRecords(parts, { changed: () => owner.changed(), isConnected: (id) => this.#connections.has(id) });
  }

  /** The workers that may still return for their jobs. */
  get awaitedCount(): number {
    return this.records.expectedCount + this.#awayCount;
  }

  /** Nothing may be delivered, because it might be running or overtake a job that is. */
  get holdsDeliveries(): boolean {
    return this.records.holdsDeliveries || (this.#awayCount > 0 && this.#jobs.table.dispatcher?.isOrdered === true);
  }

  /**
   * A worker that returns for its jobs gets its Exclusive place back from a consumer that has got nothing meanwhile. With several
   * partitions, each of the two could keep the other out of one.
   */
  makeWay({ worker }: Consumer, occupant: Consumer): void {
    if (worker === undefined || worker.isOneOfSeveral || occupant.heldCount > 0 || !this.#parts.cursor.isDurable) return;
    const isAwaited = (id: string): boolean => this.records.expects(id) || this.#connectionsOf(id).some((one) => one.worker.state.kind === 'away');
    if (isAwaited(worker.id) && (occupant.worker === undefined || !isAwaited(occupant.worker.id))) occupant.end('unloaded');
  }

  joined(consumer: WorkerConsumer): void {
    const { id } = consumer.worker;
    // Its answer is on the way.
    const answerMs = this.#parts.clock.monoMs() + returnMsOf(consumer, 'crash');
    for (const { worker } of this.#connectionsOf(id))
      if (worker.state.kind === 'away') worker.state.untilMs = Math.max(worker.state.untilMs, answerMs);
    this.#connections.set(id, (this.#connections.get(id) ?? new Set<WorkerConsumer>()).add(consumer));
    this.records.joined(consumer.worker, returnMsOf(consumer, 'restart'), answerMs);
    this.ask(consumer, 'joining');
  }

  /** The worker drops the jobs that it has not begun, and names the others. */
  ask({ worker, session }: Consumer, question: Question): void {
    if (worker === undefined) return;
    const serial = this.#parts.random.u32();
    worker.ask(question, serial);
    session.notice?.({ kind: 'reclaim', serial });
  }

  /** Returns the jobs that the worker has held on earlier connections. The caller takes them from those. */
  returned(consumer: WorkerConsumer): Job[] {
    const earlier = this.#connectionsOf(consumer.worker.id).filter((one) => one !== consumer);
    const jobs = earlier.flatMap((one) => this.#jobs.table.heldBy(one));
    for (const one of earlier) if (one.worker.state.kind === 'away') this.#forget(one);
    this.records.returned(consumer.worker.id);
    return [...jobs, ...[...this.#jobs.table.abandoned.keys()].filter(({ workerId }) => workerId === consumer.worker.id)];
  }

  delivered(consumer: Consumer): void {
    if (!isWorker(consumer) || consumer.ackTimeoutMs === 0) return;
    const { worker } = consumer;
    if (!worker.isHeard && worker.silentSinceMs !== undefined) return;
    worker.isHeard = false;
    worker.silentSinceMs = this.#parts.clock.monoMs();
    this.#watch(consumer, worker.silentSinceMs + consumer.ackTimeoutMs);
  }

  /** Tells a worker that an attempt is over. With a key, the worker also returns the jobs of that key, which wait until it has done so. */
  lose({ worker, session }: Consumer, ref: MessageRef, count: number, cause: LossCause, key?: string): void {
    if (worker === undefined) return;
    worker.hasLost ||= cause !== 'failed';
    if (worker.state.kind === 'away') return;
    const serial = key === undefined ? undefined : this.#blockUntilAnswer(worker, key, count < 0 ? beforeAll : ref);
    session.notice?.({ kind: 'lost', ref, count, cause, ...(key !== undefined && { key, serial }) });
  }

  /** Cancels a job that the worker had not begun, as far as it has said. Resolves with false unless it confirms that. */
  async takeUnbegun({ worker, session }: WorkerConsumer, ref: MessageRef): Promise<boolean> {
    if (worker.state.kind === 'away') return false;
    const { promise, resolve } = Promise.withResolvers<void>();
    worker.cancelled.add(refText(ref));
    session.notice?.({ kind: 'lost', ref, count: 0, cause: 'cancelled', serial: this.#awaitAnswer(worker, resolve) });
    await within(this.#parts.clock, answerWaitMs, promise);
    return !worker.cancelled.delete(refText(ref));
  }

  /** Call it while the topic is terminated, before a worker can learn that it has received everything. */
  tellSealedKeys(): void {
    if (this.#connections.size === 0 || this.#parts.partition === undefined || this.#jobs.table.dispatcher?.type === 'Shared') return;
    this.#sealedKeys ??= new SealedKeys(this.#jobs.table);
    this.#sealedKeys.update();
  }

  #blockUntilAnswer(worker: Worker, key: string, after: MessageRef): number {
    const { lanes } = this.#jobs.table;
    const serial = this.#awaitAnswer(worker, () => lanes.unblock(key, `${serial}`));
    lanes.block(key, `${serial}`, after);
    return serial;
  }

  #awaitAnswer(worker: Worker, then: () => void): number {
    const serial = this.#parts.random.u32();
    if (worker.unanswered.size >= unansweredMax) this.answered(worker, worker.unanswered.keys().next().value as number);
    worker.unanswered.set(serial, then);
    return serial;
  }

  /** The worker has answered a `lost` notice. */
  answered({ unanswered }: Worker, serial: number): void {
    unanswered.get(serial)?.();
    unanswered.delete(serial);
  }

  /** The worker's connection has ended. Its jobs stay its own for a while. */
  left(consumer: WorkerConsumer, isClean: boolean): void {
    const { worker } = consumer;
    for (const serial of worker.unanswered.keys()) this.answered(worker, serial);
    const untilMs = this.#parts.clock.monoMs() + returnMsOf(consumer, isClean ? 'restart' : 'crash');
    worker.disconnect(untilMs, !isClean);
    this.#awayCount++;
    this.records.left(worker);
    if (consumer.heldCount > 0) this.#watch(consumer, untilMs);
    else {
      this.#jobs.takeBack(consumer, { hasCrashed: false });
      this.#forget(consumer);
    }
  }

  /** Call it before the subscription changes its type, because the next dispatcher does not know what absent workers hold. Deliveries wait for them. */
  detachAway(): void {
    for (const consumer of this.#awayCount > 0 ? this.#all : []) {
      const { id, state } = consumer.worker;
      if (state.kind !== 'away') continue;
      this.records.expect(id, state.untilMs);
      this.#detach(consumer, state.mayHaveCrashed);
    }
  }

  /** A seek has ended all attempts. Deliveries wait until those that held jobs have heard of it, or have fired their signals. */
  reset(holders: readonly Consumer[]): void {
    this.detachAway();
    for (const one of holders.filter(isWorker)) this.records.expect(one.worker.id, this.#parts.clock.monoMs() + returnMsOf(one, 'restart'));
    for (const consumer of this.#all) this.ask(consumer, 'resetting');
    this.#owner.changed();
  }

  /** The next owner need not wait for idle workers. */
  close(): void {
    this.records.close();
    for (const consumer of this.#all) {
      consumer.worker.timer?.arm(undefined);
      if (consumer.heldCount === 0 && consumer.worker.state.kind !== 'away') this.#forget(consumer);
    }
  }

  get #all(): WorkerConsumer[] {
    return [...this.#connections.values()].flatMap((connections) => [...connections]);
  }

  #connectionsOf(id: string): WorkerConsumer[] {
    return [...(this.#connections.get(id) ?? [])];
  }

  #forget(consumer: WorkerConsumer): void {
    const { id, state, timer } = consumer.worker;
    const connections = this.#connections.get(id);
    timer?.arm(undefined);
    if (state.kind === 'away') this.#awayCount--;
    this.#jobs.table.dropHolder(consumer);
    if (!connections?.delete(consumer) || connections.size > 0) return;
    this.#connections.delete(id);
    this.records.drop(id);
  }

  #watch(consumer: WorkerConsumer, dueMs: number): void {
    consumer.worker.timer ??= new DueTimer(this.#parts.clock, () => this.#check(consumer));
    consumer.worker.timer.arm(dueMs);
  }

  #check(consumer: WorkerConsumer): void {
    const { state, silentSinceMs } = consumer.worker;
    const dueMs = state.kind === 'away' ? state.untilMs : silentSinceMs === undefined ? undefined : silentSinceMs + consumer.ackTimeoutMs;
    if (dueMs === undefined) return;
    if (dueMs > this.#parts.clock.monoMs()) this.#watch(consumer, dueMs);
    else if (state.kind === 'away') this.#detach(consumer, state.mayHaveCrashed);
    else this.#recall(consumer);
    this.#owner.changed();
  }

  /** The jobs of an absent worker go to others, as soon as their extensions have passed. */
  #detach(consumer: WorkerConsumer, mayHaveCrashed: boolean): void {
    const isOnlyJob = hasOneJob(consumer);
    for (const job of this.#jobs.table.heldBy(consumer)) {
      if (mayHaveCrashed) this.#jobs.blame(job, consumer, isOnlyJob || job.isAlone);
      this.#jobs.abandon(job);
    }
    this.#forget(consumer);
  }

  /** A worker that has been silent for a whole timeout is blocked, perhaps by a job that it could not report. */
  #recall(consumer: WorkerConsumer): void {
    const jobs = this.#jobs;
    const isOnlyJob = hasOneJob(consumer);
    consumer.worker.silentSinceMs = undefined;
    for (const job of jobs.table.heldBy(consumer).flatMap(({ ref }) => jobs.heldOf(idsOf(ref), consumer))) {
      if (job.state === 'running' || job.messagesCount === 0) continue;
      const count = job.failuresCount;
      this.#owner.releaseChunks(job, consumer);
      jobs.blame(job, consumer, isOnlyJob);
      jobs.reassign(job, ownReasons.timeout);
      this.lose(consumer, job.ref, count, 'timeout');
    }
    // It would get the same jobs again.
    if (consumer.worker.hasLost) this.ask(consumer, 'handing-over');
  }
}

function returnMsOf({ ackTimeoutMs }: Consumer, after: keyof typeof returnMs): number {
  return returnMs[after][ackTimeoutMs > 0 ? 'timed' : 'plain'];
}

/** True if nothing else can have stopped the worker. */
function hasOneJob({ heldCount, worker }: WorkerConsumer): boolean {
  return heldCount === 1 && !worker.isOneOfSeveral && !worker.hasLost;
}
