import type { LedgerWriter } from '@daybook/ledger';
import { within } from '@daybook/runtime/internal';
import { managedLedgerErrors } from '../errors.ts';
import type { LogContext } from '../settings.ts';
import { ChangeSeries, endChanges, storesChanges } from './cursor-changes.ts';
import type { NamedCursor } from './cursor-state.ts';
import { encodeCursorState } from './cursor-state-format.ts';
import { storesAllBatches } from './inline-state.ts';

/** A ledger takes at least so many times its whole state, or a large one would be written again at each flush. */
const statesPerLedgerMin = 4;

interface Series {
  readonly changes: ChangeSeries;
  /** From this entry on, the lists of records give all of them. */
  readonly recordsFrom: number;
  /** The last entry of the latest state. */
  readonly stateEntryId: number;
}

/** The ledger that a cursor writes to: a whole state, then its changes, and a whole state again when those have outgrown it. */
export class CursorLedger {
  readonly writer: LedgerWriter;
  readonly #context: LogContext;
  readonly #log: string;
  readonly #cursor: NamedCursor;
  readonly #createdMonoMs: number;
  /** Undefined for a small state, and after a failed write, whose changes may be missing. */
  #series: Series | undefined;
  #wholeBytes = 0;

  constructor(context: LogContext, log: string, cursor: NamedCursor, writer: LedgerWriter) {
    this.writer = writer;
    this.#context = context;
    this.#log = log;
    this.#cursor = cursor;
    this.#createdMonoMs = context.clock.monoMs();
  }

  get isFull(): boolean {
    const { cursorEntriesPerLedgerMax, cursorBytesPerLedgerMax, cursorRolloverTimeMs } = this.#context.settings;
    if (this.writer.lastAddPushed + 1 >= cursorEntriesPerLedgerMax) return true;
    if (this.writer.length >= Math.max(cursorBytesPerLedgerMax, statesPerLedgerMin * this.#wholeBytes)) return true;
    return this.#context.clock.monoMs() - this.#createdMonoMs >= cursorRolloverTimeMs;
  }

  get endsWithChanges(): boolean {
    return this.#series !== undefined && this.#series.stateEntryId < this.writer.lastAddPushed;
  }

  /** The next write is of a whole state. */
  startOver(): void {
    this.#series = undefined;
  }

  /** Resolves when the state as of this call is durable. */
  async append(): Promise<void> {
    const { clock, settings } = this.#context;
    const { entries, series } = (this.#series?.changes.isOpen ? this.#continued(this.#series) : undefined) ?? this.#whole();
    this.#series = undefined;
    const stored = Promise.all(entries.map((entry) => this.writer.append(entry)));
    await within(clock, settings.cursorWriteWaitMaxMs, stored, () => managedLedgerErrors.CURSOR_TIMED_OUT(this.#log, this.#cursor.name));
    this.#series = series;
  }

  /** Undefined if the changes do not fit into one entry. During an upgrade, only the records are written as changes. */
  #continued(series: Series): { entries: Buffer[]; series: Series } | undefined {
    if (storesChanges(this.#context)) {
      const entry = series.changes.next(series.stateEntryId);
      return entry.length <= this.#context.settings.cursorEntryBytesMax ? { entries: [entry], series } : undefined;
    }
    const entries = this.#encode(this.#cursor.records.takeChanged(), series.recordsFrom);
    series.changes.advance(bytesOf(entries));
    return { entries, series: { ...series, stateEntryId: this.writer.lastAddPushed + entries.length } };
  }

  #whole(): { entries: Buffer[]; series: Series | undefined } {
    const { settings } = this.#context;
    const recordsFrom = this.writer.lastAddPushed + 1;
    const entries = this.#encode(this.#cursor.records.all.keys(), recordsFrom);
    this.#wholeBytes = bytesOf(entries);
    endChanges(this.#cursor);
    if (this.#wholeBytes <= settings.cursorSmallBytesMax) return { entries, series: undefined };
    const changes = new ChangeSeries(this.#cursor, this.#wholeBytes, settings);
    return { entries, series: { changes, recordsFrom, stateEntryId: this.writer.lastAddPushed + entries.length } };
  }

  /** All acknowledgements and properties, and these records. */
  #encode(keys: Iterable<string>, from: number): Buffer[] {
    const { acks, properties, records } = this.#cursor;
    const lists = records.listsOf(keys);
    const isFirst = from > this.writer.lastAddPushed;
    return encodeCursorState(acks, properties, this.#context.settings.cursorEntryBytesMax, {
      records: isFirst && lists.length === 0 ? undefined : { lists, from },
      hasAllBatches: storesAllBatches(this.#context, this.#cursor),
    });
  }
}

function bytesOf(entries: readonly Buffer[]): number {
  return entries.reduce((sum, { length }) => sum + length, 0);
}
