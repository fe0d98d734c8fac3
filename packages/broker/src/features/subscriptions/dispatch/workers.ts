import type { Position } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { LossCause } from '../../../common/contract/jobs.ts';
import { idsOf, refText } from '../../../common/payloads/letter-format.ts';
import { beforeAll } from '../../../storage/managed-ledger-api.ts';
import type { Consumer } from '../base/consumer.ts';
import { DueTimer, earliest } from '../base/due-timer.ts';
import type { Worker } from '../base/worker.ts';
import type { Books } from '../books/books.ts';
import { keyOf } from '../books/split-batches.ts';
import { ownReasons } from '../books/stored-attempts.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import { SealedKeys } from './sealed-keys.ts';

/** How long a worker has to return for its jobs. One with an acknowledgement timeout expects its jobs to be its own for a while. */
const returnMs = { cut: { plain: 1000, timed: 5000 }, interrupted: { plain: 3000, timed: 10_000 } };
/** Deliveries do not wait longer for a worker's record. */
const storeWaitMaxMs = 1000;
/** A worker that leaves more notices unanswered loses the oldest block. */
const blockedKeysMax = 10_000;
/** The cursor's record `@ID` says that this worker may hold jobs. Its value is how long the next owner waits for it. Persisted. */
const recordPrefix = '@';

/** Which workers of a subscription may be running jobs: the connected ones, those that may return, and those of the previous owner. */
export class Workers {
  readonly #parts: SubscriptionParts;
  readonly #books: Books;
  readonly #wake: () => void;
  readonly #leadingChunksOf: (last: Position) => readonly Position[];
  readonly #timer: DueTimer;
  readonly #present: Set<Consumer> = new Set();
  /** Those of them without a record. */
  readonly #unstored: Set<Consumer> = new Set();
  readonly #absent: Map<Consumer, { dueMs: number; readonly isCut: boolean }> = new Map();
  /** The previous owner's workers by id, with the end of the wait. */
  readonly #expected: Map<string, number> = new Map();
  #isStoring: boolean = false;
  #isClosed: boolean = false;
  #sealedKeys: SealedKeys | undefined;

  constructor(parts: SubscriptionParts, books: Books, wake: () => void, leadingChunksOf: (last: Position) => readonly Position[]) {
    this.#parts = parts;
    this.#books = books;
    this.#wake = wake;
    this.#leadingChunksOf = leadingChunksOf;
    this.#timer = new DueTimer(parts.clock, () => this.#onTimer());
    for (const [name, waitMs] of parts.cursor.records)
      if (name.startsWith(recordPrefix)) this.#expected.set(name.slice(1), parts.clock.monoMs() + Number(waitMs));
    this.#arm();
  }

  /** The workers that may still return for their jobs. */
  get awaitedCount(): number {
    return this.#expected.size + this.#absent.size;
  }

  /** Resolves when the previous owner's workers have said which jobs they run, or their time has passed. */
  async whenKnown(): Promise<void> {
    while (this.#expected.size > 0 && !this.#isClosed) await this.#parts.clock.sleep(20);
  }

  /** Nothing may be delivered, because it might be running or overtake a job that is. */
  get holdsDeliveries(): boolean {
    return this.#isStoring || this.#expected.size > 0 || (this.#absent.size > 0 && this.#books.dispatcher?.isOrdered === true);
  }

  /**
   * A worker that returns for its jobs gets its Exclusive place back from a consumer that has got nothing meanwhile. With several
   * partitions, each of the two could keep the other out of one.
   */
  makeWay({ worker }: Consumer, occupant: Consumer): void {
    if (worker === undefined || worker.isOneOfSeveral || occupant.heldCount > 0 || !this.#parts.cursor.isDurable) return;
    if (this.#isAwaited(worker.id) && (occupant.worker === undefined || !this.#isAwaited(occupant.worker.id))) occupant.end('unloaded');
  }

  #isAwaited(id: string): boolean {
    return this.#expected.has(id) || [...this.#absent.keys()].some(({ worker }) => worker?.id === id);
  }

  joined(consumer: Consumer, { id }: Worker): void {
    this.#present.add(consumer);
    if (this.#parts.cursor.isDurable && !this.#expected.has(id)) this.#unstored.add(consumer);
    // Its answer is on the way.
    const dueMs = this.#parts.clock.monoMs() + returnMsOf(consumer, 'cut');
    if (this.#expected.has(id)) this.#expected.set(id, Math.max(dueMs, this.#expected.get(id) ?? 0));
    for (const [earlier, absence] of this.#absent) if (earlier.worker?.id === id) absence.dueMs = Math.max(absence.dueMs, dueMs);
    this.ask(consumer, 'join');
  }

  /** The worker drops the jobs that it has not begun, and names the others. */
  ask({ worker, session }: Consumer, why: NonNullable<Worker['asked']>['why']): void {
    if (worker === undefined) return;
    worker.asked = { serial: this.#parts.random.u32(), why: worker.asked?.why === 'reset' ? 'reset' : why };
    session.notice?.({ kind: 'reclaim', serial: worker.asked.serial });
  }

  /** Frees what the worker has held on earlier connections, so that it can claim what it runs. */
  returned(consumer: Consumer, id: string): void {
    for (const earlier of [...this.#absent.keys(), ...this.#present]) {
      if (earlier === consumer || earlier.worker?.id !== id) continue;
      this.#absent.delete(earlier);
      this.#books.holds.takeBack(earlier, { isFailure: false });
    }
    this.#expected.delete(id);
  }

  /** Call it before deliveries. True if they have to wait until the next owner would know of all workers. */
  store(): boolean {
    if (this.#unstored.size === 0) return this.#isStoring;
    const { cursor, clock } = this.#parts;
    for (const consumer of this.#unstored) cursor.setRecord(recordPrefix + consumer.worker?.id, `${returnMsOf(consumer, 'interrupted')}`);
    this.#unstored.clear();
    this.#isStoring = true;
    const resume = (): void => {
      this.#isStoring = false;
      this.#wake();
    };
    within(clock, storeWaitMaxMs, cursor.flush()).then(resume, resume);
    return true;
  }

  delivered({ worker, ackTimeoutMs }: Consumer): void {
    if (worker === undefined || ackTimeoutMs === 0 || !(worker.isHeard || worker.quietSinceMs === undefined)) return;
    worker.isHeard = false;
    worker.quietSinceMs = this.#parts.clock.monoMs();
    this.#timer.arm(worker.quietSinceMs + ackTimeoutMs);
  }

  /** Tells a worker that an attempt is over. With a key, that key's later messages wait for the job, and the worker returns those that it has. */
  lose(consumer: Consumer, ref: MessageRef, count: number, cause: LossCause, key?: string): void {
    const { worker, session } = consumer;
    if (worker === undefined) return;
    worker.hasLost ||= cause !== 'failed';
    // The worker may never begin the job's next attempt.
    if (worker.alone !== undefined && refText(worker.alone) === refText(ref)) worker.alone = undefined;
    if (key === undefined || this.#books.dispatcher?.type === 'Shared') {
      if (!worker.isAbsent) session.notice?.({ kind: 'lost', ref, count, cause });
      return;
    }
    this.#books.holds.block(ref, key);
    this.#sealedKeys?.add(key);
    if (!worker.isAbsent) session.notice?.({ kind: 'lost', ref, count, cause, key, serial: this.#block(worker, key, ref) });
  }

  /** The worker cannot take any message of this key yet. Later segments have to wait for this one too. */
  hold({ session }: Consumer, worker: Worker, ref: MessageRef, key: string): void {
    this.#sealedKeys?.add(key);
    session.notice?.({ kind: 'lost', ref, count: -1, cause: 'failed', key, serial: this.#block(worker, key, beforeAll) });
  }

  /** Call it while the topic is terminated, before a worker can learn that it has received everything. */
  tellSealedKeys(): void {
    if (this.#present.size === 0 || this.#parts.partition === undefined || this.#books.dispatcher?.type === 'Shared') return;
    this.#sealedKeys ??= new SealedKeys(this.#books);
    this.#sealedKeys.update();
  }

  /** Returns the serial whose answer ends the block. */
  #block(worker: Worker, key: string, after: MessageRef): number {
    const serial = this.#parts.random.u32();
    if (worker.blockedKeys.size >= blockedKeysMax) this.unblock(worker, worker.blockedKeys.keys().next().value);
    worker.blockedKeys.set(serial, key);
    this.#books.lanes.block(key, `${serial}`, after);
    return serial;
  }

  /** The worker has answered one notice of {@link lose}, or without a serial all. */
  unblock({ blockedKeys }: Worker, serial?: number): void {
    for (const one of serial === undefined ? [...blockedKeys.keys()] : [serial]) {
      if (blockedKeys.has(one)) this.#books.lanes.unblock(blockedKeys.get(one), `${one}`);
      blockedKeys.delete(one);
    }
  }

  /** The worker's connection has ended. Its jobs stay its own for a while. */
  left(consumer: Consumer, worker: Worker, isClean: boolean): void {
    this.#present.delete(consumer);
    this.#unstored.delete(consumer);
    this.unblock(worker);
    if (consumer.heldCount === 0) {
      this.#books.holds.takeBack(consumer, { isFailure: false });
      this.#dropRecord(worker.id);
      return;
    }
    worker.isAbsent = true;
    this.#absent.set(consumer, { dueMs: this.#parts.clock.monoMs() + returnMsOf(consumer, isClean ? 'interrupted' : 'cut'), isCut: !isClean });
    this.#arm();
  }

  /** Call it before the subscription changes its type. Absent workers cannot return then, and the next dispatcher does not know what they hold. */
  giveUpAbsent(): void {
    for (const [consumer, { isCut }] of this.#absent) this.#giveUp(consumer, consumer.worker as Worker, isCut);
  }

  /** A seek has ended all attempts. */
  reset(): void {
    for (const absence of this.#absent.values()) absence.dueMs = 0;
    for (const id of this.#expected.keys()) this.#expected.set(id, 0);
    for (const consumer of this.#present) this.ask(consumer, 'reset');
    this.#onTimer();
  }

  /** The next owner need not wait for idle workers. */
  close(): void {
    this.#isClosed = true;
    this.#timer.arm(undefined);
    const idle = [...this.#present].filter(({ heldCount }) => heldCount === 0);
    for (const consumer of idle) this.#present.delete(consumer);
    for (const { worker } of idle) if (worker !== undefined) this.#dropRecord(worker.id);
  }

  #dropRecord(id: string): void {
    const isKnown = this.#expected.has(id) || [...this.#present, ...this.#absent.keys()].some(({ worker }) => worker?.id === id);
    if (!isKnown) this.#parts.cursor.setRecord(recordPrefix + id, undefined);
  }

  #onTimer(): void {
    const nowMs = this.#parts.clock.monoMs();
    for (const [id, dueMs] of this.#expected) {
      if (dueMs > nowMs) continue;
      this.#expected.delete(id);
      this.#dropRecord(id);
    }
    for (const [consumer, { dueMs, isCut }] of this.#absent) if (dueMs <= nowMs) this.#giveUp(consumer, consumer.worker as Worker, isCut);
    for (const consumer of this.#present)
      if ((quietUntilMs(consumer) ?? Number.POSITIVE_INFINITY) <= nowMs) this.#recall(consumer, consumer.worker as Worker);
    this.#arm();
    this.#wake();
  }

  /** Only a cut connection suggests that the worker has died. Otherwise its extensions still hold. */
  #giveUp(consumer: Consumer, worker: Worker, isCut: boolean): void {
    const wasAlone = aloneTest(consumer, worker);
    for (const ref of this.#books.refsHeldBy(consumer)) {
      if (isCut) this.#books.holds.cut(ref, consumer, wasAlone(ref));
      else if (!this.#books.holds.defer(ref)) this.#books.holds.release(ref);
    }
    this.#absent.delete(consumer);
    this.#dropRecord(worker.id);
  }

  /** A worker that has been silent for a whole timeout is blocked, perhaps by a job that it could not report. */
  #recall(consumer: Consumer, worker: Worker): void {
    worker.quietSinceMs = undefined;
    const wasAlone = aloneTest(consumer, worker);
    for (const ref of this.#books.refsHeldBy(consumer).flatMap((held) => this.#books.heldOf(idsOf(held), consumer))) {
      const { pending, redelivery } = this.#books.levelOf(ref);
      if (pending.deadlineOf(keyOf(ref)) !== undefined || !this.#books.takesSlot(ref)) continue;
      const count = redelivery.countOf(keyOf(ref));
      for (const chunk of this.#leadingChunksOf(ref)) if (this.#books.pending.holderOf(chunk) === consumer) this.#books.holds.release(chunk);
      this.#books.holds.cut(ref, consumer, wasAlone(ref), ownReasons.timeout);
      this.lose(consumer, ref, count, 'timeout');
    }
  }

  #arm(): void {
    let dueMs: number | undefined;
    for (const one of this.#expected.values()) dueMs = earliest(dueMs, one);
    for (const absence of this.#absent.values()) dueMs = earliest(dueMs, absence.dueMs);
    for (const consumer of this.#present) dueMs = earliest(dueMs, quietUntilMs(consumer));
    this.#timer.arm(dueMs);
  }
}

function returnMsOf({ ackTimeoutMs }: Consumer, after: keyof typeof returnMs): number {
  return returnMs[after][ackTimeoutMs > 0 ? 'timed' : 'plain'];
}

function quietUntilMs({ worker, ackTimeoutMs }: Consumer): number | undefined {
  return worker?.quietSinceMs === undefined ? undefined : worker.quietSinceMs + ackTimeoutMs;
}

/** Tells whether a job is the only one that can have stopped its worker. */
function aloneTest({ heldCount }: Consumer, { alone, isOneOfSeveral, hasLost }: Worker): (ref: MessageRef) => boolean {
  return (ref) => (heldCount === 1 && !isOneOfSeveral && !hasLost) || (alone !== undefined && refText(alone) === refText(ref));
}
