import { type LedgerWriter, ledgerErrors } from '@daybook/ledger';
import { type EntryId, entryPayloadBytesMax, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { recentMonoMs, recentWallMs } from '@daybook/runtime/internal';
import { withEnd } from '../chain/ledger-list.ts';
import {
  checkNotSwept,
  discardLedger,
  dropLedgers,
  finishLedger,
  type LedgerEnd,
  NextLedger,
  type OwnedLog,
  type RollReason,
} from '../chain/next-ledger.ts';
import { blankStamp, type EntryFacts, LedgerStamp, stampOfTime } from '../entry-stamp.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { ManagedAppendListener, ManagedLedgerStats } from '../managed-ledger-api.ts';
import type { LogContext } from '../settings.ts';
import type { AppendShare, RoomWaiter } from './append-budget.ts';
import type { PayloadQueue } from './payload-queue.ts';

/** The ledger that takes a log's appends: the last one of the chain. */
interface CurrentLedger {
  readonly writer: LedgerWriter;
  readonly createdMonoMs: number;
  readonly createdWallMs: number;
  /** Over the entries that were pushed to it. */
  readonly stamp: LedgerStamp;
  failure: Error | undefined;
  /** The writer's window is full, and will tell when it has room. */
  isWaitingForRoom: boolean;
}

/** `rolling`: nothing is pushed; the ledger is being ended and replaced, appends wait. `closed` and `fenced` are for good. */
type State = 'open' | 'rolling' | 'closing' | 'closed' | 'fenced';

type AppenderStats = Pick<
  ManagedLedgerStats,
  | 'entriesAddedCounter'
  | 'lastLedgerCreatedMs'
  | 'lastLedgerCreationFailureMs'
  | 'writeFailure'
  | 'pendingAppendsCount'
  | 'waitingCursorsCount'
  | 'state'
  | 'ensemble'
>;

/** The writing half of a log: one ledger at a time takes the appends; when it ends or fails, the next one takes over what was not acknowledged. */
export class Appender implements RoomWaiter {
  /** See `ManagedLedger.stampFrom`. */
  notBeforeMs = 0;
  readonly #context: LogContext;
  readonly #log: OwnedLog;
  readonly #queue: PayloadQueue;
  readonly #share: AppendShare;
  readonly #stop = new AbortController();
  readonly #next: NextLedger;
  #state: State = 'open';
  #current: CurrentLedger;
  #fencedWith: Error | undefined;
  #listener: ManagedAppendListener | undefined;
  #switching: Promise<void> | undefined;
  #drainTasks: (() => void)[] | undefined;
  /** Who wants to know when something is confirmed beyond a position. Made for the first one: many logs are never waited for. */
  #readers: Set<{ after: Position; task: () => void }> | undefined;
  /** Called whenever fewer appends are under way in the current ledger, or it has failed. */
  #onProgress: (() => void) | undefined;
  #addedCount = 0;

  constructor(context: LogContext, log: OwnedLog, queue: PayloadQueue, writer: LedgerWriter) {
    this.#context = context;
    this.#log = log;
    this.#queue = queue;
    this.#share = context.budget.shareOf(log.name);
    this.#next = new NextLedger(context, log, this.#stop);
    this.#current = this.#listenTo(writer);
  }

  listen(listener: ManagedAppendListener): void {
    invariant(this.#listener === undefined, 'a log has one listener');
    this.#listener = listener;
  }

  get isFull(): boolean {
    return this.#queue.bytes >= this.#context.settings.appendBytesMax || this.#context.budget.isFullFor(this.#share);
  }

  onDrain(task: () => void): void {
    this.#drainTasks ??= [];
    this.#drainTasks.push(task);
    if (this.#context.budget.isFullFor(this.#share)) this.#context.budget.onRoom(this);
    else if (!this.isFull) this.#context.clock.endOfTurn(() => this.#drain());
  }

  append(payload: Uint8Array, facts?: EntryFacts): void {
    if (this.#fencedWith !== undefined) throw this.#fencedWith;
    if (this.#state === 'closing' || this.#state === 'closed') throw managedLedgerErrors.CLOSED(this.#log.name);
    if (payload.length > entryPayloadBytesMax) throw ledgerErrors.TOO_LARGE(payload.length, entryPayloadBytesMax);
    const { cache, budget, clock } = this.#context;
    const isStamped = facts !== undefined && payload.length + blankStamp.length <= entryPayloadBytesMax;
    const bytes = payload.length + (isStamped ? blankStamp.length : 0);
    const stamp = facts?.storedAtMs === undefined ? blankStamp : stampOfTime(facts.storedAtMs);
    const slab = cache.copy(payload, isStamped ? stamp : undefined);
    const checkedFrom = facts?.checkedFrom === undefined ? 0 : bytes - payload.length + facts.checkedFrom;
    this.#queue.add(slab, cache.lastOffset, bytes, facts, recentMonoMs(clock), checkedFrom);
    budget.add(this.#share, bytes);
    this.#pump();
  }

  onAppended(after: Position, task: () => void): { stop(): void } {
    const reader = { after, task };
    this.#readers ??= new Set();
    this.#readers.add(reader);
    // At once, but never from inside this call.
    if (this.#hasMoreThan(after)) this.#context.clock.endOfTurn(() => this.#wakeReaders());
    return { stop: () => this.#readers?.delete(reader) };
  }

  /** Whether something waits for a {@link tick}. */
  get isBusy(): boolean {
    return this.#queue.bytes > 0 || this.#queue.unansweredCount > 0 || this.#drainTasks !== undefined || this.#next.wantsOtherBookies;
  }

  /** Rolls for age, size or better bookies, and fails what has waited too long. */
  tick(nowMs: number): void {
    if (this.#state !== 'open' && this.#state !== 'rolling') return;
    const old = this.#queue.failOlder(nowMs, this.#context.settings.appendWaitMaxMs);
    this.#queue.releaseEvictedSlabs();
    if (old.bytes > 0) this.#context.budget.remove(this.#share, old.bytes);
    if (old.count > 0) this.#listener?.failed(old.count, this.#timedOut());
    this.#drain();
    this.#rollWhenDue(nowMs);
    if (this.#canRoll() && this.#next.dueForBookies(this.#current.writer, nowMs)) this.#context.background(this.#startSwitch('bookies'));
  }

  /** Ends the current ledger; the next append goes to a new one. Rejects when none can be made now. */
  async roll(reason: RollReason = 'asked'): Promise<void> {
    await this.#switching;
    const before = this.#current;
    if (this.#state === 'open') await this.#startSwitch(reason);
    if (this.#fencedWith !== undefined) throw this.#fencedWith;
    if (this.#state !== 'open') throw managedLedgerErrors.CLOSED(this.#log.name);
    if (this.#current === before && this.#next.lastFailure !== undefined) throw this.#next.lastFailure;
  }

  /** Answers what can be answered, fails the rest, ends the ledger. Never rejects; what it cannot end, the next opener recovers. */
  async close(): Promise<void> {
    if (this.#state === 'open' || this.#state === 'rolling') {
      this.#state = 'closing';
      this.#stop.abort();
    }
    await this.#switching;
    if (this.#state !== 'closing') return;
    const current = this.#current;
    await this.#drained();
    try {
      const end = await current.writer.close();
      this.#confirm(current, end.lastEntryId);
    } catch (error) {
      this.#context.logger.info({ log: this.#log.name, ledgerId: current.writer.ledgerId, error }, 'the last ledger is left for recovery');
    }
    this.#state = 'closed';
    const rest = this.#queue.failAll();
    this.#context.budget.remove(this.#share, rest.bytes);
    if (rest.count > 0) this.#listener?.failed(rest.count, managedLedgerErrors.CLOSED(this.#log.name));
    this.#context.budget.forget(this);
  }

  /** Somebody else owns the log: from here on nothing is answered. */
  fence(error: Error): void {
    if (this.#hasEnded()) return;
    this.#state = 'fenced';
    this.#fencedWith = error;
    this.#stop.abort();
    this.#context.budget.remove(this.#share, this.#queue.failAll().bytes);
    this.#context.budget.forget(this);
    this.#context.background(this.#current.writer.close().catch(() => undefined));
    this.#context.logger.warn({ log: this.#log.name, error }, 'this broker can no longer write to the log');
    this.#log.fenced(error);
    this.#listener?.fenced(error);
  }

  stats(): AppenderStats {
    const { writer, createdWallMs } = this.#current;
    return {
      entriesAddedCounter: this.#addedCount,
      lastLedgerCreatedMs: createdWallMs,
      lastLedgerCreationFailureMs: this.#next.lastMakeFailureWallMs,
      writeFailure: this.#next.lastFailure?.message,
      pendingAppendsCount: this.#queue.unansweredCount,
      waitingCursorsCount: this.#readers?.size ?? 0,
      state: this.#stateName(),
      ensemble: { size: writer.metadata.ensembleSize - writer.failedBookies.length, configured: this.#log.options.ensembleSize },
    };
  }

  /** @internal For the budget. */
  roomMade(): void {
    this.#drain();
  }

  #hasEnded(): boolean {
    return this.#state === 'fenced' || this.#state === 'closed';
  }

  #stateName(): ManagedLedgerStats['state'] {
    switch (this.#state) {
      case 'open':
        return 'LedgerOpened';
      case 'rolling':
        return this.#current.failure === undefined ? 'ClosingLedger' : 'CreatingLedger';
      case 'fenced':
        return 'Fenced';
      case 'closing':
      case 'closed':
        return 'Closed';
    }
  }

  #listenTo(writer: LedgerWriter): CurrentLedger {
    const { clock } = this.#context;
    const stamp = new LedgerStamp();
    const current = { writer, createdMonoMs: clock.monoMs(), createdWallMs: clock.wallMs(), stamp, failure: undefined, isWaitingForRoom: false };
    writer.listen({
      confirmed: (last) => this.#confirm(current, last),
      failed: (error, last) => {
        this.#confirm(current, last);
        this.#writerFailed(current, error);
      },
    });
    return current;
  }

  #isWritable(): boolean {
    return this.#current.failure === undefined && !this.#current.writer.isFull;
  }

  #push(payload: Uint8Array): void {
    const { writer } = this.#current;
    const checkedFrom = this.#queue.nextCheckedFrom;
    try {
      if (checkedFrom === 0 || writer.pushChecked === undefined) writer.push(payload);
      else writer.pushChecked(payload, checkedFrom);
    } catch (error) {
      this.#writerFailed(this.#current, error as Error);
      return;
    }
    this.#queue.markPushed();
  }

  #pump(): void {
    while (this.#state === 'open' && this.#queue.waitingCount > 0) {
      if (!this.#isWritable()) {
        this.#pumpWhenRoom(this.#current);
        return;
      }
      this.#push(this.#queue.nextWaiting(this.#current.stamp, Math.max(this.notBeforeMs, recentWallMs(this.#context.clock))));
    }
  }

  #pumpWhenRoom(current: CurrentLedger): void {
    if (current.isWaitingForRoom || current.failure !== undefined) return;
    current.isWaitingForRoom = true;
    current.writer.onDrain(() => {
      current.isWaitingForRoom = false;
      this.#pump();
    });
  }

  /** Everything up to `last` is acknowledged. */
  #confirm(current: CurrentLedger, last: EntryId): void {
    const { chain } = this.#log;
    if (current !== this.#current || this.#hasEnded()) return;
    const first = chain.last.entries;
    const count = last + 1 - first;
    if (count <= 0) return;
    const { ledgerId } = current.writer;
    const nowMs = recentMonoMs(this.#context.clock);
    this.#queue.measure(count, this.#log.meter, nowMs);
    const { bytes, messagesCount, failedBefore, delayed } = this.#queue.confirm(ledgerId, first, count);
    // The times include entries that are still in flight, which makes them upper bounds.
    const { storedAtMs, publishTimeMaxMs, hasChunks } = current.stamp;
    const before = chain.last.lastStamp;
    const hasDelays = delayed !== undefined || before?.hasDelays === true;
    chain.grow(count, bytes, { storedAtMs, messagesCount: (before?.messagesCount ?? 0) + messagesCount, publishTimeMaxMs, hasChunks, hasDelays });
    if (delayed !== undefined) this.#listener?.delayed?.(delayed);
    this.#addedCount += count;
    this.#context.budget.remove(this.#share, bytes);
    this.#wakeReaders();
    if (count > failedBefore) this.#listener?.appended(ledgerId, (first + failedBefore) as EntryId, count - failedBefore);
    this.#onProgress?.();
    this.#drain();
    this.#rollWhenDue(nowMs);
  }

  #writerFailed(current: CurrentLedger, error: Error): void {
    if (current.failure !== undefined) return;
    current.failure = error;
    this.#next.ledgerFailed(error);
    if (current !== this.#current) return;
    this.#onProgress?.();
    if (this.#state === 'open') this.#context.background(this.#startSwitch('failed'));
  }

  #hasMoreThan(after: Position): boolean {
    const { chain } = this.#log;
    return chain.countBetween(after, chain.lastConfirmed) > 0;
  }

  /** Calls all for whom there is more, once each; what they register meanwhile waits for the next time. */
  #wakeReaders(): void {
    if (this.#readers === undefined || this.#readers.size === 0) return;
    for (const reader of [...this.#readers]) {
      if (this.#readers.has(reader) && this.#hasMoreThan(reader.after)) {
        this.#readers.delete(reader);
        reader.task();
      }
    }
  }

  /** Resolves when all that was pushed is confirmed, the writer failed, or it has taken too long. */
  #drained(waitMaxMs = this.#context.settings.drainWaitMaxMs): Promise<void> {
    const isDone = () => this.#queue.pushedCount === 0 || this.#current.failure !== undefined;
    if (isDone()) return Promise.resolve();
    return new Promise((resolve) => {
      const done = () => {
        timer.cancel();
        this.#onProgress = undefined;
        resolve();
      };
      const timer = this.#context.clock.after(waitMaxMs, done);
      this.#onProgress = () => {
        if (isDone()) done();
      };
    });
  }

  #canRoll(): boolean {
    return this.#state === 'open' && this.#switching === undefined;
  }

  #rollWhenDue(nowMs: number): void {
    if (!this.#canRoll()) return;
    const { entries, bytes } = this.#log.chain.last;
    const reason = this.#next.dueFor({ entries, bytes, createdMonoMs: this.#current.createdMonoMs }, nowMs);
    if (reason !== undefined) this.#context.background(this.#startSwitch(reason));
  }

  #startSwitch(reason: RollReason): Promise<void> {
    this.#switching ??= this.#switch(this.#current, reason)
      .catch((error: Error) => {
        // After a close everything was answered already; anything else means that this log cannot go on here.
        if (!managedLedgerErrors.CLOSED.is(error)) this.fence(error);
      })
      .finally(() => {
        this.#switching = undefined;
        if (this.#state === 'open' && this.#current.failure !== undefined) this.#context.background(this.#startSwitch('failed'));
      });
    return this.#switching;
  }

  async #switch(current: CurrentLedger, reason: RollReason): Promise<void> {
    const { name, list } = this.#log;
    let next: LedgerWriter | undefined;
    try {
      // Unless the ledger is broken, it goes on taking appends until its successor exists.
      if (current.failure === undefined) next = await this.#next.tryOnce();
      if (current.failure === undefined && next === undefined) return;
      if (this.#state !== 'open') throw managedLedgerErrors.CLOSED(name);
      this.#state = 'rolling';
      // Without space nothing that waits gets through.
      await this.#drained(reason === 'space' ? 0 : undefined);
      this.#settle(current, await finishLedger(this.#context, { writer: current.writer, list, name }, this.#stop.signal));
      next ??= await this.#next.untilMade();
      await this.#link(next);
      if (this.#hasEnded()) throw managedLedgerErrors.CLOSED(name);
      this.#continueWith(next);
    } catch (error) {
      if (next !== undefined) discardLedger(this.#context, name, next);
      throw error;
    }
    this.#context.logger.info({ log: name, ledgerId: next.ledgerId, after: current.writer.ledgerId, reason }, 'rolled to a new ledger');
  }

  /** What the ledger holds for good is answered, the rest waits for the next one. */
  #settle(current: CurrentLedger, end: LedgerEnd): void {
    const { name, chain } = this.#log;
    const lastConfirmed = chain.last.entries - 1;
    if (end.lastEntryId < lastConfirmed) {
      throw managedLedgerErrors.LOST_ENTRIES(name, current.writer.ledgerId, end.lastEntryId, lastConfirmed);
    }
    this.#confirm(current, end.lastEntryId);
    this.#context.budget.remove(this.#share, this.#queue.requeue());
    chain.closeLast({ entries: end.lastEntryId + 1, bytes: end.length, closedAtMs: this.#context.clock.wallMs() });
  }

  async #link(next: LedgerWriter): Promise<void> {
    const { list, name, chain } = this.#log;
    const end = { ...chain.last };
    await list.update((info) => withEnd(info, end, next.ledgerId), this.#stop.signal);
    await checkNotSwept(this.#context, { log: name, ledgerId: next.ledgerId }, this.#stop.signal);
  }

  #continueWith(next: LedgerWriter): void {
    const { chain, name } = this.#log;
    const { ledgerId, entries } = chain.last;
    if (entries === 0) chain.removeEmptyLast();
    chain.addLedger({ ledgerId: next.ledgerId, entries: 0, bytes: 0, closedAtMs: 0 });
    this.#current = this.#listenTo(next);
    if (this.#state === 'rolling') this.#state = 'open';
    this.#pump();
    if (entries === 0) dropLedgers(this.#context, name, [ledgerId]);
  }

  #drain(): void {
    if (this.#drainTasks === undefined || this.#queue.bytes > this.#context.settings.appendBytesMax / 2) return;
    if (this.#context.budget.isFullFor(this.#share)) {
      this.#context.budget.onRoom(this);
      return;
    }
    const tasks = this.#drainTasks;
    this.#drainTasks = undefined;
    for (const task of tasks) task();
  }

  #timedOut(): Error {
    const why = this.#next.lastFailure?.message ?? 'the bookies did not respond';
    return managedLedgerErrors.APPEND_TIMED_OUT(this.#log.name, this.#context.settings.appendWaitMaxMs, why);
  }
}
