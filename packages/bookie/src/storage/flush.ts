import { alignedBufferBytes, alignedMemory, directBlockBytes } from '@daybook/runtime/internal';
import { gentleStepBytes, type LogWrite, type OpenLog } from './entry-logs/entry-log.ts';
import type { EntryLogs } from './entry-logs/entry-logs.ts';
import { type EntryRange, encodeLogRecord, logHeaderBytes, logRecordHeaderBytes } from './log-index/entry-log-format.ts';
import { RunBuilder } from './log-index/run-builder.ts';
import type { BatchSource, WriteCacheHalf } from './write-cache.ts';

/**
 * A journal commit on the same disk waits for one write of a flush, so writes are as small as the flush can afford.
 * `gentle`: there is plenty of time. `shared`: the write cache fills quickly. `urgent`: appends wait for this flush, or soon will.
 */
export type FlushPace = 'gentle' | 'shared' | 'urgent';

export interface FlushPacing {
  /** Asked before each write. */
  pace(): FlushPace;
  /** Awaited between the writes of a gentle flush. */
  pause?: (() => Promise<void>) | undefined;
}

export interface FlushLimits extends FlushPacing {
  /** A log is sealed before it gets larger than this. */
  logBytesMax: number;
  /** ... or before its index in memory does. */
  openIndexBytesMax: number;
  /** Enables direct I/O for a large, unthrottled flush. The flush adds the logs that it writes that way to `logIds`. */
  direct?: { stepBytes: number; logIds: Set<number> } | undefined;
}

const bufferBytesMax = 1 << 20;
/** A smaller flush goes through the page cache. */
const directStepsMin: Record<FlushPace, number> = { gentle: 1 / 8, shared: 1 / 8, urgent: 1 / 32 };
/** Each write waits for a turn of the event loop, so an urgent flush makes few. */
const stepsPerUrgentWrite = 2;
const sharedWritesPerStep = 4;

/**
 * Writes a half of the write cache to the entry log, sorted by (ledger, entry), and makes it durable and findable: two syncs, however many ledgers
 * there are (more when it is much, and those of sealing when a log fills up). Rejects with `DISK_FULL` when it may be tried again; what was committed before stays, and is
 * then written once more. `isWanted` says whether a ledger still exists.
 */
export async function flushHalf(half: WriteCacheHalf, logs: EntryLogs, limits: FlushLimits, isWanted: (ledgerId: number) => boolean): Promise<void> {
  const bytes = half.bytes + half.entriesCount * logRecordHeaderBytes;
  const { direct } = limits;
  const isDirect = direct !== undefined && bytes >= direct.stepBytes * directStepsMin[limits.pace()];
  const bufferBytes = isDirect ? stepsPerUrgentWrite * direct.stepBytes : Math.min(bufferBytesMax, bytes);
  const aligned = bufferBytes === alignedBufferBytes ? alignedMemory.take() : undefined;
  const writer = new LogWriter(logs, isDirect ? limits : { ...limits, direct: undefined }, aligned ?? Buffer.allocUnsafeSlow(bufferBytes));
  const entries = new EntryColumns();
  try {
    for (const ledgerId of half.ledgerIds()) {
      if (!isWanted(ledgerId)) continue;
      for (const _ of half.visitInSteps(ledgerId, entries.push)) {
        for (let i = 0; i < entries.count; i++) {
          if (writer.add(ledgerId, entries.ids[i] as number, entries.at(i))) continue;
          await writer.makeRoom((entries.ends[i] as number) - (entries.starts[i] as number) + logRecordHeaderBytes);
          writer.add(ledgerId, entries.ids[i] as number, entries.at(i));
        }
        entries.count = 0;
      }
    }
    await writer.commit();
  } catch (error) {
    await logs.rollBack();
    throw error;
  } finally {
    if (aligned !== undefined) alignedMemory.give(aligned);
  }
}

/** Some entries of one ledger, as columns that are used again for the next. */
class EntryColumns {
  count = 0;
  readonly ids: number[] = [];
  readonly sources: BatchSource[] = [];
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  readonly push = (id: number, source: BatchSource, start: number, end: number): void => {
    this.ids[this.count] = id;
    this.sources[this.count] = source;
    this.starts[this.count] = start;
    this.ends[this.count++] = end;
  };

  /** Valid until the next `await`. */
  at(index: number): EntryRange {
    const { bytes, hasCrc32cDigests } = this.sources[index] as BatchSource;
    return { source: bytes, start: this.starts[index] as number, end: this.ends[index] as number, hasCrc32cDigest: hasCrc32cDigests };
  }
}

/** Fills one buffer after another with records, and notes where they go. */
class LogWriter {
  readonly #logs: EntryLogs;
  readonly #limits: FlushLimits;
  #log: OpenLog | undefined;
  #buffer: Buffer;
  #pace: FlushPace = 'urgent';
  /** The records to write lie between these offsets of the buffer. */
  #start = 0;
  #used = 0;
  /** The buffer is written once `#used` reaches this. */
  #writeAt = 0;
  #runs = new RunBuilder();

  constructor(logs: EntryLogs, limits: FlushLimits, buffer: Buffer) {
    this.#logs = logs;
    this.#limits = limits;
    this.#buffer = buffer;
  }

  /** False when there is no room: {@link makeRoom} first. */
  add(ledgerId: number, entryId: number, entry: EntryRange): boolean {
    const bytes = entry.end - entry.start + logRecordHeaderBytes;
    const log = this.#log;
    if (log === undefined || this.#used + bytes > this.#buffer.length || this.#isFull(log, bytes)) return false;
    if (this.#used >= this.#writeAt) return false;
    const position = this.#end;
    this.#used = encodeLogRecord(this.#buffer, this.#used, entry);
    this.#runs.add(ledgerId, entryId, position, position + bytes);
    return true;
  }

  /** Writes out the buffer, and goes on with another log when this one is full. */
  async makeRoom(bytes: number): Promise<void> {
    const records = this.#takeRecords();
    if (records !== undefined) await this.#log?.write(records);
    if (records?.mode === 'gentle') await this.#limits.pause?.();
    this.#pace = this.#limits.pace();
    this.#log ??= await this.#logs.open();
    if (this.#isFull(this.#log, bytes)) {
      await this.commit();
      await this.#logs.seal();
      this.#log = await this.#logs.open();
    }
    // A direct write needs no copy if the blocks of the buffer line up with those of the file.
    if (this.#mode === 'direct') this.#start = this.#used = this.#log.writtenTo % directBlockBytes;
    if (this.#used + bytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(this.#used + bytes);
    this.#writeAt = this.#used + this.#writeBytes;
  }

  async commit(): Promise<void> {
    const runs = this.#runs.finish();
    if (this.#log !== undefined && runs.length > 0) await this.#log.commit(runs, undefined, this.#takeRecords());
    this.#runs = new RunBuilder();
  }

  #isFull(log: OpenLog, bytes: number): boolean {
    const end = this.#end;
    if (end === logHeaderBytes) return false;
    return end + bytes > this.#limits.logBytesMax || log.index.bytes + this.#runs.bytes > this.#limits.openIndexBytesMax;
  }

  /** The position of the next record in the log. */
  get #end(): number {
    return (this.#log?.writtenTo ?? 0) + this.#used - this.#start;
  }

  get #mode(): LogWrite['mode'] {
    if (this.#pace === 'gentle') return 'gentle';
    return this.#limits.direct === undefined ? 'cached' : 'direct';
  }

  get #writeBytes(): number {
    const { direct } = this.#limits;
    if (this.#pace === 'gentle') return gentleStepBytes;
    return direct !== undefined && this.#pace === 'shared' ? Math.ceil(direct.stepBytes / sharedWritesPerStep) : this.#buffer.length;
  }

  /** Empties the buffer. Its records must be written before more are added. */
  #takeRecords(): LogWrite | undefined {
    const records = { buffer: this.#buffer, start: this.#start, end: this.#used, mode: this.#mode };
    this.#start = this.#used = 0;
    if (records.start === records.end) return undefined;
    if (records.mode === 'direct') this.#limits.direct?.logIds.add((this.#log as OpenLog).logId);
    return records;
  }
}
