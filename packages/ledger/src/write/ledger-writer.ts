import type { BookieRegistry, LedgerRecords, VersionedLedger } from '@daybook/metadata';
import { type BookieId, createDigest, type EntryId, type LedgerId, type LedgerMetadata, masterKey } from '@daybook/proto';
import { type Clock, invariant, type Logger } from '@daybook/runtime';
import { flushAtEndOfTurn, Queue, recentMonoMs } from '@daybook/runtime/internal';
import { ledgerErrors } from '../base/errors.ts';
import type { AppendListener, LedgerWriter } from '../base/ledger-api.ts';
import { type LedgerClientOptions, lagMsMax } from '../base/ledger-client-options.ts';
import { PatienceTimer } from '../base/patience-timer.ts';
import { sharedSizes } from '../base/quorum.ts';
import type { BookiePool } from '../bookies/bookie-pool.ts';
import type { Placement } from '../placement/placement.ts';
import { AppendQueue } from './append-queue.ts';
import { AppendWaiters } from './append-waiters.ts';
import { releaseBlob } from './blob-memory.ts';
import { closeLedger, type LedgerEnd } from './close-ledger.ts';
import { EnsembleMender, type Mendable } from './ensemble-mender.ts';
import { ExplicitLac, type LacSource } from './explicit-lac.ts';
import type { FlushPacer } from './flush-pacer.ts';
import { forceMembers, haveAllAnswered } from './force-op.ts';
import { MemberConnections } from './member-connections.ts';
import { detachIfStalled, type TurnBatch, TurnBatcher } from './turn-batch.ts';
import { writerError } from './writer-error.ts';
import {
  failedIndexes,
  type MemberIdentity,
  newWriterState,
  step,
  type WriterEffect,
  type WriterEvent,
  type WriterLimits,
  type WriterState,
} from './writer-state.ts';

export interface WriterDependencies {
  clock: Clock;
  records: LedgerRecords;
  registry: BookieRegistry;
  placement: Placement;
  bookies: BookiePool;
  logger: Logger;
  options: LedgerClientOptions;
  /** Undefined if every turn is flushed at once. */
  pacer: FlushPacer | undefined;
  /** Of `options`; see {@link writerLimits}. */
  limits: WriterLimits;
  /** A part of the ledger that nobody writes to any more lacks copies. */
  onMissingCopies(ledgerId: LedgerId): void;
  /** Whoever keeps the writers tells them of changes of the registry, and is told when one has ended. */
  writerEnded(writer: EnsembleWriter): void;
}

export function writerLimits(options: LedgerClientOptions, placement: Placement): WriterLimits {
  const { minNumRacksPerWriteQuorum: domainsMin, enforceMinNumFaultDomainsForWrite: isEnforced } = options;
  const domainOf = (bookieId: BookieId) => placement.locationOf(bookieId).rack;
  return {
    appendTimeoutMs: options.addEntryTimeoutMs,
    quorumTimeoutMs: options.addEntryQuorumTimeoutMs,
    lagBytesMax: options.lagBytesMax,
    lagMsMax,
    faultDomains: isEnforced || options.preferFaultDomainsForWrite ? { domainsMin, domainOf, isPreference: !isEnforced } : undefined,
  };
}

export interface NewLedger {
  readonly ledgerId: LedgerId;
  readonly stored: VersionedLedger;
  readonly members: readonly MemberIdentity[];
  readonly isDeferredSync: boolean;
}

/** How far a ledger with deferred sync is durable. */
interface Forced {
  readonly lastEntryId: EntryId;
  readonly length: number;
}

const nothingForced: Forced = { lastEntryId: -1 as EntryId, length: 0 };

/** How often time-outs are looked at while something is pending. */
const promptMs = 2;
const awaitingPromptCount = 128;
const judgeMs = 250;

/**
 * The doing half of a ledger writer: builds the batches of each turn of the event loop, sends them, keeps the time, tells who waits. All decisions
 * are `step`'s (writer-state.ts); repairs of the ensemble are the mender's.
 */
export class EnsembleWriter implements LedgerWriter, Mendable, LacSource {
  readonly ledgerId: LedgerId;
  readonly state: WriterState<TurnBatch>;
  stored: VersionedLedger;
  readonly #d: WriterDependencies;
  readonly #batcher: TurnBatcher;
  readonly #mender: EnsembleMender;
  readonly #connections: MemberConnections;
  readonly #patience: PatienceTimer;
  readonly #explicitLac: ExplicitLac | undefined;
  readonly #flush = (): void => this.#flushTurn();
  #waiters: AppendWaiters | undefined;
  #queue: AppendQueue | undefined;
  #listener: AppendListener | undefined;
  #drainTasks: Queue<() => void> | undefined;
  /** Looked at after each event. */
  #stateTasks: (() => void)[] | undefined;
  #forced: Forced | undefined;
  carriedLac = -1;
  #lastPushed = -1;
  #lengthPushed = 0;
  #isFlushDue = false;
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** Rises when a flush begins promptly after the last confirmation, falls when it begins later, and restarts when it begins before. */
  #promptCount = 0;
  #error: Error | undefined;
  #closing: Promise<LedgerEnd> | undefined;

  constructor(dependencies: WriterDependencies, ledger: NewLedger) {
    const { clock, limits, options } = dependencies;
    const { metadata } = ledger.stored;
    this.#d = dependencies;
    this.ledgerId = ledger.ledgerId;
    this.stored = ledger.stored;
    if (ledger.isDeferredSync) this.#forced = nothingForced;
    const sizes = sharedSizes(metadata);
    this.#batcher = new TurnBatcher({
      sizes,
      ledgerId: ledger.ledgerId,
      masterKey: masterKey(metadata.password),
      digest: createDigest(metadata.digestType, metadata.password),
      isRecovery: false,
      isDeferredSync: ledger.isDeferredSync,
    });
    this.state = newWriterState({
      sizes,
      limits,
      isDeferredSync: ledger.isDeferredSync,
      members: ledger.members,
      lastConfirmed: -1,
      lengthConfirmed: 0,
      nowMs: clock.monoMs(),
    });
    this.#connections = new MemberConnections(dependencies, this, ledger.members);
    this.#patience = new PatienceTimer(clock, judgeMs, this);
    this.#mender = new EnsembleMender(dependencies, this);
    const intervalMs = options.explicitLacInterval;
    if (intervalMs > 0) this.#explicitLac = new ExplicitLac({ clock, intervalMs, source: this, connections: this.#connections });
  }

  get metadata(): LedgerMetadata {
    return this.stored.metadata;
  }

  get lastAddConfirmed(): EntryId {
    return this.#forced === undefined ? (this.state.lastConfirmed as EntryId) : this.#forced.lastEntryId;
  }

  get lastAddPushed(): EntryId {
    return this.#lastPushed as EntryId;
  }

  get length(): number {
    return this.#lengthPushed;
  }

  get pendingBytes(): number {
    return this.state.retainedBytes + this.#batcher.bytes;
  }

  get isFull(): boolean {
    return this.pendingBytes >= this.#d.options.windowBytes;
  }

  get isDegraded(): boolean {
    return this.state.members.some((member) => member.isFailed);
  }

  get failedBookies(): readonly BookieId[] {
    return failedIndexes(this.state).map((index) => this.#identityAt(index).bookieId);
  }

  listen(listener: AppendListener): void {
    invariant(this.#listener === undefined && this.#lastPushed === -1, 'one listener, set before the first push');
    this.#listener = listener;
  }

  onDrain(task: () => void): void {
    this.#drainTasks ??= new Queue();
    this.#drainTasks.push(task);
    this.#drain();
  }

  push(payload: Uint8Array): EntryId {
    return this.pushChecked(payload, 0);
  }

  pushChecked(payload: Uint8Array, checkedFrom: number): EntryId {
    if (this.#error !== undefined) throw this.#error;
    invariant(!this.isFull, 'wait for onDrain while the writer is full');
    const entryId = (this.#lastPushed + 1) as EntryId;
    const { lastAddConfirmed } = this;
    this.#batcher.add(entryId, lastAddConfirmed, this.#lengthPushed + payload.length, payload, this.#d.clock, checkedFrom);
    this.carriedLac = lastAddConfirmed;
    if (!this.#isFlushDue) this.#scheduleFlush();
    if (this.#promptCount < awaitingPromptCount) this.#d.pacer?.count(payload.length);
    this.#lastPushed = entryId;
    this.#lengthPushed += payload.length;
    return entryId;
  }

  /** A writer whose producer waits for each receipt is never paced. */
  #scheduleFlush(): void {
    const { clock, pacer } = this.#d;
    const step = recentMonoMs(clock) - this.#confirmedAtMs <= promptMs ? 1 : -1;
    const isOverlapping = this.state.lastConfirmed < this.#lastPushed;
    this.#promptCount = isOverlapping ? 0 : Math.max(0, Math.min(this.#promptCount + step, 2 * awaitingPromptCount));
    this.#isFlushDue = true;
    if (pacer === undefined || this.#promptCount >= awaitingPromptCount) flushAtEndOfTurn(clock, this.#flush);
    else pacer.schedule(this.#flush);
  }

  async append(payload: Uint8Array): Promise<EntryId> {
    invariant(this.#listener === undefined, 'append is for writers without a listener');
    const isWaiting = this.#queue?.isEmpty === false;
    if ((!isWaiting && !this.isFull) || this.#error !== undefined) return this.#appendNow(payload);
    const { waitingAppendBytesMax } = this.#d.options;
    this.#queue ??= new AppendQueue();
    if (isWaiting && this.#queue.bytes + payload.length > waitingAppendBytesMax) throw ledgerErrors.OVERLOADED(this.ledgerId, waitingAppendBytesMax);
    const appended = this.#queue.add(payload);
    if (!isWaiting) this.onDrain(() => this.#drainQueue());
    return appended;
  }

  async force(): Promise<EntryId> {
    if (this.#error !== undefined) throw this.#error;
    const { lastConfirmed, lengthConfirmed } = this.state;
    if (this.#forced === undefined || lastConfirmed <= this.#forced.lastEntryId) return this.lastAddConfirmed;
    await this.#until(() => haveAllAnswered(this.state, lastConfirmed));
    await forceMembers(this.#connections, { ledgerId: this.ledgerId, state: this.state, upTo: lastConfirmed });
    if (this.#error !== undefined) throw this.#error;
    if (lastConfirmed > this.#forced.lastEntryId) this.#forced = { lastEntryId: lastConfirmed as EntryId, length: lengthConfirmed };
    this.#explicitLac?.moved();
    return this.lastAddConfirmed;
  }

  close(): Promise<LedgerEnd> {
    if (this.#closing === undefined) {
      const closing = this.#close();
      this.#closing = closing;
      // After a failure (the metadata store was away) it may be tried again.
      closing.catch(() => {
        this.#closing = undefined;
      });
    }
    return this.#closing;
  }

  /** Stops without closing the ledger, as when the process is killed. Used by tests; after it nothing else may be called. */
  abandon(error: Error): void {
    this.apply({ kind: 'stop', error });
  }

  /** @internal For the mender. */
  connect(index: number, member: MemberIdentity): void {
    this.#connections.connect(index, member);
  }

  /** @internal For the timer. */
  get isWaiting(): boolean {
    return this.state.batches.count > 0;
  }

  /** @internal For the timer. */
  judge(nowMs: number): void {
    this.apply({ kind: 'tick', nowMs });
  }

  /** @internal The only way to the state machine; for the mender too. */
  apply(event: WriterEvent<TurnBatch>): void {
    const effects = new Queue<WriterEffect<TurnBatch>>();
    step(this.state, event, effects);
    for (let effect = effects.shift(); effect !== undefined; effect = effects.shift()) this.#perform(effect);
    if (event.kind === 'answered') this.#releaseIfUnused(event.batch);
    this.#drain();
    this.#runStateTasks();
  }

  /** A batch that the state machine has dropped is never sent again. */
  #releaseIfUnused({ borrowersCount, number, blobs }: TurnBatch): void {
    if (borrowersCount !== 0 || this.state.batches.get(number) !== undefined) return;
    for (const blob of blobs) if (blob !== undefined) releaseBlob(blob.bytes);
  }

  #appendNow(payload: Uint8Array): Promise<EntryId> {
    const entryId = this.push(payload);
    this.#waiters ??= new AppendWaiters();
    return this.#waiters.add(entryId);
  }

  /** Those who found the window full, in their order. */
  #drainQueue(): void {
    const queue = this.#queue as AppendQueue;
    while (!queue.isEmpty && !this.isFull) queue.takeFirst((payload) => this.#appendNow(payload));
    if (!queue.isEmpty) this.onDrain(() => this.#drainQueue());
  }

  async #until(isSo: () => boolean): Promise<void> {
    while (this.#error === undefined && !isSo()) {
      this.#stateTasks ??= [];
      await new Promise<void>((resolve) => this.#stateTasks?.push(resolve));
    }
    if (this.#error !== undefined) throw this.#error;
  }

  #runStateTasks(): void {
    const tasks = this.#stateTasks;
    if (tasks === undefined) return;
    this.#stateTasks = undefined;
    for (const task of tasks) task();
  }

  #perform(effect: WriterEffect<TurnBatch>): void {
    switch (effect.kind) {
      case 'send':
        this.#connections.send(effect);
        break;
      case 'confirmed':
        this.#confirmedAtMs = recentMonoMs(this.#d.clock);
        this.#waiters?.confirmed(effect.upTo as EntryId);
        this.#listener?.confirmed(effect.upTo as EntryId);
        this.#explicitLac?.moved();
        break;
      case 'member-failed': {
        const { bookieId } = this.#identityAt(effect.index);
        this.#d.logger.warn({ ledgerId: this.ledgerId, bookieId, code: effect.code }, 'bookie of the ensemble failed');
        this.#mender.wake();
        break;
      }
      case 'failed':
        this.#end(writerError(effect.failure, { ledgerId: this.ledgerId, state: this.state, placed: this.metadata, placement: this.#d.placement }));
        break;
    }
  }

  #flushTurn(): void {
    this.#isFlushDue = false;
    if (this.#error !== undefined) return;
    for (const batch of this.#batcher.take()) this.apply({ kind: 'append', batch: detachIfStalled(batch, this.state.batches) });
    this.#patience.start();
  }

  /** Bookies came or went. */
  registryChanged(): void {
    const nowMs = this.#d.clock.monoMs();
    for (const [index, { identity }] of this.state.members.entries()) {
      const registered = this.#d.registry.get(identity.bookieId);
      if (registered !== undefined && registered.incarnation !== identity.incarnation) this.apply({ kind: 'member-lost', index, nowMs });
    }
    this.#mender.registryChanged();
  }

  /** One after the other, as each may fill the window again. */
  #drain(): void {
    while (this.#drainTasks?.first !== undefined && (!this.isFull || this.#error !== undefined)) this.#drainTasks.shift()?.();
  }

  /** Nothing is taken any more: everybody who waits hears why. */
  #end(error: Error): void {
    this.#error = error;
    const isShort = this.state.lastConfirmed < this.#lastPushed;
    this.#batcher.take();
    this.#patience.stop();
    this.#explicitLac?.stop();
    this.#mender.wake(); // So that it ends.
    this.#waiters?.failed(error);
    this.#queue?.failed(error);
    if (this.state.phase.at === 'failed') this.#d.logger.warn({ ledgerId: this.ledgerId, error }, 'ledger writer failed');
    if (isShort || this.state.phase.at === 'failed') this.#listener?.failed(error, this.lastAddConfirmed);
    this.#drain();
    this.#d.writerEnded(this);
  }

  async #close(): Promise<LedgerEnd> {
    const isFenced = ledgerErrors.FENCED.is(this.#error);
    if (this.#error === undefined) {
      this.apply({ kind: 'close' });
      this.#end(ledgerErrors.CLOSED(this.ledgerId));
    }
    await this.#mender.close();
    const end = { lastEntryId: this.lastAddConfirmed, length: this.#forced?.length ?? this.state.lengthConfirmed };
    this.#lengthPushed = end.length;
    this.stored = await closeLedger(this.#d.records, { ledgerId: this.ledgerId, stored: this.stored, isFenced, ...end });
    this.#mender.partEnded();
    return end;
  }

  #identityAt(index: number): MemberIdentity {
    const member = this.state.members[index];
    invariant(member !== undefined, `index ${index} of the ensemble`);
    return member.identity;
  }
}
