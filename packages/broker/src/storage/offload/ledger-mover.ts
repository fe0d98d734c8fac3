import type { EntryId, LedgerId } from '@daybook/proto';
import { uuid } from '@daybook/runtime';
import type { ChainLedger } from '../chain/ledger-chain.ts';
import { deleteLedgers, type OwnedLog } from '../chain/next-ledger.ts';
import { managedLedgerErrors } from '../errors.ts';
import type { StoredEntry } from '../managed-ledger-api.ts';
import { abandonedKeptMs, discard, proveTarget, type TierContext } from './discard.ts';
import { type LedgerDescription, readInstanceId } from './ledger-description.ts';
import { EntryObject, writeEntryObject } from './objects/entry-object.ts';
import { objectErrors } from './objects/object-store.ts';
import { type CompleteRecord, ledgerOf, type OffloadRecords, objectKeyOf } from './offload-records.ts';

const readEntriesMax = 2000;
const readBytesMax = 1024 * 1024;
/** An older verification is repeated before the bookie copy is deleted. */
const verifiedForMs = 60_000;
/** Of the time that the rate limit gives a ledger, the part spent reading it back. */
const verifyShare = 0.25;

export type MovedLog = Pick<OwnedLog, 'name' | 'chain' | 'list' | 'options'>;

/** The steps that move one log's ledgers to the object store. Any step may be the last one of this process. One runs at a time. Ledgers are named by their storage ids. */
export class LedgerMover {
  /** Of the upload in progress. */
  uploadedBytes = 0;
  readonly #context: TierContext;
  readonly #log: MovedLog;
  readonly #records: OffloadRecords;
  /** Abandoned attempts that wait for their second purge. */
  readonly #purged = new Set<string>();
  /** The latest upload. A record's own time cannot vouch for it, because it may come from another broker's clock. */
  #verified: { readonly id: string; readonly monoMs: number } | undefined;
  #current: { readonly ledgerId: LedgerId; readonly stop: AbortController } | undefined;

  constructor(context: TierContext, log: MovedLog, records: OffloadRecords) {
    this.#context = context;
    this.#log = log;
    this.#records = records;
  }

  /** Cancels the step in progress if its ledger precedes this one. The step then resolves. */
  cancelBefore(ledgerId: number): void {
    if (this.#current !== undefined && this.#current.ledgerId < ledgerId) this.#current.stop.abort();
  }

  /** Discards unfinished attempts, which fences their uploaders, and the objects of trimmed ledgers. Precedes every other step. */
  async cleanUp(): Promise<void> {
    const { chain } = this.#log;
    await this.#records.refresh();
    for (const record of this.#records.all()) {
      const { id, object, atMs } = record;
      // Not "absent from the chain": a broker that has lost the log may have loaded records of its successor's ledgers.
      if (object !== undefined && ledgerOf(id) >= chain.storageId(chain.first.ledgerId)) continue;
      if (this.#purged.has(id) && this.#context.clock.wallMs() < atMs + abandonedKeptMs) continue;
      await discard(this.#context, this.#records, record);
      if (this.#records.get(id) === undefined) this.#purged.delete(id);
      else this.#purged.add(id);
    }
  }

  /** Uploads a closed ledger, reads it back and records it. */
  copy(ledger: ChainLedger): Promise<void> {
    const { clock, random, tier, logger } = this.#context;
    const { storedIn: ledgerId = ledger.ledgerId, bytes } = ledger;
    return this.#step(ledgerId, (stop) =>
      tier.withUploadSlot(stop, async () => {
        await proveTarget(this.#context);
        const id = `${ledgerId}-${uuid(random)}`;
        await this.#records.write({ id, state: 'uploading', atMs: clock.wallMs() });
        // The next owner writes the list and then reads the records, so one of us sees the other.
        await this.#checkOwned();
        const object = await this.#upload(objectKeyOf(id), ledger, stop);
        await this.#verify(await EntryObject.open(tier.store, object, stop), stop);
        this.#verified = { id, monoMs: clock.monoMs() };
        // A copy in the wrong target must not be recorded, or it would prove that target.
        await proveTarget(this.#context);
        await this.#records.write({ id, state: 'copied', atMs: clock.wallMs(), object });
        logger.info({ log: this.#log.name, ledgerId, bytes, key: object.key }, 'offloaded a ledger');
      }),
    );
  }

  /** Deletes the bookie copy. A lost or damaged object is abandoned instead, unless the bookie copy may be incomplete too. */
  release(record: CompleteRecord, entriesCount: number): Promise<void> {
    const ledgerId = ledgerOf(record.id);
    const { tier, clock, logger } = this.#context;
    const prove = () => proveTarget(this.#context, { isForRelease: true });
    return this.#step(ledgerId, async (stop) => {
      await prove();
      const error = await this.#damageOf(record, stop);
      if (error !== undefined) {
        if (record.state !== 'copied' || !(await this.#isOnBookies(ledgerId, entriesCount, stop))) throw error;
        tier.totals.failures++;
        logger.warn({ log: this.#log.name, error }, 'an offloaded ledger is missing or corrupt: keeping its bookie copy');
        await prove();
        return this.#records.write({ id: record.id, state: 'abandoned', atMs: clock.wallMs() });
      }
      if (record.state === 'copied') await this.#records.write({ ...record, state: 'releasing' });
      // The target may have changed during the verification or the write.
      await prove();
      await EntryObject.open(tier.store, record.object, stop);
      // A successor might still know this attempt as unfinished, and read only from the bookies.
      await this.#checkOwned();
      await deleteLedgers(this.#context, [ledgerId]);
      this.#context.readers.drop(ledgerId);
      await this.#records.write({ ...record, state: 'moved' });
    });
  }

  async #step(ledgerId: LedgerId, run: (stop: AbortSignal) => Promise<void>): Promise<void> {
    const stop = new AbortController();
    this.#current = { ledgerId, stop };
    try {
      await run(stop.signal);
    } catch (error) {
      if (!stop.signal.aborted) throw error;
    } finally {
      this.#current = undefined;
      this.uploadedBytes = 0;
    }
  }

  async #upload(key: string, ledger: ChainLedger, stop: AbortSignal): Promise<CompleteRecord['object']> {
    const { store, tier } = this.#context;
    const { storedIn, entries, bytes, closedAtMs, lastStamp } = ledger;
    const ledgerId = storedIn ?? ledger.ledgerId;
    const description: LedgerDescription = {
      kind: 'ledger',
      log: this.#log.name,
      ledgerId,
      entries,
      bytes,
      closedAtMs,
      instanceId: (await readInstanceId(store)) ?? '',
      restoredId: storedIn === undefined ? undefined : ledger.ledgerId,
      lastStamp,
      hashRange: this.#log.options.hashRange,
    };
    return writeEntryObject(tier.store, key, { description, batches: this.#uploadBatches({ ...ledger, ledgerId }, stop) }, stop);
  }

  async *#uploadBatches({ ledgerId, entries }: ChainLedger, stop: AbortSignal): AsyncGenerator<StoredEntry[]> {
    for await (const { batch, bytes } of this.#readBookies(ledgerId, entries, stop)) {
      yield batch;
      this.uploadedBytes += bytes;
      this.#context.tier.totals.uploadedBytes += bytes;
    }
  }

  async *#readBookies(ledgerId: LedgerId, entries: number, stop: AbortSignal): AsyncGenerator<{ batch: StoredEntry[]; bytes: number }> {
    const { readers, tier } = this.#context;
    for (let next = 0; next < entries;) {
      if (stop.aborted) throw managedLedgerErrors.CLOSED(this.#log.name);
      const last = (Math.min(entries, next + readEntriesMax) - 1) as EntryId;
      const batch = await readers.read({ ledgerId, entryId: next as EntryId }, last, readBytesMax);
      next += batch.length;
      const bytes = batch.reduce((sum, { payload }) => sum + payload.length, 0);
      yield { batch, bytes };
      await tier.pace(bytes * (1 - verifyShare), stop);
    }
  }

  #verify(object: EntryObject, stop: AbortSignal): Promise<void> {
    return object.verify(stop, (bytes) => {
      if (stop.aborted) throw managedLedgerErrors.CLOSED(this.#log.name);
      return this.#context.tier.pace(bytes * verifyShare, stop);
    });
  }

  async #isOnBookies(ledgerId: LedgerId, entries: number, stop: AbortSignal): Promise<boolean> {
    try {
      await this.#context.tier.withUploadSlot(stop, async () => {
        for await (const _read of this.#readBookies(ledgerId, entries, stop));
      });
      return true;
    } catch (error) {
      if (!stop.aborted)
        this.#context.logger.warn({ log: this.#log.name, ledgerId, error }, 'neither copy of a ledger is fully readable: keeping both');
      return false;
    }
  }

  async #damageOf({ id, object }: CompleteRecord, stop: AbortSignal): Promise<Error | undefined> {
    const { tier, clock } = this.#context;
    try {
      const opened = await EntryObject.open(tier.store, object, stop);
      const isVerified = this.#verified?.id === id && clock.monoMs() - this.#verified.monoMs <= verifiedForMs;
      if (!isVerified) await tier.withUploadSlot(stop, () => this.#verify(opened, stop));
      return undefined;
    } catch (error) {
      if (!objectErrors.NOT_FOUND.is(error) && !objectErrors.CORRUPT.is(error)) throw error;
      return error;
    }
  }

  async #checkOwned(): Promise<void> {
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
  }
}
