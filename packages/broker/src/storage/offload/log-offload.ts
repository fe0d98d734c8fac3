import { paths } from '@daybook/metadata';
import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { backoffMs } from '@daybook/runtime/internal';
import type { ChainLedger } from '../chain/ledger-chain.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { StoredEntry } from '../managed-ledger-api.ts';
import type { ReadLimits } from '../read/read-ahead-cache.ts';
import type { LogContext } from '../settings.ts';
import { hasTier, type TierContext } from './discard.ts';
import { LedgerMover, type MovedLog } from './ledger-mover.ts';
import type { Offload, OffloadedLedger, OffloadOwner, OffloadRequest, OffloadStatus } from './offload-api.ts';
import { type CompleteRecord, ledgerOf, OffloadRecords } from './offload-records.ts';

const retryDelayMaxMs = 30_000;
/** A check walks all ledgers, so a log with many is checked less often than every tick. */
const checkDelayPerLedgerMs = 10;
const noDriver = 'Nothing is offloaded: Daybook keeps all messages on its bookies until managedLedgerOffloadDriver is set';

type OffloadedLog = MovedLog & { roll(): Promise<void>; fenced(error: Error): void };

/** Decides which ledgers of an open log move and when, and from which tier each is read. */
export class LogOffload implements Offload {
  readonly #context: LogContext;
  readonly #log: OffloadedLog;
  /** Created on first use: most logs never offload. */
  #records: OffloadRecords | undefined;
  #mover: LedgerMover | undefined;
  #owner: OffloadOwner | undefined;
  #requestedBefore = -1;
  #hasRun = false;
  #isWorking = false;
  #isClosed = false;
  #notBeforeMs = 0;
  #failure: { readonly text: string; readonly count: number } | undefined;
  #lastFailureMs = 0;

  constructor(context: LogContext, log: OffloadedLog) {
    this.#context = context;
    this.#log = log;
  }

  /** After the log has been taken over, and before it is read. Needs only the metadata. */
  async recover(): Promise<void> {
    const { store } = this.#context;
    const ids = await store.children(paths.offloadedLog(this.#log.name));
    if (ids.length === 0) return;
    this.#records = new OffloadRecords(store, this.#log.name);
    await this.#records.load(ids);
  }

  get isEnabled(): boolean {
    return hasTier(this.#context);
  }

  get status(): OffloadStatus {
    const { chain } = this.#log;
    const sums = { bookieBytes: chain.totalBytes, offloadedBytes: 0, lastLedgerId: 0, lastSuccessMs: 0 };
    let firstUnoffloaded: LedgerId | undefined;
    for (const { ledgerId, bytes } of this.#records === undefined ? [] : chain.ledgers()) {
      const record = this.#recordOf(ledgerId);
      if (record === undefined) {
        firstUnoffloaded ??= ledgerId;
        continue;
      }
      if (record.state === 'moved') sums.bookieBytes -= bytes;
      sums.offloadedBytes += bytes;
      sums.lastLedgerId = ledgerId;
      sums.lastSuccessMs = record.atMs;
    }
    const due = this.#due();
    const idle = this.#hasRun ? 'SUCCESS' : 'NOT_RUN';
    return {
      status: this.#failure !== undefined ? 'ERROR' : due.length > 0 ? 'RUNNING' : idle,
      lastError: this.#failure?.text ?? (this.#isWorking ? this.#context.tier?.retrying : undefined) ?? '',
      firstUnoffloadedLedgerId: firstUnoffloaded ?? chain.first.ledgerId,
      pendingBytes: Math.max(0, due.reduce((sum, { bytes }) => sum + bytes, 0) - (this.#mover?.uploadedBytes ?? 0)),
      lastFailureMs: this.#lastFailureMs,
      ...sums,
    };
  }

  statsOf(ledgerId: LedgerId): { offloaded: OffloadedLedger } | undefined {
    const record = this.#recordOf(ledgerId);
    return record && { offloaded: { key: record.object.key, isOnBookies: record.state !== 'moved' } };
  }

  follow(owner: OffloadOwner): void {
    this.#owner = owner;
  }

  async request({ before, keepBytes }: OffloadRequest): Promise<void> {
    if (!this.isEnabled) {
      this.#failure = { text: noDriver, count: 0 };
      return;
    }
    const { chain, name } = this.#log;
    if (this.#failure === undefined && this.#due().some(({ ledgerId }) => ledgerId < this.#requestedBefore))
      throw managedLedgerErrors.OFFLOAD_RUNNING(name);
    if (keepBytes !== undefined && chain.last.bytes > keepBytes && chain.last.ledgerId < before) await this.#log.roll();
    this.#requestedBefore = Math.min(before, this.#firstKept(keepBytes ?? 0));
    this.#hasRun = true;
    this.#failure = undefined;
    this.#start();
  }

  /** Prefers the bookies while they have the ledger. */
  async read(first: Position, limits: ReadLimits, fromBookies: () => Promise<StoredEntry[]>): Promise<StoredEntry[]> {
    let record = this.#recordOf(first.ledgerId);
    if (record?.state !== 'moved') {
      try {
        return await fromBookies();
      } catch (error) {
        record = this.#recordOf(first.ledgerId);
        if (record === undefined) throw error;
      }
    }
    if (!hasTier(this.#context)) throw managedLedgerErrors.NO_OFFLOAD_DRIVER(first.ledgerId);
    return this.#context.tier.reads.read(record.object, { ...first, ledgerId: ledgerOf(record.id) }, limits);
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#notBeforeMs) this.#start();
  }

  trimmed(): void {
    const { chain } = this.#log;
    this.#mover?.cancelBefore(chain.storageId(chain.first.ledgerId));
    this.#start();
  }

  /** Does not wait for the bucket. */
  close(): void {
    this.#isClosed = true;
    this.#mover?.cancelBefore(Number.POSITIVE_INFINITY);
  }

  #recordOf(ledgerId: LedgerId): CompleteRecord | undefined {
    return this.#records?.completeOf(this.#log.chain.storageId(ledgerId));
  }

  /** Undefined while nothing may move. */
  get #activeOwner(): OffloadOwner | undefined {
    return this.#isClosed ? undefined : this.#owner;
  }

  /** The oldest of the newest ledgers that fit in `bytesMax`. The current ledger always stays. */
  #firstKept(bytesMax: number): LedgerId {
    const { chain } = this.#log;
    let left = chain.totalBytes;
    for (const { ledgerId, bytes } of chain.ledgers()) {
      if (left <= bytesMax) return ledgerId;
      left -= bytes;
    }
    return chain.last.ledgerId;
  }

  /** The ledgers to upload, oldest first. */
  #due(): ChainLedger[] {
    const rules = this.#activeOwner?.rules;
    if (rules === undefined || this.#log.chain.length === 1) return [];
    const before = Math.max(this.#requestedBefore, this.#firstKept(rules.thresholdBytes));
    const closedByMs = this.#context.clock.wallMs() - rules.thresholdMs;
    const closed = this.#log.chain.ledgers().slice(0, -1);
    return closed.filter(
      ({ ledgerId, entries, closedAtMs }) => entries > 0 && !this.#recordOf(ledgerId) && (ledgerId < before || closedAtMs <= closedByMs),
    );
  }

  #start(): void {
    const context = this.#context;
    if (!hasTier(context) || this.#isWorking || this.#isClosed) return;
    this.#notBeforeMs = context.clock.monoMs() + this.#log.chain.length * checkDelayPerLedgerMs;
    if (this.#records === undefined && this.#due().length === 0) return;
    this.#records ??= new OffloadRecords(context.store, this.#log.name);
    this.#mover ??= new LedgerMover(context, this.#log, this.#records);
    context.background(this.#work(context, this.#mover));
  }

  async #work(context: TierContext, mover: LedgerMover): Promise<void> {
    this.#isWorking = true;
    try {
      // A step that closing has cancelled is cleaned up too.
      for (let isBusy = true; isBusy && !context.tier.stop.aborted; this.#failure = undefined) {
        await mover.cleanUp();
        isBusy = (await this.#releaseNext(mover)) || (await this.#copyNext(mover));
      }
    } catch (error) {
      if (managedLedgerErrors.FENCED.is(error)) this.#log.fenced(error);
      if (!this.#isClosed) this.#failed(context, error as Error);
      // The log's next owner, or the leader, repeats this.
      else if (!context.tier.stop.aborted) await mover.cleanUp().catch(() => undefined);
    } finally {
      this.#isWorking = false;
    }
  }

  async #copyNext(mover: LedgerMover): Promise<boolean> {
    const [ledger] = this.#due();
    if (ledger === undefined) return false;
    this.#hasRun = true;
    await mover.copy(ledger);
    return true;
  }

  async #releaseNext(mover: LedgerMover): Promise<boolean> {
    const owner = this.#activeOwner;
    if (owner === undefined) return false;
    const copiedByMs = this.#context.clock.wallMs() - owner.rules.deletionLagMs;
    for (const { ledgerId, entries } of this.#log.chain.ledgers()) {
      const record = this.#recordOf(ledgerId);
      if (record === undefined || record.state === 'moved' || (record.state === 'copied' && record.atMs > copiedByMs)) continue;
      if (!(await owner.checkpoint({ ledgerId, entryId: (entries - 1) as EntryId })) || this.#isClosed) return false;
      await mover.release(record, entries);
      return true;
    }
    return false;
  }

  #failed({ clock, logger, tier }: TierContext, error: Error): void {
    const count = this.#failure?.count ?? 0;
    if (count === 0) logger.warn({ log: this.#log.name, error }, 'offloading failed: retrying until it succeeds');
    this.#failure = { text: error.message, count: count + 1 };
    this.#lastFailureMs = clock.wallMs();
    this.#notBeforeMs = clock.monoMs() + backoffMs(count, 1000, retryDelayMaxMs);
    tier.totals.failures++;
  }
}
