import { bookieGroupsEntry, bookieGroupsOf, type CreateLedgerOptions, type LedgerReader, type LedgerWriter, ledgerErrors } from '@daybook/ledger';
import type { EntryId, LedgerId, LedgerMetadata } from '@daybook/proto';
import { errorCode, forEachOf, retry } from '@daybook/runtime';
import { type EntryStamp, stampIn } from '../entry-stamp.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { LedgerPlace, ManagedLedgerOptions } from '../managed-ledger-api.ts';
import type { MessageCounts } from '../read/message-counts.ts';
import { type LogContext, retryDelay } from '../settings.ts';
import type { StorageMeter } from '../storage-meter.ts';
import type { LedgerChain } from './ledger-chain.ts';
import type { LedgerList } from './ledger-list.ts';

/** A log that this broker holds, as its parts see it. */
export interface OwnedLog {
  readonly name: string;
  readonly options: ManagedLedgerOptions;
  readonly chain: LedgerChain;
  readonly list: LedgerList;
  readonly messageCounts: MessageCounts;
  readonly meter: StorageMeter;
  /** Somebody else owns the log. */
  fenced(error: Error): void;
}

export type RollReason = 'entries' | 'bytes' | 'age' | 'bookies' | 'asked' | 'space' | 'failed';

/** Says when a log's ledger has had enough, makes the one that follows, and remembers how that went. */
export class NextLedger {
  readonly #context: LogContext;
  readonly #log: Pick<OwnedLog, 'name' | 'options'>;
  /** Node.js creates the signal, of 0.7 KiB, when it is first used. */
  readonly #stop: Pick<AbortController, 'signal'>;
  /** A ledger that nothing forces is not made before this moment. */
  #notBeforeMs = 0;
  #couldLieBetterSinceMs: number | undefined;
  #lastFailure: Error | undefined;
  #lastMakeFailureWallMs: number | undefined;

  constructor(context: LogContext, log: Pick<OwnedLog, 'name' | 'options'>, stop: Pick<AbortController, 'signal'>) {
    this.#context = context;
    this.#log = log;
    this.#stop = stop;
  }

  /** What went wrong last: with a ledger of this log, or when one was to be made. */
  get lastFailure(): Error | undefined {
    return this.#lastFailure;
  }

  /** When none could be made last. */
  get lastMakeFailureWallMs(): number | undefined {
    return this.#lastMakeFailureWallMs;
  }

  get wantsOtherBookies(): boolean {
    return this.#couldLieBetterSinceMs !== undefined;
  }

  ledgerFailed(error: Error): void {
    this.#lastFailure = error;
  }

  /** Whether a ledger has had enough. An empty one never has; before the minimum age only what forces it counts. */
  dueFor(ledger: { entries: number; bytes: number; createdMonoMs: number }, nowMs: number): RollReason | undefined {
    const { rolloverTimeMinMs, rolloverTimeMaxMs, entriesPerLedgerMax, bytesPerLedgerMax } = this.#log.options;
    const ageMs = nowMs - ledger.createdMonoMs;
    if (ledger.entries === 0 || nowMs < this.#notBeforeMs) return undefined;
    if (ageMs >= rolloverTimeMaxMs) return 'age';
    if (ageMs < rolloverTimeMinMs) return undefined;
    if (ledger.entries >= entriesPerLedgerMax) return 'entries';
    return ledger.bytes >= bytesPerLedgerMax ? 'bytes' : undefined;
  }

  /** True once a new ledger could have lain on better bookies for a while; asked now and then. */
  dueForBookies(writer: LedgerWriter, nowMs: number): boolean {
    if (nowMs < this.#notBeforeMs) return false;
    const { fullSizeDelayMs, rollRetryDelayMs } = this.#context.settings;
    if (!couldLieBetter(writer, this.#log.options, this.#context)) {
      this.#couldLieBetterSinceMs = undefined;
      return false;
    }
    this.#couldLieBetterSinceMs ??= nowMs;
    if (nowMs - this.#couldLieBetterSinceMs < fullSizeDelayMs) return false;
    this.#couldLieBetterSinceMs = undefined;
    this.#notBeforeMs = nowMs + rollRetryDelayMs;
    return true;
  }

  /** One attempt; undefined, and a pause for further ones, when it fails. */
  async tryOnce(): Promise<LedgerWriter | undefined> {
    try {
      return await this.#make();
    } catch (error) {
      this.#notBeforeMs = this.#context.clock.monoMs() + this.#context.settings.rollRetryDelayMs;
      this.#context.logger.warn({ log: this.#log.name, error }, 'cannot create a new ledger: continuing with the current one');
      return undefined;
    }
  }

  /** The log has no ledger to write to: tries until there is one, or rejects with `MANAGED_LEDGER_CLOSED` when stopped. */
  async untilMade(): Promise<LedgerWriter> {
    const delay = retryDelay(this.#context);
    for (;;) {
      if (this.#stop.signal.aborted) throw managedLedgerErrors.CLOSED(this.#log.name);
      try {
        return await this.#make();
      } catch (error) {
        this.#context.logger.warn({ log: this.#log.name, error }, 'cannot create a new ledger: appends are waiting');
        await sleepOrBookieChange(this.#context, delay.nextDelayMs(), this.#stop.signal);
      }
    }
  }

  async #make(): Promise<LedgerWriter> {
    try {
      return await createLedger(this.#context, this.#log.options, { name: this.#log.name });
    } catch (error) {
      this.#lastFailure = error as Error;
      this.#lastMakeFailureWallMs = this.#context.clock.wallMs();
      throw error;
    }
  }
}

/**
 * The ledger is on fewer bookies than it should be, or on more, or on others, or on one that takes no entries any more, and enough are up to do better with a new one. Without this an
 * idle log keeps a bookie that leaves the cluster waiting. One that is down may only be restarted.
 */
function couldLieBetter(
  writer: LedgerWriter,
  options: ManagedLedgerOptions,
  { ledgers, registry }: Pick<LogContext, 'ledgers' | 'registry'>,
): boolean {
  const { metadata, isDegraded } = writer;
  const writableCount = () => ledgers.writableCount(placeOptions(options));
  // Messages have to leave bookies that are not theirs as soon as a new ledger can be made at all.
  const isElsewhere = JSON.stringify(bookieGroupsOf(metadata.customMetadata)) !== JSON.stringify(options.bookieGroups);
  if (isElsewhere) return writableCount() >= options.ackQuorumSize;
  const members = metadata.segments.at(-1)?.ensemble ?? [];
  const isWhole = areSame(metadata, options) && !isDegraded;
  if (isWhole && !members.some((bookieId) => registry.get(bookieId)?.isWritable === false) && !ledgers.canPlaceBetter?.(writer)) return false;
  return writableCount() >= options.ensembleSize;
}

function areSame(one: LedgerPlace, other: LedgerPlace): boolean {
  return one.ensembleSize === other.ensembleSize && one.writeQuorumSize === other.writeQuorumSize && one.ackQuorumSize === other.ackQuorumSize;
}

function placeOptions({ ensembleSize, writeQuorumSize, ackQuorumSize, bookieGroups }: LedgerPlace) {
  const customMetadata = new Map<string, Uint8Array>(bookieGroups === undefined ? [] : [bookieGroupsEntry(bookieGroups)]);
  return { ensembleSize, writeQuorumSize, ackQuorumSize, customMetadata } satisfies Partial<CreateLedgerOptions>;
}

/* Ledgers of logs and of their cursors: made, ended, deleted. */

export interface LedgerEnd {
  lastEntryId: EntryId;
  length: number;
}

export const noPassword = new Uint8Array(0);
const utf8 = new TextEncoder();
const application = utf8.encode('pulsar');
const component = utf8.encode('managed-ledger');

/** For whom a ledger was made: a log, or with `cursor` a cursor of it. */
export interface LedgerOwner {
  readonly name: string;
  readonly cursor?: string | undefined;
  /** The ledger id in the message ids of a restored ledger. */
  readonly restoredId?: LedgerId | undefined;
}

const logKey = 'pulsar/managed-ledger';
const cursorKey = 'pulsar/cursor';
const restoredIdKey = 'daybook/restored-id';
const hashRangeKey = 'daybook/hash-range';
/** Pulsar and other Daybook clusters may share the bookies, and they use the keys above too. */
const clusterKey = 'daybook/owner';
const clusterOf = ({ store }: Pick<LogContext, 'store'>): string => store.ledgerOwnerId ?? 'local';

/** Whether this cluster created the ledger. One without the label counts unless the bookies are shared. */
export function isOwnLedger(context: Pick<LogContext, 'store'>, { customMetadata }: LedgerMetadata): boolean {
  return (new TextDecoder().decode(customMetadata.get(clusterKey)) || 'local') === clusterOf(context);
}

/** Undefined for a ledger that no log made. */
export function ownerOfLedger({ customMetadata }: LedgerMetadata): LedgerOwner | undefined {
  const [name, cursor, restoredId] = [logKey, cursorKey, restoredIdKey].map((key) => {
    const value = customMetadata.get(key);
    return value && Buffer.from(value).toString('utf8');
  });
  return name === undefined ? undefined : { name, cursor, ...(restoredId !== undefined && { restoredId: Number(restoredId) as LedgerId }) };
}

/** Undefined unless a segment of a scalable topic made the ledger, with release 0.7.0 or later. */
export function hashRangeOfLedger({ customMetadata }: LedgerMetadata): LedgerPlace['hashRange'] {
  const match = /^(\d+)-(\d+)$/.exec(new TextDecoder().decode(customMetadata.get(hashRangeKey)));
  return match === null ? undefined : { start: Number(match[1]), end: Number(match[2]) };
}

/** A new ledger. Pulsar's tools tell by these names whose it is. */
export function createLedger(context: Pick<LogContext, 'ledgers' | 'store'>, place: LedgerPlace, owner: LedgerOwner): Promise<LedgerWriter> {
  const options = placeOptions(place);
  const { customMetadata } = options;
  customMetadata.set('application', application).set('component', component).set(logKey, utf8.encode(owner.name));
  if (owner.cursor !== undefined) customMetadata.set(cursorKey, utf8.encode(owner.cursor));
  if (owner.restoredId !== undefined) customMetadata.set(restoredIdKey, utf8.encode(String(owner.restoredId)));
  if (place.hashRange !== undefined) customMetadata.set(hashRangeKey, utf8.encode(`${place.hashRange.start}-${place.hashRange.end}`));
  customMetadata.set(clusterKey, utf8.encode(clusterOf(context)));
  return context.ledgers.create({
    ...options,
    digestType: 'CRC32C',
    password: noPassword,
    shrinkToAvailable: true,
    // A log can be opened, read and trimmed while all disks are full. Cursors go to the metadata then.
    orReadOnly: owner.cursor === undefined,
  });
}

/** A new ledger of this cluster that belongs to no log. */
export function createLabelledLedger(
  context: Pick<LogContext, 'ledgers' | 'store'>,
  place: LedgerPlace,
  key: string,
  value: string,
): Promise<LedgerWriter> {
  const options = placeOptions(place);
  options.customMetadata.set(key, utf8.encode(value)).set(clusterKey, utf8.encode(clusterOf(context)));
  return context.ledgers.create({ ...options, password: noPassword, shrinkToAvailable: true });
}

/** To be called for a new ledger that was just named, before anything is written to it. Rejects with `MANAGED_LEDGER_FENCED`: the log has to be opened anew. */
export async function checkNotSwept(context: LogContext, ledger: { log: string; ledgerId: LedgerId }, stop: AbortSignal): Promise<void> {
  const metadata = await retry(() => metadataOf(context, ledger.ledgerId), attempts(context, stop, Infinity));
  if (metadata?.state !== 'OPEN') throw managedLedgerErrors.FENCED(ledger.log);
}

/** For the orphan sweep. Undefined unless the ledger exists and has this cluster's label, which older ledgers lack. */
export async function metadataOf(context: LogContext, ledgerId: LedgerId): Promise<LedgerMetadata | undefined> {
  try {
    const metadata = await context.ledgers.metadata(ledgerId);
    return new TextDecoder().decode(metadata.customMetadata.get(clusterKey)) === clusterOf(context) ? metadata : undefined;
  } catch (error) {
    if (!ledgerErrors.NOT_FOUND.is(error)) throw error;
    return undefined;
  }
}

/** Sleeps, but not longer than until another set of bookies is up. */
async function sleepOrBookieChange(context: Pick<LogContext, 'clock' | 'registry'>, delayMs: number, stop: AbortSignal): Promise<void> {
  const wake = new AbortController();
  const onStop = () => wake.abort();
  const watch = context.registry.onChange(onStop);
  stop.addEventListener('abort', onStop, { once: true });
  if (stop.aborted) wake.abort();
  await context.clock.sleep(delayMs, wake.signal);
  stop.removeEventListener('abort', onStop);
  watch.stop();
}

/**
 * Ends a ledger of ours for good and says where. Goes on trying until `stop`. When its writer was fenced, somebody may be taking the log over: the list
 * decides (`MANAGED_LEDGER_FENCED`); if it is still ours, recovery tells the end, which can lie beyond what the writer knew.
 */
export async function finishLedger(
  context: LogContext,
  ledger: { writer: LedgerWriter; list: LedgerList; name: string },
  stop: AbortSignal,
): Promise<LedgerEnd> {
  const delay = retryDelay(context);
  const { writer, list, name } = ledger;
  for (;;) {
    if (stop.aborted) throw managedLedgerErrors.CLOSED(name);
    try {
      return await writer.close();
    } catch (error) {
      context.logger.info({ log: name, ledgerId: writer.ledgerId, code: errorCode(error) }, 'a ledger could not be closed by its writer');
    }
    try {
      if (!(await list.isOwned())) throw managedLedgerErrors.FENCED(name);
      return await recoveredEnd(context, writer.ledgerId);
    } catch (error) {
      if (managedLedgerErrors.FENCED.is(error)) throw error;
      if (ledgerErrors.NOT_FOUND.is(error)) throw managedLedgerErrors.FENCED(name, { cause: error });
      context.logger.warn({ log: name, ledgerId: writer.ledgerId, error }, 'the end of a ledger cannot be found yet');
      await sleepOrBookieChange(context, delay.nextDelayMs(), stop);
    }
  }
}

/** Fences the ledger's writer and finds its end. */
export async function recoveredEnd(
  context: Pick<LogContext, 'ledgers'>,
  ledgerId: LedgerId,
): Promise<LedgerEnd & { lastStamp: EntryStamp | undefined }> {
  const reader = await context.ledgers.openWithRecovery(ledgerId, { password: noPassword });
  const end = { lastEntryId: reader.lastAddConfirmed, length: reader.length, lastStamp: await stampAt(reader, reader.lastAddConfirmed) };
  await reader.close();
  return end;
}

/** An unreadable entry must not keep its log from opening. Its ledger is then treated like one without stamps. */
export async function stampAt(reader: LedgerReader, entryId: EntryId): Promise<EntryStamp | undefined> {
  const [entry] = entryId < 0 ? [] : await reader.readUnconfirmed(entryId, entryId, 1).catch(() => []);
  return entry && stampIn(entry.payload);
}

/**
 * The last entry that somebody who only looks can read. Bookies are told late what was confirmed: behind that lie the entries whose writer died with them on their way,
 * or has just stopped writing.
 */
export async function newestReadable(reader: LedgerReader): Promise<EntryId> {
  let last = reader.lastAddConfirmed;
  while (!reader.isClosed) {
    try {
      const more = await reader.readUnconfirmed((last + 1) as EntryId, (last + peekedEntriesMax) as EntryId, peekedBytesMax);
      last = (last + more.length) as EntryId;
    } catch (error) {
      if (ledgerErrors.NO_SUCH_ENTRY.is(error)) break;
      throw error;
    }
  }
  return last;
}

const peekedEntriesMax = 1_000;
const peekedBytesMax = 1024 * 1024;

const deletedAtOnceMax = 32;
const deleteAttemptsMax = 5;

/** Deletes ledgers, several at once; rejects when one of them cannot be deleted, also after some attempts. */
export async function deleteLedgers(context: LogContext, ids: readonly LedgerId[]): Promise<void> {
  await forEachOf(ids, deletedAtOnceMax, (ledgerId) =>
    retry(() => context.ledgers.delete(ledgerId), attempts(context, context.stop, deleteAttemptsMax)),
  );
}

function attempts({ clock, random, settings }: LogContext, stop: AbortSignal, attemptsMax: number) {
  return { clock, random, stop, delayMsMin: settings.retryDelayMinMs, delayMsMax: settings.retryDelayMaxMs, attemptsMax };
}

/** Deletes ledgers that no record names any more, in the background. What it does not get to is found later (removal.ts). */
export function dropLedgers(context: LogContext, name: string, ids: readonly LedgerId[]): void {
  const dropped = deleteLedgers(context, ids).catch((error: Error) => {
    context.logger.info({ log: name, ledgerIds: ids, error }, 'could not delete unused ledgers: retrying within hours');
  });
  context.background(dropped);
}

/** Ends a new ledger that no record names, and gets rid of it. */
export function discardLedger(context: LogContext, name: string, writer: LedgerWriter): void {
  const closed = writer.close().catch(() => undefined);
  context.background(closed.then(() => dropLedgers(context, name, [writer.ledgerId])));
}
