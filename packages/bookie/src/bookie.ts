import { clusterErrors, type Departure, type RegisteredBookie } from '@daybook/metadata';
import type { Rollback } from '@daybook/metadata/internal';
import type { BookieId, BookieService } from '@daybook/proto';
import { diskErrors, type Logger } from '@daybook/runtime';
import { AppendPath } from './append-path.ts';
import type { Bookie, BookieOptions, BookieStatus } from './bookie-api.ts';
import { BookieMetrics } from './bookie-metrics.ts';
import {
  bypassLimitsFor,
  createMonitor,
  createReadOnlyMode,
  journalOptions,
  logBytesMaxFor,
  openStorage,
  type Parts,
  type PartsContext,
} from './bookie-parts.ts';
import { type BookieState, StoredBookie } from './bookie-service.ts';
import type { Identity } from './cookie.ts';
import { Eraser } from './erasure/eraser.ts';
import { ErasureRequests } from './erasure/erasure-requests.ts';
import { bookieErrors } from './errors.ts';
import { Fences } from './fences.ts';
import { GarbageMetrics } from './garbage-metrics.ts';
import { makeGarbageCollector } from './garbage-parts.ts';
import { JournalDirectory } from './journal/journal-directory.ts';
import { Journals } from './journal/journals.ts';
import { type BypassLimits, JournalBypass } from './journal-bypass.ts';
import { Lacs } from './lacs.ts';
import { createLimbo, makeLimboExit } from './limbo/limbo-parts.ts';
import { type BookieLimits, bookieLimits, checkLimits } from './limits.ts';
import { markerNames, switchMarker } from './marker-files.ts';
import { MetadataAge } from './metadata-age.ts';
import { Presence } from './presence.ts';
import { RecordCopies } from './rollback/record-copies.ts';
import { RollbackWatch } from './rollback/rollback-watch.ts';
import { checkJournals, type OpenedDirectories, openDirectories, replayJournals } from './start-up.ts';
import { ExplicitLacs } from './storage/checkpoint/explicit-lacs.ts';
import { BadEntries } from './storage/entry-logs/bad-entries.ts';
import { Scrubber, type ScrubReport } from './storage/entry-logs/scrubber.ts';
import type { DiskMonitor } from './storage/files/disk-monitor.ts';
import { FlushRoom } from './storage/files/flush-room.ts';
import { FlushLoop } from './storage/flush-loop.ts';
import type { GarbageCollector } from './storage/garbage/gc.ts';
import type { LedgerStorage } from './storage/ledger-storage.ts';

/**
 * Opens the directories, proves the identity, replays the journal and flushes all of it (rule "replay before anybody is told"). When it resolves, the service answers; nobody is told
 * before {@link Bookie.register}. Rejects with an error that says what to do, and leaves nothing open.
 */
export async function openBookie(options: BookieOptions): Promise<Bookie> {
  const limits = { ...bookieLimits(options.config), ...options.limits };
  checkLimits(limits);
  const opened = await openDirectories(options, options.logger.child({ component: 'bookie' }));
  try {
    const bookie = new RunningBookie(options, limits, opened);
    await bookie.start();
    return bookie;
  } catch (error) {
    for (const lock of opened.locks) await lock.release();
    throw error;
  }
}

class RunningBookie implements Bookie {
  readonly identity: Identity;
  readonly #options: BookieOptions;
  readonly #limits: BookieLimits;
  readonly #opened: OpenedDirectories;
  readonly #context: PartsContext;
  readonly #logger: Logger;
  readonly #metrics: BookieMetrics | undefined;
  readonly #explicitLacs = new ExplicitLacs();
  readonly #flushRoom = new FlushRoom();
  readonly #lacs = new Lacs(this.#explicitLacs);
  readonly #presence: Presence;
  readonly #metadataAge: MetadataAge;
  readonly #badEntries: BadEntries;
  /** Of a bookie that leaves: ledgers that still name it. */
  #leavingLedgersCount = 0;
  #state: BookieState = 'starting';
  #parts: Parts | undefined;
  #rollbackWatch: RollbackWatch | undefined;
  #eraser: Eraser | undefined;
  #erasureRequests: ErasureRequests | undefined;
  #service: StoredBookie | undefined;
  #closed: Promise<void> | undefined;

  constructor(options: BookieOptions, limits: BookieLimits, opened: OpenedDirectories) {
    this.#options = options;
    this.#limits = limits;
    this.#opened = opened;
    this.identity = opened.identity;
    this.#logger = options.logger.child({ component: 'bookie', bookieId: opened.identity.bookieId });
    this.#context = { options, limits, ledgers: opened.ledgers, logger: this.#logger };
    this.#badEntries = new BadEntries(options.clock, (bad) => {
      this.#logger.error({ ...bad }, 'an entry is damaged on this bookie and must be restored from another replica');
      options.onBadEntry?.(bad);
    });
    this.#metadataAge = new MetadataAge(options.metadata?.history);
    this.#presence = new Presence(options.metadata, { logger: this.#logger, onDeparture: (departure) => this.#departing(departure) });
    this.#metrics = options.metrics === undefined ? undefined : new BookieMetrics(options.metrics);
  }

  get service(): BookieService {
    return this.#service as StoredBookie;
  }

  get state(): BookieState {
    return this.#state;
  }

  get garbageCollector(): GarbageCollector {
    return (this.#parts as Parts).garbageCollector;
  }

  async start(): Promise<void> {
    const { disk, clock, config } = this.#options;
    const startMs = clock.monoMs();
    const disks = createMonitor(this.#context, {
      giveBackSpares: async () => this.#parts?.journals.dropSpares(),
      isFlushFailing: () => this.#parts?.flushLoop.isFailing === true,
      onChecked: () => this.#disksChecked(),
      onFatal: (error) => this.#fail(error),
    });
    const limbo = await createLimbo(this.#context);
    const readOnly = await createReadOnlyMode(this.#context, limbo, () => this.#readOnlyChanged());
    this.#limits.logBytesMax = await logBytesMaxFor(this.#context);
    const bypassLimits = await bypassLimitsFor(this.#context);
    const directories = config.journalDirectories.map((path) => new JournalDirectory(disk, path, this.#limits.journalSparesMax));
    const storage = await this.#openStorage(directories, disks);
    try {
      const { journals, isPublished } = await this.#recover(storage, directories, disks);
      const bypass = this.#makeBypass(bypassLimits, { storage, journals, disks });
      this.#parts = this.#makeParts({ storage, journals, bypass, disks, readOnly, limbo });
      readOnly.setMetadataOlder(this.#rollbackWatch?.rollback?.isAccepted === false);
      if (!isPublished) this.#parts.flushLoop.noteUnpublished();
      // Before anybody is told that this bookie is there: it may have to come up read-only, or be writable again.
      await disks.check();
    } catch (error) {
      await disks.close();
      await storage.close();
      throw error;
    }
    this.#service = this.#makeService(this.#parts);
    this.#observe(this.#parts);
    this.#state = 'running';
    this.#parts.garbageCollector.start({ isDue: this.#metadataAge.isAccepted });
    this.#rollbackWatch?.start();
    this.#parts.scrubber.start();
    this.#parts.limboExit?.start();
    this.#startErasure(this.#parts);
    const { ledgers, entryLogs } = storage.stats();
    this.#logger.info({ ledgers, entryLogs, durationMs: Math.round(clock.monoMs() - startMs) }, 'bookie is ready');
    if (!config.journalSyncData) this.#logger.warn({}, 'journalSyncData is off: acknowledged entries are lost when the power fails');
  }

  get isReadOnly(): boolean {
    return this.#parts?.readOnly.isReadOnly ?? true;
  }

  status(): BookieStatus {
    const { readOnly, limbo, disks, journals, scrubber } = this.#parts as Parts;
    return {
      state: this.#state,
      isReadOnly: readOnly.isReadOnly,
      readOnlyReasons: readOnly.reasons,
      takesRecovery: readOnly.takesRecovery,
      isLimbo: limbo.extent !== 'nothing',
      limboLedgersCount: limbo.ledgersCount,
      isJournalSynced: this.#options.config.journalSyncData,
      directories: disks.directories,
      journals: journals.status(),
      badEntries: this.#badEntries.list,
      badEntriesCount: this.#badEntries.foundCount,
      scrub: scrubber.status,
    };
  }

  async setReadOnly(isReadOnly: boolean): Promise<void> {
    if (this.#state !== 'running') throw bookieErrors.CLOSED();
    const text = isReadOnly ? 'an operator made this bookie read-only\n' : undefined;
    await switchMarker(this.#options.disk, this.#opened.ledgers, markerNames.readOnly, text).catch((error: unknown) => {
      if (bookieErrors.FAILED.is(error)) this.#fail(error);
      throw error;
    });
    this.#parts?.readOnly.setManual(isReadOnly);
  }

  scrub(): Promise<ScrubReport> {
    if (this.#parts === undefined || this.#state !== 'running') return Promise.reject(bookieErrors.CLOSED());
    return this.#parts.scrubber.scrub();
  }

  erase(): Promise<readonly string[]> {
    return (this.#eraser as Eraser).erase();
  }

  ledgerIds(): Float64Array {
    return (this.#parts as Parts).storage.states.ledgerIds();
  }

  async unknownLedgers(dropped: readonly number[] = []): Promise<readonly number[]> {
    const { storage, flushLoop } = this.#parts as Parts;
    for (const ledgerId of dropped) storage.states.release(ledgerId);
    if (dropped.length > 0) {
      flushLoop.noteChange();
      await flushLoop.flush();
    }
    return storage.states.keptIds();
  }

  async checkDisks(): Promise<void> {
    await this.#parts?.disks.check();
  }

  async makeRoom(): Promise<void> {
    await this.#parts?.disks.noteNoRoom();
  }

  async register(at: Pick<RegisteredBookie, 'address' | 'ip' | 'httpAddress' | 'isEncrypted'>): Promise<void> {
    const { bookieId, incarnation, isBack } = this.identity;
    // What it kept from before it left belongs to others now.
    if ((await this.#presence.stay(bookieId)) || isBack) this.#parts?.garbageCollector.collectFormer();
    const rollCall = this.#rollbackWatch?.hasProgressKey && { supportsRollCall: true };
    await this.#presence.register({ bookieId, incarnation, isWritable: !this.isReadOnly, ...rollCall, ...at });
    // It may have changed meanwhile.
    this.#tellPresence();
  }

  #tellPresence(): void {
    this.#presence.tell(!this.isReadOnly, this.#parts?.disks.isNearlyFull === true);
  }

  async flush(): Promise<void> {
    await this.#parts?.flushLoop.flush();
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #openStorage(directories: readonly JournalDirectory[], disks: DiskMonitor): Promise<LedgerStorage> {
    return openStorage(this.#context, {
      explicitLacs: this.#explicitLacs,
      metadataAge: this.#metadataAge,
      validateCheckpoint: (checkpoint) => checkJournals(this.#options.disk, directories, checkpoint),
      onBadEntry: (bad) => this.#badEntries.note(bad),
      onDamagedIndex: (logId) => this.#parts?.scrubber.noteDamagedIndex(logId),
      onNoRoom: (directory) => {
        disks
          .noteNoRoom({ path: directory, isForEntries: true })
          .catch((error: unknown) => this.#logger.error({ error }, 'the disks cannot be checked'));
      },
    });
  }

  /** Replays the journals, flushes everything, and starts a new file in each; publishes their beginnings as the marks. On a full disk the last two wait. */
  async #recover(
    storage: LedgerStorage,
    directories: readonly JournalDirectory[],
    disks: DiskMonitor,
  ): Promise<{ journals: Journals; isPublished: boolean }> {
    const { disk } = this.#options;
    const replayed = await replayJournals(disk, storage, directories, this.#lacs);
    if (!replayed.isFlushed) await disks.noteNoRoom({ isForEntries: true });
    const { config, isInspecting = false } = this.#options;
    this.#rollbackWatch = this.#makeRollbackWatch(storage);
    const check = { watch: this.#rollbackWatch, isOlderAccepted: config.acceptOlderMetadata, isInspecting, logger: this.#logger };
    await this.#metadataAge.check(storage.states.ledgerIds(), check);
    const hooks = {
      onFatal: (error: unknown) => this.#fail(error),
      onFull: () => disks.noteNoRoom(),
      // Zeros must not take the room of a flush either.
      mayFill: () => !disks.isAnyFull && this.#flushRoom.leftBytes > 2 * this.#limits.journalPrefillBytes,
      onCommit: (commit: { bytes: number; durationMs: number }) => {
        this.#metrics?.noteCommit(commit);
        this.#flushRoom.noteCommit(commit.bytes);
        this.#parts?.appends.resume();
      },
    };
    const journals = await Journals.open(directories, replayed.ends, journalOptions(this.#context, hooks));
    storage.lastCommits = () => journals.lastCommits();
    try {
      const isPublished = replayed.isFlushed && (await this.#publishAtStart(storage, journals, disks));
      const { records, bytes } = replayed;
      if (records > 0) this.#logger.info({ records, bytes, isPublished }, 'journal replayed');
      return { journals, isPublished };
    } catch (error) {
      await journals.close();
      throw error;
    }
  }

  async #publishAtStart(storage: LedgerStorage, journals: Journals, disks: DiskMonitor): Promise<boolean> {
    const marks = journals.marks();
    try {
      await storage.publish(marks);
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
      await disks.noteNoRoom();
      return false;
    }
    await journals.releaseBelow(marks);
    await storage.removeLeftovers();
    return true;
  }

  #makeRollbackWatch(storage: LedgerStorage): RollbackWatch | undefined {
    const { clock, disk, metadata } = this.#options;
    const store = metadata?.history?.store;
    if (store === undefined) return undefined;
    return new RollbackWatch({
      store,
      clock,
      file: new RecordCopies(disk, this.#opened.ledgers),
      bookieId: this.identity.bookieId,
      logger: this.#logger,
      held: () => storage.states.ledgerIds(),
      onChange: (rollback) => this.#rollbackChanged(rollback),
      onFatal: (error) => this.#fail(error),
    });
  }

  #rollbackChanged(rollback: Rollback | undefined): void {
    if (this.#parts === undefined) return;
    if (rollback?.isAccepted === false) this.#logger.error({}, clusterErrors.METADATA_OLDER(rollback.why).message);
    this.#parts.readOnly.setMetadataOlder(rollback?.isAccepted === false);
    // The first round sets unknown ledgers aside. It should not mistake those that brokers are about to trim for them.
    if (rollback === undefined) this.#parts.garbageCollector.collectSoon();
  }

  #departing(departure: Departure | undefined): void {
    this.#leavingLedgersCount = departure?.progress?.ledgersLeft ?? 0;
    this.#parts?.readOnly.setLeaving(departure !== undefined);
  }

  #disksChecked(): void {
    const parts = this.#parts;
    if (parts === undefined) return;
    const { directories } = parts.disks;
    parts.readOnly.noteDisks(directories);
    this.#flushRoom.noteDisks(directories, parts.storage.unflushedBytes);
    parts.appends.resume();
    this.#tellPresence();
    if (this.#state === 'running' && directories.some(({ level, isLedgers }) => level === 'full' && isLedgers)) parts.garbageCollector.hurry();
  }

  #readOnlyChanged(): void {
    const parts = this.#parts;
    if (parts === undefined) return;
    const { isReadOnly, reasons } = parts.readOnly;
    this.#logger.warn({ isReadOnly, reasons }, isReadOnly ? 'the bookie is no longer writable' : 'the bookie is writable again');
    if (isReadOnly) parts.appends.refuseHeld('READ_ONLY');
    this.#tellPresence();
  }

  #makeBypass(limits: BypassLimits | undefined, { storage, journals, disks }: Pick<Parts, 'storage' | 'journals' | 'disks'>): JournalBypass {
    return new JournalBypass({
      clock: this.#options.clock,
      storage,
      journals,
      limits,
      itemsCount: () => storage.entryLogs.count + storage.states.count,
      canFlush: () => !disks.isAnyFull && this.#parts?.flushLoop.isFailing === false,
      onFlushNeeded: () => this.#parts?.flushLoop.startIfNeeded(),
      onBypassed: (bytes) => {
        this.#metrics?.noteBypassed(bytes);
        this.#parts?.appends.resume();
      },
    });
  }

  #makeParts(base: Pick<Parts, 'storage' | 'journals' | 'bypass' | 'disks' | 'readOnly' | 'limbo'>): Parts {
    const { storage, journals, bypass, disks, readOnly, limbo } = base;
    const flushLoop = new FlushLoop({
      clock: this.#options.clock,
      storage,
      bypass,
      intervalMs: this.#limits.flushIntervalMs,
      marks: () => journals.marks(),
      onCheckpoint: async (marks) => {
        await journals.releaseBelow(marks);
        await storage.removeLeftovers();
        if (disks.isAnyFull) {
          await journals.dropSpares();
          if (await journals.endCovered(marks)) flushLoop.noteUnpublished();
        }
        await disks.check();
      },
      onRoom: () => appends.resume(),
      isRoomNeeded: () => appends.needsRoom,
      onFatal: (error) => this.#fail(error),
      onFull: (isForEntries) => disks.noteNoRoom({ isForEntries }),
      onFlush: (flush) => this.#metrics?.noteFlush(flush),
      logger: this.#logger,
    });
    const onChange = (): void => flushLoop.noteChange();
    storage.states.onCreated = (ledgerId) => this.#metadataAge.noteHeld(ledgerId);
    const appends = new AppendPath({
      storage,
      lacs: this.#lacs,
      journals,
      bypass,
      readOnly,
      limbo,
      batchBytesMax: this.#limits.batchBytesMax,
      journalQueueBytesMax: this.#limits.journalQueueBytesMax,
      heldBytesMax: this.#limits.heldAppendsBytesMax,
      onChange,
      flushRoom: this.#flushRoom,
      onRoomNeeded: () => {
        if (storage.unflushedBytes > 0) flushLoop.startIfNeeded();
        else disks.check().catch((error: unknown) => this.#logger.error({ error }, 'the disks cannot be checked'));
      },
    });
    const fences = new Fences({ states: storage.states, journals, bypass, onChange });
    const scrubber = new Scrubber({
      disk: this.#options.disk,
      clock: this.#options.clock,
      storage,
      badEntries: this.#badEntries,
      intervalMs: this.#limits.scrubIntervalMs,
      bytesPerSecond: this.#limits.scrubBytesPerSecond,
      onRebuilt: () => flushLoop.noteUnpublished(),
      onFailedSync: (directory, error) => this.#failedSync(directory, error),
      logger: this.#logger,
    });
    const garbageCollector = this.#makeGarbageCollector(storage, flushLoop);
    const parts = { ...base, flushLoop, appends, fences, scrubber, garbageCollector };
    const limboExit = makeLimboExit(this.#context, parts, {
      identity: this.identity,
      metadataAge: this.#metadataAge,
      onFatal: (error) => this.#fail(error),
    });
    return { ...parts, limboExit };
  }

  #makeGarbageCollector(storage: LedgerStorage, flushLoop: FlushLoop): GarbageCollector {
    const { metadata, metrics } = this.#options;
    return makeGarbageCollector({
      ...this.#options,
      limits: this.#limits,
      logger: this.#logger,
      storage,
      identity: this.identity,
      metadata,
      metadataAge: this.#metadataAge,
      metrics: metrics === undefined ? undefined : new GarbageMetrics(metrics),
      flush: () => {
        flushLoop.noteChange();
        return flushLoop.flush();
      },
      onDeleted: (ledgerId) => {
        this.#lacs.forget(ledgerId);
        this.#parts?.appends.undurable.forget(ledgerId);
      },
      onFatal: (error) => this.#fail(error),
    });
  }

  #startErasure(parts: Parts): void {
    const { disk, clock, config, metrics, metadata } = this.#options;
    const shared = { clock, logger: this.#logger, onFatal: (error: unknown) => this.#fail(error) };
    const timing = { deadlineMs: config.erasureDeadlineMs, waitMs: config.gcWaitTime, ledgerAgeMsMin: this.#limits.gcLedgerAgeMsMin };
    const eraser = new Eraser({ ...parts, ...shared, ...timing, disk, metrics, ledgers: this.#opened.ledgers });
    this.#eraser = eraser;
    eraser.start();
    this.#erasureRequests =
      metadata?.erasures && new ErasureRequests({ ...shared, eraser, records: metadata.erasures, bookieId: this.identity.bookieId });
    this.#erasureRequests?.start();
  }

  #makeService({ storage, appends, fences, disks, readOnly, limbo }: Parts): StoredBookie {
    return new StoredBookie({
      bookieId: this.identity.bookieId as BookieId,
      storage,
      appends,
      fences,
      lacs: this.#lacs,
      clock: this.#options.clock,
      disks,
      readOnly,
      limbo,
      readReplyBytesMax: this.#limits.readReplyBytesMax,
      state: () => this.#state,
      metrics: this.#metrics,
      logger: this.#logger,
    });
  }

  #observe({ storage, journals, appends, disks, readOnly, limbo }: Parts): void {
    this.#options.metrics?.computedGauge({
      name: 'daybook_metadata_rolled_back',
      help: '1 while older metadata waits for `daybook shell reconcile`',
      collect: (set) => set(Number(this.#rollbackWatch?.rollback !== undefined), {}),
    });
    this.#metrics?.observe(() => ({
      storage: storage.stats(),
      journalQueueBytes: journals.queuedBytes,
      heldAppendsBytes: appends.heldBytes,
      isWritable: this.#state === 'running' && !readOnly.isReadOnly,
      disks: disks.directories,
      journals: journals.status(),
      isLimbo: limbo.extent !== 'nothing',
      takesRecovery: readOnly.takesRecovery,
      badEntriesListed: this.#badEntries.list.length,
      badEntriesFound: this.#badEntries.foundCount,
      scrub: this.#parts?.scrubber.status,
      isJournalSynced: this.#options.config.journalSyncData,
      leavingLedgersCount: this.#leavingLedgersCount,
    }));
  }

  #failedSync(directory: string, error: unknown): void {
    if (!this.#opened.ledgers.takeOut(directory, error)) this.#fail(error);
  }

  #fail(error: unknown): void {
    if (this.#state === 'failed' || this.#state === 'closed') return;
    this.#state = 'failed';
    this.#logger.error({ error }, 'the bookie failed and must be restarted: its last writes may not be on disk');
    this.#opened.ledgers.stop();
    this.#parts?.bypass.journalAll();
    this.#parts?.journals.stop();
    this.#parts?.flushLoop.stop();
    this.#erasureRequests?.stop();
    void this.#eraser?.close();
    this.#parts?.garbageCollector.stop();
    void this.#parts?.limboExit?.close();
    void this.#rollbackWatch?.close();
    this.#parts?.scrubber.stop();
    this.#parts?.disks.stop();
    this.#parts?.appends.refuseHeld('IO_ERROR');
    this.#lacs.wakeAll();
    this.#options.onFatal(bookieErrors.FAILED(error instanceof Error ? error.message : String(error), { cause: error }));
  }

  async #close(): Promise<void> {
    const parts = this.#parts;
    await this.#presence.close();
    if (this.#state === 'running') this.#state = 'closing';
    if (parts !== undefined) {
      parts.appends.refuseHeld('UNAVAILABLE');
      parts.bypass.journalAll();
      this.#erasureRequests?.stop();
      await Promise.all([this.#eraser?.close(), parts.garbageCollector.close()]);
      await parts.limboExit?.close();
      await this.#rollbackWatch?.close();
      this.#lacs.wakeAll();
      // The journal first, so that the last checkpoint covers all of it.
      await parts.scrubber.close();
      await parts.disks.close();
      await parts.journals.close();
      // The metadata may have moved on although nothing was stored.
      if (parts.storage.lastCheckpoint?.metadata.position !== this.#metadataAge.mark.position) parts.flushLoop.noteChange();
      if (this.#state === 'closing') await parts.flushLoop.close();
      await parts.storage.close();
    }
    for (const lock of this.#opened.locks) await lock.release();
    if (this.#state === 'closing') this.#state = 'closed';
  }
}
