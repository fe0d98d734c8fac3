import {
  type AppendBatch,
  type AwaitLacReply,
  type AwaitLacRequest,
  awaitLacTimeoutMsMax,
  type BookieCode,
  type BookieId,
  type BookieInfoReply,
  type BookieService,
  type CodeReply,
  type EntryId,
  type FenceRequest,
  type ForceRequest,
  isNegative,
  type LacReply,
  type LedgerId,
  type ListEntriesReply,
  type ReadReply,
  type ReadRequest,
  type WriteLacRequest,
} from '@daybook/proto';
import { type Clock, DaybookError, type Logger } from '@daybook/runtime';
import { recentMonoMs } from '@daybook/runtime/internal';
import { type AppendPath, answerSoon } from './append-path.ts';
import type { BookieMetrics } from './bookie-metrics.ts';
import type { Fences } from './fences.ts';
import { type Lacs, lacOfReply } from './lacs.ts';
import type { Limbo } from './limbo/limbo.ts';
import type { ReadOnlyMode } from './read-only-mode.ts';
import type { ReadOptions } from './storage/entry-reader.ts';
import { readId } from './storage/files/batch-bytes.ts';
import type { DiskMonitor } from './storage/files/disk-monitor.ts';
import type { LedgerStorage } from './storage/ledger-storage.ts';

/** starting -> running -> closing -> closed; failed from any but closed. Only `running` answers. */
export type BookieState = 'starting' | 'running' | 'closing' | 'closed' | 'failed';

export interface StoredBookieParts {
  bookieId: BookieId;
  storage: LedgerStorage;
  appends: AppendPath;
  fences: Fences;
  lacs: Lacs;
  clock: Clock;
  disks: DiskMonitor;
  readOnly: ReadOnlyMode;
  limbo: Pick<Limbo, 'has'>;
  readReplyBytesMax: number;
  state(): BookieState;
  metrics: BookieMetrics | undefined;
  logger: Logger;
}

/**
 * Recovery does not count a fence that is answered with an error. An older entry serves as well as a damaged newest one, because
 * its last-add-confirmed only tells recovery where to start reading.
 */
const fenceLookbackIds = 16;

/** The bookie's service over its own journal and storage. */
export class StoredBookie implements BookieService {
  readonly bookieId: BookieId;
  readonly copiesBatches = true;
  readonly #parts: StoredBookieParts;
  #writtenBytes = 0;

  constructor(parts: StoredBookieParts) {
    this.bookieId = parts.bookieId;
    this.#parts = parts;
  }

  append(batch: AppendBatch, done: (code: BookieCode) => void): void {
    const { appends, metrics, clock } = this.#parts;
    const refusal = this.#refusal();
    if (refusal !== undefined) {
      answerSoon(refusal, done);
      return;
    }
    if (!batch.isRecovery) this.#writtenBytes += batch.bytes.length;
    if (metrics === undefined) {
      appends.append(batch, done);
      return;
    }
    const startMs = recentMonoMs(clock);
    const bytes = batch.bytes.length;
    appends.append(batch, (code) => {
      metrics.noteAppend({ code, durationMs: recentMonoMs(clock) - startMs, entries: batch.count, bytes });
      done(code);
    });
  }

  async read(request: ReadRequest, allocate?: (bytes: number) => Buffer): Promise<ReadReply> {
    const { ledgerId, entryIds, fenceWithKey } = request;
    const refusal = this.#refusal();
    if (refusal !== undefined) return { code: refusal, entries: [] };
    if (!ascends(entryIds)) return { code: 'BAD_REQUEST', entries: [] };
    if (fenceWithKey !== undefined) {
      const code = await this.#parts.fences.fence(ledgerId, fenceWithKey);
      if (code !== 'OK') return { code, entries: [] };
    }
    return this.#readEntries(ledgerId, entryIds, request.bytesMax, { allocate, skipsChecksum: request.verifiesDigests });
  }

  async fence({ ledgerId, masterKey }: FenceRequest): Promise<LacReply> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return { code: refusal };
    const code = await this.#parts.fences.fence(ledgerId, masterKey);
    if (code !== 'OK') return { code };
    const reply = await this.#lacReply(ledgerId, fenceLookbackIds);
    return (await this.#isEnd(ledgerId, reply)) ? { isEnd: true, ...reply } : reply;
  }

  /** See {@link LacReply.isEnd}. The read of the next entry gives no negative in limbo, or while an entry log is damaged. */
  async #isEnd(ledgerId: LedgerId, { code, lastEntry }: LacReply): Promise<boolean> {
    if (lastEntry === undefined) return isNegative(code);
    const { storage, appends } = this.#parts;
    const last = readId(lastEntry, 8);
    if (last !== storage.lastEntryIdSeen(ledgerId) || appends.undurable.without(ledgerId, [{ first: last, last }]).length === 0) return false;
    return isNegative((await this.#readEntries(ledgerId, [(last + 1) as EntryId], 0)).code);
  }

  readLac(ledgerId: LedgerId): Promise<LacReply> {
    return this.#lacReply(ledgerId, 0);
  }

  async #lacReply(ledgerId: LedgerId, lookbackIds: number): Promise<LacReply> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return { code: refusal };
    const explicitLac = this.#parts.lacs.explicitLac(ledgerId);
    const reply = await this.#newestEntry(ledgerId, lookbackIds);
    return explicitLac === undefined ? reply : { ...reply, explicitLac };
  }

  /** If the newest entry is unreadable, the reply carries the newest readable entry among the preceding `lookbackIds` ids. */
  async #newestEntry(ledgerId: LedgerId, lookbackIds: number): Promise<LacReply> {
    const { storage } = this.#parts;
    if (!storage.states.has(ledgerId)) return { code: this.#absent('NO_LEDGER', ledgerId) };
    let last: number;
    try {
      last = await storage.lastEntryId(ledgerId);
    } catch (error) {
      return { code: this.#ioError(error, ledgerId) };
    }
    if (last < 0) return { code: this.#absent('NO_ENTRY', ledgerId) };
    for (let entryId = last; entryId >= Math.max(0, last - lookbackIds); entryId--) {
      const [lastEntry] = (await this.#readEntries(ledgerId, [entryId as EntryId], 0)).entries;
      if (lastEntry !== undefined) return { code: 'OK', lastEntry };
    }
    // An entry that was just known to be here is not "absent" (rule "cannot read is not absent").
    return { code: 'IO_ERROR' };
  }

  async awaitLac(request: AwaitLacRequest, stop?: AbortSignal): Promise<AwaitLacReply> {
    const { ledgerId, after, withEntry } = request;
    const wait = this.#parts.lacs.newWait(ledgerId, after);
    if (wait === undefined) return { code: 'TOO_MANY_REQUESTS' };
    try {
      let reply = await this.readLac(ledgerId);
      if ((reply.code === 'OK' || isNegative(reply.code)) && lacOfReply(reply) <= after) {
        await wait.wait(this.#parts.clock, Math.min(request.timeoutMs, awaitLacTimeoutMsMax), stop);
        if (stop?.aborted) return { code: 'UNAVAILABLE' };
        reply = await this.readLac(ledgerId);
      }
      if (!withEntry || reply.code !== 'OK' || lacOfReply(reply) <= after) return reply;
      const [entry] = (await this.#readEntries(ledgerId, [(after + 1) as EntryId], 0)).entries;
      return entry === undefined ? reply : { ...reply, entry };
    } finally {
      wait.cancel();
    }
  }

  async writeLac(request: WriteLacRequest): Promise<CodeReply> {
    const refusal = this.#refusal() ?? (this.#parts.readOnly.isReadOnly ? 'READ_ONLY' : undefined);
    return { code: refusal ?? (await this.#parts.appends.writeLac(request)) };
  }

  async force(request: ForceRequest): Promise<CodeReply> {
    return { code: this.#refusal() ?? (await this.#parts.appends.force(request)) };
  }

  async listEntries(ledgerId: LedgerId): Promise<ListEntriesReply> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return { code: refusal, runs: [] };
    const { storage, appends } = this.#parts;
    if (!storage.states.has(ledgerId)) return { code: this.#absent('NO_LEDGER', ledgerId), runs: [] };
    try {
      // Who asks counts copies that last: not what a crash could still take back.
      const runs = appends.undurable.without(ledgerId, await storage.listEntries(ledgerId));
      return {
        code: this.#parts.limbo.has(ledgerId) ? 'UNKNOWN_LEDGER_STATE' : 'OK',
        runs: runs.map(({ first, last }) => ({ first: first as EntryId, last: last as EntryId })),
      };
    } catch (error) {
      return { code: this.#ioError(error, ledgerId), runs: [] };
    }
  }

  async info(): Promise<BookieInfoReply> {
    const refusal = this.#refusal();
    if (refusal !== undefined) return { code: refusal, totalBytes: 0, freeBytes: 0 };
    await this.#parts.disks.check();
    const reply: BookieInfoReply = { code: 'OK', totalBytes: 0, freeBytes: 0, writtenBytes: this.#writtenBytes };
    for (const { isLedgers, level, totalBytes, freeBytes } of this.#parts.disks.directories) {
      if (!isLedgers || level === 'failed') continue;
      reply.totalBytes += totalBytes;
      reply.freeBytes += freeBytes;
    }
    return { ...reply, overheadBytes: Math.max(0, reply.totalBytes - reply.freeBytes - this.#parts.storage.entryLogs.bytes) };
  }

  async #readEntries(ledgerId: LedgerId, entryIds: readonly EntryId[], bytesMax: number, options?: ReadOptions): Promise<ReadReply> {
    const { storage, metrics, clock, readReplyBytesMax } = this.#parts;
    const startMs = metrics === undefined ? 0 : clock.monoMs();
    if (!storage.states.has(ledgerId)) return { code: this.#absent('NO_LEDGER', ledgerId), entries: [] };
    const result = await storage.read(ledgerId, entryIds, Math.min(bytesMax, readReplyBytesMax), options);
    const reply: ReadReply =
      result.is === 'entries'
        ? { code: 'OK', entries: result.entries }
        : { code: result.is === 'none' ? this.#absent('NO_ENTRY', ledgerId) : this.#ioError(result.error, ledgerId), entries: [] };
    metrics?.noteRead({ code: reply.code, durationMs: clock.monoMs() - startMs, entries: reply.entries });
    return reply;
  }

  /** A bookie that may have lost it proves nothing (rule "doubt is not absence"). */
  #absent(code: 'NO_LEDGER' | 'NO_ENTRY', ledgerId: LedgerId): BookieCode {
    return this.#parts.limbo.has(ledgerId) ? 'UNKNOWN_LEDGER_STATE' : code;
  }

  #ioError(error: unknown, ledgerId: LedgerId): BookieCode {
    if (!(error instanceof DaybookError)) throw error;
    this.#parts.logger.error({ ledgerId, error }, 'entries cannot be read');
    return 'IO_ERROR';
  }

  /** Why nothing is answered now. A bookie that failed may still hold entries, so this is never a negative. */
  #refusal(): BookieCode | undefined {
    const state = this.#parts.state();
    if (state === 'running') return undefined;
    return state === 'failed' ? 'IO_ERROR' : 'UNAVAILABLE';
  }
}

function ascends(entryIds: readonly EntryId[]): boolean {
  for (let i = 0; i < entryIds.length; i++) {
    const id = entryIds[i] as number;
    if (!Number.isSafeInteger(id) || id < 0 || (i > 0 && id <= (entryIds[i - 1] as number))) return false;
  }
  return entryIds.length > 0;
}
