import type { LedgerWriter } from '@daybook/ledger';
import { type EntryId, entryPayloadBytesMax, type LedgerId, newLedgerInfo, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { withEnd } from '../chain/ledger-list.ts';
import { checkNotSwept, createLedger, type OwnedLog } from '../chain/next-ledger.ts';
import { blankStamp, LedgerStamp, stampOfTime, unstamped } from '../entry-stamp.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { LogRestorer, RestoredEntry, StoredEntry } from '../managed-ledger-api.ts';
import type { LogContext } from '../settings.ts';

interface OpenLedger {
  readonly restoredId: LedgerId;
  readonly writer: LedgerWriter;
  readonly stamp: LedgerStamp;
  failure?: Error;
  onProgress?: () => void;
}

/**
 * Puts the ledgers of a backup in front of a log's empty last ledger. Each is copied whole into one new ledger, which is
 * listed with the original's id as `restoredId`. The chain gets it once it is closed; the next open drops an unfinished one.
 */
export class RestoredLedgers implements LogRestorer {
  readonly #context: LogContext;
  readonly #log: OwnedLog;
  readonly #stop: AbortSignal;
  #open: OpenLedger | undefined;

  constructor(context: LogContext, log: OwnedLog, stop: AbortSignal) {
    this.#context = context;
    this.#log = log;
    this.#stop = stop;
    stop.addEventListener('abort', () => this.#open && this.#closeQuietly(this.#open.writer), { once: true });
  }

  get last(): Position | undefined {
    const { chain } = this.#log;
    if (this.#open !== undefined) return { ledgerId: this.#open.restoredId, entryId: this.#open.writer.lastAddPushed };
    return chain.entriesCount > 0 ? chain.lastConfirmed : undefined;
  }

  async begin(lastTrimmed: Position | undefined): Promise<void> {
    await this.#log.list.update((info) => ({ ...info, lastTrimmed, firstTrimmedLedgerId: undefined, terminatedPosition: undefined }), this.#stop);
  }

  async write(ledgerId: LedgerId, entries: Iterable<RestoredEntry>): Promise<void> {
    if (this.#open?.restoredId !== ledgerId) await this.finish();
    const open = this.#open ?? (await this.#begin(ledgerId));
    const { writer, stamp } = open;
    for (const { payload, facts } of entries) {
      if (writer.isFull) await this.#until(open, () => !writer.isFull);
      const prefix = facts.storedAtMs === undefined ? blankStamp : stampOfTime(facts.storedAtMs);
      const entry = payload.length + prefix.length <= entryPayloadBytesMax ? Buffer.concat([prefix, payload]) : payload;
      stamp.add(entry, facts, this.#context.clock.wallMs());
      writer.push(entry);
    }
    await this.#until(open, () => writer.lastAddConfirmed === writer.lastAddPushed);
  }

  async read(after: Position, { entriesMax, bytesMax }: { entriesMax: number; bytesMax: number }): Promise<StoredEntry[]> {
    if (this.#open === undefined || after.ledgerId > this.#open.restoredId) return [];
    const { restoredId: ledgerId, writer } = this.#open;
    const first = (after.ledgerId === ledgerId ? after.entryId + 1 : 0) as EntryId;
    const last = Math.min(writer.lastAddConfirmed, first + entriesMax - 1) as EntryId;
    if (first > last) return [];
    const entries = await this.#context.readers.use(writer.ledgerId, (reader) => reader.readUnconfirmed(first, last, bytesMax));
    return entries.map(({ entryId, payload }) => unstamped({ position: { ledgerId, entryId }, payload }));
  }

  async finish(): Promise<void> {
    if (this.#open === undefined) return;
    const { restoredId, writer, stamp } = this.#open;
    const { chain, list } = this.#log;
    const { lastEntryId, length: bytes } = await writer.close();
    if (lastEntryId !== writer.lastAddPushed) throw managedLedgerErrors.LOST_ENTRIES(list.name, writer.ledgerId, lastEntryId, writer.lastAddPushed);
    const end = { entries: (lastEntryId as EntryId) + 1, bytes, closedAtMs: this.#context.clock.wallMs(), lastStamp: { ...stamp } };
    await list.update((info) => withEnd(info, { ...end, ledgerId: writer.ledgerId }, undefined), this.#stop);
    const empty = { ...chain.last };
    chain.removeEmptyLast();
    chain.addLedger({ ...end, ledgerId: restoredId, storedIn: writer.ledgerId });
    chain.addLedger(empty);
    this.#open = undefined;
  }

  async #begin(restoredId: LedgerId): Promise<OpenLedger> {
    const { chain, list, name, options } = this.#log;
    invariant(chain.last.entries === 0 && restoredId < chain.last.ledgerId, 'restored ledgers precede an empty last ledger');
    const writer = await createLedger(this.#context, options, { name, restoredId });
    try {
      const listed = { ...newLedgerInfo(writer.ledgerId), restoredId };
      await list.update((info) => ({ ...info, ledgers: [...info.ledgers.slice(0, -1), listed, ...info.ledgers.slice(-1)] }), this.#stop);
      await checkNotSwept(this.#context, { log: name, ledgerId: writer.ledgerId }, this.#stop);
      if (this.#stop.aborted) throw managedLedgerErrors.CLOSED(name);
    } catch (error) {
      this.#closeQuietly(writer);
      throw error;
    }
    const open: OpenLedger = { restoredId, writer, stamp: new LedgerStamp() };
    writer.listen({
      confirmed: () => open.onProgress?.(),
      failed: (error) => {
        open.failure = error;
        open.onProgress?.();
      },
    });
    this.#open = open;
    return open;
  }

  async #until(open: OpenLedger, isDone: () => boolean): Promise<void> {
    const { clock, settings } = this.#context;
    const late = (): Error => managedLedgerErrors.APPEND_TIMED_OUT(this.#log.name, settings.appendWaitMaxMs, 'the bookies did not respond');
    while (open.failure === undefined && !isDone()) {
      const progress = new Promise<void>((resolve) => {
        open.onProgress = resolve;
        if (open.writer.isFull) open.writer.onDrain(resolve);
      });
      await within(clock, settings.appendWaitMaxMs, progress, late);
    }
    if (open.failure !== undefined) throw open.failure;
  }

  #closeQuietly(writer: LedgerWriter): void {
    this.#context.background(writer.close().catch(() => undefined));
  }
}
