import { type LedgerWriter, ledgerErrors } from '@daybook/ledger';
import { type MetadataStore, metadataErrors, nameOfPart, paths, type Watch } from '@daybook/metadata';
import { sessionView } from '@daybook/metadata/internal';
import type { LedgerId } from '@daybook/proto';
import { DaybookError, TaskSet, type Timer } from '@daybook/runtime';
import { AppendBudget } from './append/append-budget.ts';
import type { ChainLedger } from './chain/ledger-chain.ts';
import { chainLedger, isUnfinished, LedgerList, logNames, propertiesOf, withEnd, without, withProperties } from './chain/ledger-list.ts';
import { checkNotSwept, createLedger, discardLedger, dropLedgers, recoveredEnd } from './chain/next-ledger.ts';
import { isLowOnSpace, isOutOfSpace } from './chain/space.ts';
import { CursorRecord, cursorsOf } from './cursors/cursor-record.ts';
import { backlogsOf, contentsOf, inspectLog } from './cursors/stored-backlogs.ts';
import { managedLedgerErrors } from './errors.ts';
import { LogSweep } from './log-sweep.ts';
import { type LogKeeper, OpenManagedLedger } from './managed-ledger.ts';
import type { CursorBacklog, LogDescription, ManagedLedger, ManagedLedgerOptions, OrphanOptions, StoredLog } from './managed-ledger-api.ts';
import { discardAllUnlisted, eraseUnlisted, hasTier, offloadedLogs } from './offload/discard.ts';
import type { ScannedObject, ScanRequest } from './offload/offload-api.ts';
import { scanObjects } from './offload/scan-objects.ts';
import { BacklogPacer } from './read/backlog-pacer.ts';
import { EntryCache } from './read/entry-cache.ts';
import { LedgerReaders } from './read/log-reads.ts';
import { ReadAheadCache } from './read/read-ahead-cache.ts';
import { deleteLog, finishDeletion, removeUnnamedLedgers } from './removal.ts';
import { defaultSettings, type LogContext, type LogSurroundings, type ManagedLedgersSettings } from './settings.ts';

export interface ManagedLedgersParts extends LogSurroundings {
  /** What differs from {@link defaultSettings}. */
  settings?: Partial<ManagedLedgersSettings>;
  /** Losing the metadata session fences all open logs and all calls in flight. For a caller whose ownership ends with its session. */
  isSessionBound?: boolean;
}

/** The logs of one broker. The parts are the caller's: they are closed after this. */
export function createManagedLedgers(parts: ManagedLedgersParts): ManagedLedgers {
  return new ManagedLedgers(parts);
}

/** Opens topics' logs. One broker at a time may hold one open: the compare-and-set of the ledger list and fencing see to it. */
export class ManagedLedgers implements LogKeeper {
  /** Open logs and calls in flight keep the context of the session in which they began. */
  #context: LogContext;
  readonly #leasedContexts = new WeakMap<MetadataStore, LogContext>();
  readonly #sessionWatch: Watch | undefined;
  readonly #tasks: TaskSet;
  readonly #logs = new Map<string, Promise<OpenManagedLedger>>();
  readonly #serving = new Map<OpenManagedLedger, Promise<OpenManagedLedger>>();
  readonly #sweep = new LogSweep<OpenManagedLedger>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor({ clock, random, store, ledgers, registry, logger, settings: given, onDeleting, tier, features, isSessionBound }: ManagedLedgersParts) {
    const settings = { ...defaultSettings, ...given };
    this.#tasks = new TaskSet((error, name) => logger.warn({ error }, `${name} failed`));
    const background = (task: Promise<unknown>) => {
      // After the end of this object only the last closings come here.
      if (!this.#tasks.run('background work', async () => void (await task))) task.catch(() => undefined);
    };
    const readers = new LedgerReaders({ ledgers, clock, openMax: settings.openReadersMax, idleMaxMs: settings.readersIdleMaxMs, background });
    const cache = new EntryCache({ clock, bytesMax: settings.tailCacheBytesMax, ageMaxMs: settings.tailCacheAgeMaxMs });
    const budget = new AppendBudget(settings.totalAppendBytesMax);
    const reading = { readers, cache, readAhead: new ReadAheadCache(clock), pacer: new BacklogPacer(clock, budget, settings.backlogYieldMaxMs) };

    const { stop } = this.#tasks;
    this.#context = { clock, random, store, ledgers, registry, logger, settings, ...reading, budget, background, stop, onDeleting, tier, features };
    if (!isSessionBound) return;
    this.#beginSession(store);
    this.#sessionWatch = store.onSession((state) => state === 'lost' && this.#beginSession(store));
  }

  get openCount(): number {
    return this.#serving.size;
  }

  get cachedBytes(): number {
    return this.#context.cache.bytes;
  }

  get unansweredAppendBytes(): number {
    return this.#context.budget.bytes;
  }

  /**
   * Recovers the last ledger (fencing any other broker's writer), appends a new one to the list, recovers the cursors. Opens of one name share one result. A log
   * that is new has `properties` from the start. Here and in the deletions, `store` is that of the caller's lease, and replaces the shared one.
   */
  async open(
    name: string,
    options: ManagedLedgerOptions,
    properties: ReadonlyMap<string, string> = new Map(),
    store?: MetadataStore,
  ): Promise<ManagedLedger> {
    for (;;) {
      if (this.#isClosed) throw managedLedgerErrors.CLOSED(name);
      const opening = this.#logs.getOrInsertComputed(name, () => this.#open(this.#contextOf(store), { name, options, properties, keeper: this }));
      const log = await opening;
      if (log.ending === undefined) return log;
      // It is on its way out: whoever comes now gets a new one afterwards.
      await log.ending.catch(() => undefined);
      if (this.#logs.get(name) === opening) this.#logs.delete(name);
    }
  }

  /** Deletes all ledgers, cursors and records of a log that nobody has open. Missing is fine. */
  async delete(name: string, store?: MetadataStore): Promise<void> {
    if (this.#logs.has(name)) throw managedLedgerErrors.IN_USE(name);
    const context = this.#contextOf(store);
    await deleteLog(context, await LedgerList.read(context, name));
  }

  /** What the metadata says, without opening. A log that is being deleted does not exist. */
  async exists(name: string): Promise<boolean> {
    return (await LedgerList.read(this.#context, name)).exists;
  }

  /** Names of all logs in the metadata, also of those that are being deleted. */
  names(stop: AbortSignal): AsyncIterable<string> {
    return logNames({ ...this.#context, stop });
  }

  /** Reads only the properties of a log; undefined when there is no such log. */
  async properties(name: string): Promise<ReadonlyMap<string, string> | undefined> {
    const list = await LedgerList.read(this.#context, name);
    return list.exists ? propertiesOf(list.info) : undefined;
  }

  /** The oldest ledger that a log still names, without opening it. Infinity if there is none. */
  async firstLedgerId(name: string): Promise<number> {
    const list = await LedgerList.read(this.#context, name);
    if (!list.exists) return Number.POSITIVE_INFINITY;
    const { lastTrimmed, older, ledgers } = list.info;
    return lastTrimmed?.ledgerId ?? older[0]?.first ?? ledgers[0]?.ledgerId ?? Number.POSITIVE_INFINITY;
  }

  /** Whether a log's last ledger is still open, as after the death of its owner. */
  async isLeftOpen(name: string): Promise<boolean> {
    const list = await LedgerList.read(this.#context, name);
    const last = list.exists ? list.info.ledgers.at(-1) : undefined;
    return last !== undefined && (await this.#context.ledgers.metadata(last.ledgerId)).state !== 'CLOSED';
  }

  /** Reads the metadata of a log without opening it; undefined when there is no such log. */
  async describe(name: string): Promise<LogDescription | undefined> {
    const list = await LedgerList.read(this.#context, name);
    if (!list.exists) return undefined;
    const cursors = new Map<string, ReadonlyMap<string, string>>();
    for (const cursor of await cursorsOf(this.#context, name)) {
      const record = await CursorRecord.read(this.#context, list, cursor.path);
      if (record !== undefined) cursors.set(cursor.name, new Map(record.info.cursorProperties.map(({ key, value }) => [key, value])));
    }
    return { properties: propertiesOf(list.info), isTerminated: list.info.terminatedPosition !== undefined, cursors };
  }

  /** What a log stores, without opening it. A missing log is empty. */
  contents(name: string): ReturnType<typeof contentsOf> {
    return contentsOf(this.#context, name);
  }

  /** The stored backlog of each subscription, without opening the log. */
  backlogs(name: string): Promise<CursorBacklog[]> {
    return backlogsOf(this.#context, name);
  }

  /** The same with the pending dead letters and the log's properties. */
  inspect(name: string): Promise<StoredLog> {
    return inspectLog(this.#context, name);
  }

  /** While the bookies are nearly full: the logs that are not open here, and whose oldest ledger no cursor needs. */
  async *consumed(options: ManagedLedgerOptions, stop: AbortSignal): AsyncGenerator<string> {
    const { registry } = this.#context;
    if (!isOutOfSpace(options, registry) && !isLowOnSpace(options, registry)) return;
    for await (const name of this.names(stop))
      if (!this.#logs.has(name) && (await this.inspect(name)).space?.acknowledgedStoredMs !== undefined) yield name;
  }

  /** Names of logs that somebody began to delete. Those that nobody is at any more {@link finishDeletion} ends. */
  async deletions(): Promise<string[]> {
    const parts = await this.#context.store.children(paths.deletedLogs);
    return parts.map(nameOfPart).filter((name) => name !== undefined);
  }

  /** Ends the deletion of a log if there was one. Nobody may make the log meanwhile. */
  async finishDeletion(name: string, store?: MetadataStore): Promise<void> {
    if (!this.#logs.has(name)) await finishDeletion(this.#contextOf(store), name);
  }

  /** Removes ledgers that a log made and nothing names, as something stopped its broker in between. To be called now and then, by one broker of a cluster. */
  removeUnnamedLedgers(stop: AbortSignal, options?: OrphanOptions): Promise<number> {
    return removeUnnamedLedgers({ ...this.#context, stop }, options);
  }

  /** The logs that have objects in tiered storage; none without a driver. */
  async offloadedLogs(): Promise<string[]> {
    return hasTier(this.#context) ? offloadedLogs(this.#context) : [];
  }

  /** Compares tiered storage with the metadata; empty without a driver. */
  async scanOffloaded(request: ScanRequest): Promise<ScannedObject[]> {
    return hasTier(this.#context) ? scanObjects(this.#context, request) : [];
  }

  /** Removes the objects of trimmed ledgers and deleted logs that a crash or an outage has left. One broker calls it periodically. */
  async removeUnlistedObjects(): Promise<void> {
    if (hasTier(this.#context)) await discardAllUnlisted(this.#context);
  }

  /** The same, and resolves with what is left of them. Undefined if nothing is offloaded and no driver is configured. */
  eraseUnlistedObjects(): Promise<string[] | undefined> {
    return eraseUnlisted(this.#context);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    const logs = await Promise.allSettled(this.#logs.values());
    await Promise.all(logs.map((log) => (log.status === 'fulfilled' ? log.value.close() : undefined)));
    this.#context.readers.close();
    await this.#tasks.close();
    this.#sessionWatch?.stop();
  }

  logBusy(log: OpenManagedLedger): void {
    this.#sweep.hurry(log);
  }

  logEnded(log: OpenManagedLedger): void {
    this.#sweep.delete(log);
    const opening = this.#serving.get(log);
    if (opening === undefined) return;
    this.#serving.delete(log);
    this.#forget(log.name, opening);
  }

  #contextOf(store: MetadataStore | undefined): LogContext {
    if (store === undefined) return this.#context;
    return this.#leasedContexts.getOrInsertComputed(store, () => ({ ...this.#context, store, unleased: this.#context }));
  }

  #open(context: LogContext, request: OpenLogRequest): Promise<OpenManagedLedger> {
    const { name } = request;
    const opening = openLog(context, request).then(
      (opened) => {
        if (opened.ending === undefined) {
          this.#serving.set(opened, opening);
          this.#sweep.add(opened);
        } else this.#forget(name, opening);
        this.#arm();
        return opened;
      },
      (error: Error) => {
        this.#forget(name, opening);
        throw error;
      },
    );
    return opening;
  }

  #beginSession(store: MetadataStore): void {
    const lost = (): Error => new DaybookError(managedLedgerErrors.FENCED.code, 'later', 'this broker lost its metadata session: try again');
    const view: MetadataStore = sessionView(store, () => this.#context.store !== view, lost);
    this.#context = { ...this.#context, store: view };
  }

  #forget(name: string, opening: Promise<OpenManagedLedger>): void {
    if (this.#logs.get(name) === opening) this.#logs.delete(name);
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#isClosed || this.#serving.size === 0) return;
    this.#timer = this.#context.clock.after(this.#context.settings.sweepIntervalMs, () => {
      this.#timer = undefined;
      this.#sweep.run(this.#context.clock.monoMs());
      this.#context.cache.sweep();
      this.#context.readers.sweep();
      this.#context.readAhead.sweep();
      this.#context.tier?.reads.sweep();
      this.#arm();
    });
  }
}

interface OpenLogRequest {
  name: string;
  options: ManagedLedgerOptions;
  /** Texts for a log that is new. */
  properties: ReadonlyMap<string, string>;
  keeper: LogKeeper;
}

/**
 * Takes a log over. The order makes it safe: first the last ledger's writer is fenced and its end known, then the list is changed by compare-and-set (whoever
 * had the log finds out at the next write), then cursors are recovered (fencing their writers), then the log is served.
 */
async function openLog(context: LogContext, log: OpenLogRequest): Promise<OpenManagedLedger> {
  const { name, options } = log;
  let list = await LedgerList.read(context, name);
  if (!list.exists && !list.isAbsent) {
    await finishDeletion(context, name);
    list = await LedgerList.read(context, name);
  }
  const wasNew = list.isAbsent;
  const listed = await list.ledgers();
  const unfinished = listed.filter(isUnfinished).map(({ ledgerId }) => ledgerId);
  const ends = listed.filter((ledger) => !isUnfinished(ledger)).map(chainLedger);
  const last = ends.pop();
  const end = last === undefined ? undefined : await endOf(context, name, last);
  if (end !== undefined && end.entries > 0) ends.push(end);
  const writer = await createLedger(context, options, { name });
  await link(context, { list, last, end, unfinished, properties: log.properties }, writer);
  const ledgers = [...ends, { ledgerId: writer.ledgerId, entries: 0, bytes: 0, closedAtMs: 0 }];
  const opened = new OpenManagedLedger(context, { ...log, ledgers, list, writer });
  try {
    const isNotSwept = checkNotSwept(context, { log: name, ledgerId: writer.ledgerId }, context.stop);
    await Promise.all([isNotSwept, wasNew ? undefined : opened.recoverCursors(), wasNew ? undefined : opened.offload.recover()]);
  } catch (error) {
    // Its new ledger is empty and closed now: the next opener drops it.
    await opened.abandon(error as Error);
    throw error;
  }
  if (last !== undefined && end?.entries === 0) dropLedgers(context, name, [last.ledgerId]);
  if (unfinished.length > 0) dropLedgers(context, name, unfinished);
  return opened;
}

/** How the last ledger ended; undefined when the metadata says that it is gone. */
async function endOf(context: LogContext, name: string, last: ChainLedger): Promise<ChainLedger | undefined> {
  try {
    const { lastEntryId, length, lastStamp } = await recoveredEnd(context, last.ledgerId);
    return { ledgerId: last.ledgerId, entries: lastEntryId + 1, bytes: length, closedAtMs: context.clock.wallMs(), lastStamp };
  } catch (error) {
    if (!ledgerErrors.NOT_FOUND.is(error)) throw error;
    context.logger.warn({ log: name, ledgerId: last.ledgerId }, 'the last ledger of a log is missing: continuing without it');
    return undefined;
  }
}

async function link(
  context: LogContext,
  log: {
    list: LedgerList;
    last: ChainLedger | undefined;
    end: ChainLedger | undefined;
    unfinished: readonly LedgerId[];
    properties: ReadonlyMap<string, string>;
  },
  writer: LedgerWriter,
): Promise<void> {
  const { list, last, end } = log;
  const stop = new AbortController();
  const limit = context.clock.after(context.settings.openWaitMaxMs, () => stop.abort());
  try {
    if (last !== undefined && last.ledgerId >= writer.ledgerId) {
      throw metadataErrors.CORRUPT(
        paths.managedLedger(list.name),
        `it names ledger ${last.ledgerId}, but new ledgers have lower ids (${writer.ledgerId})`,
      );
    }
    const gone = new Set<LedgerId>(log.unfinished);
    if (last !== undefined && end === undefined) gone.add(last.ledgerId);
    await list.update((info) => {
      const linked = withEnd(without(info, gone), end, writer.ledgerId);
      return list.isAbsent ? withProperties(linked, (properties) => addAll(properties, log.properties)) : linked;
    }, stop.signal);
  } catch (error) {
    discardLedger(context, list.name, writer);
    throw error;
  } finally {
    limit.cancel();
  }
}

function addAll(target: Map<string, string>, more: ReadonlyMap<string, string>): void {
  for (const [key, value] of more) target.set(key, value);
}
