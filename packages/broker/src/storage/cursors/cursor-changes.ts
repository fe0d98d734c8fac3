import { type CursorPosition, type EntryId, type EntryRuns, encodeCursorPosition, type LedgerId, type MessageRange } from '@daybook/proto';
import type { LogContext, ManagedLedgersSettings } from '../settings.ts';
import { AckChanges } from './ack-changes.ts';
import type { RecoveredCursor } from './cursor-state.ts';
import { neverCompleted } from './cursor-state-format.ts';
import type { EntryBits } from './entry-bits.ts';

/*
 * Changes are a CursorPosition with the field `changes` (records.proto). It has the mark, the entries that were acknowledged since the
 * previous write, the batches and records that have changed, and all properties if any has changed. Changes never take an
 * acknowledgement back. So a reader that passes over them, as release 0.7.0 does, finds less acknowledged, never more.
 */

/** The changes after a whole state may have so many times its size. The next whole state then adds half to their cost. */
const changesFactor = 2;

type Properties = CursorPosition['properties'];

/** False until an upgrade from a release that cannot read changes is complete. */
export function storesChanges({ features }: Pick<LogContext, 'features'>): boolean {
  return features?.supports('cursorChanges') ?? true;
}

/** Stops noting changes, so that the next write is of a whole state. */
export function endChanges({ acks, records }: RecoveredCursor): void {
  acks.changes = undefined;
  records.takeChanged();
}

/** The writes that follow one whole state in one place. Make it in the turn in which that state is encoded. It ends any earlier series. */
export class ChangeSeries {
  readonly #cursor: RecoveredCursor;
  #noted: AckChanges = new AckChanges();
  #properties: Properties;
  #leftBytes: number;

  constructor(cursor: RecoveredCursor, wholeBytes: number, { cursorChangesBytesMin }: ManagedLedgersSettings) {
    endChanges(cursor);
    cursor.acks.changes = this.#noted;
    this.#cursor = cursor;
    this.#properties = propertiesOf(cursor);
    this.#leftBytes = changesFactor * wholeBytes + cursorChangesBytesMin;
  }

  /** False once the next write has to be of a whole state. */
  get isOpen(): boolean {
    return this.#leftBytes > 0 && this.#cursor.acks.changes === this.#noted;
  }

  /** The series has grown by so many bytes, which hold all changes until now. */
  advance(bytes: number): void {
    endChanges(this.#cursor);
    this.#noted = new AckChanges();
    this.#cursor.acks.changes = this.#noted;
    this.#properties = propertiesOf(this.#cursor);
    this.#leftBytes -= bytes;
  }

  /** The changes since the last write. In a ledger they name the last entry of their state. Without that, they are for the metadata. */
  next(stateEntryId?: number): Buffer {
    const { acks, records } = this.#cursor;
    const properties = propertiesOf(this.#cursor);
    const hasProperties = !areSame(properties, this.#properties);
    const isForLedger = stateEntryId !== undefined;
    const entry = encodeCursorPosition({
      markDelete: acks.mark,
      individuallyDeleted: [],
      bitmaps: [],
      properties: [...(hasProperties ? properties : []), ...(isForLedger ? neverCompleted : [])],
      batchDeletions: this.#noted.batches().flatMap((position) => acks.batches.recordOf(position) ?? []),
      records: records.listOf(records.takeChanged(), { omitsTexts: !isForLedger }),
      changes: { stateEntryId, acknowledged: this.#noted.entriesAfter(acks.mark).map(runsOf), hasProperties: hasProperties || undefined },
    });
    this.advance(entry.length);
    return entry;
  }
}

/** A whole state for the metadata, as the changes of an empty one. It grows with the holes, not with the entries between them. */
export function encodeAsChanges(cursor: RecoveredCursor): Buffer {
  const { acks, records } = cursor;
  return encodeCursorPosition({
    markDelete: acks.mark,
    individuallyDeleted: [],
    bitmaps: [],
    properties: propertiesOf(cursor),
    batchDeletions: [...acks.batches.pages()].flat(),
    records: records.listOf(records.all.keys(), { omitsTexts: true }),
    changes: { acknowledged: acks.ledgers().map(runsOf), hasProperties: true },
  });
}

/** The entries that these changes acknowledge. */
export function rangesIn({ changes }: CursorPosition): MessageRange[] {
  const ranges: MessageRange[] = [];
  for (const { ledgerId, lengths } of changes?.acknowledged ?? []) {
    let last = -1;
    for (let at = 0; at + 1 < lengths.length; at += 2) {
      const before = last + (lengths[at] as number);
      last = before + (lengths[at + 1] as number);
      ranges.push({ lower: { ledgerId, entryId: before as EntryId }, upper: { ledgerId, entryId: last as EntryId } });
    }
  }
  return ranges;
}

export function propertiesOf({ properties }: Pick<RecoveredCursor, 'properties'>): Properties {
  return Array.from(properties, ([name, value]) => ({ name, value }));
}

/** The order counts, because it is part of a snapshot. */
function areSame(one: Properties, other: Properties): boolean {
  return one.length === other.length && one.every(({ name, value }, index) => name === other[index]?.name && value === other[index].value);
}

function runsOf([ledgerId, bits]: [LedgerId, EntryBits]): EntryRuns {
  const lengths: number[] = [];
  let next = 0;
  for (const { first, last } of bits.runs()) {
    lengths.push(first - next, last - first + 1);
    next = last + 1;
  }
  return { ledgerId, lengths };
}
