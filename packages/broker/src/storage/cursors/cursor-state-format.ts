import { type CursorPosition, decodeCursorPosition, type EntryBitmap, encodeCursorPosition, type LedgerId } from '@daybook/proto';
import { managedLedgerErrors } from '../errors.ts';
import type { AckSet } from './ack-set.ts';

/*
 * A whole state in a cursor's ledger is a CursorPosition (records.proto). Up to `rangesMax` ranges are written as such, more as bitmaps. A state
 * that does not fit into one entry takes several with the properties `daybook.part` = 0..n-1 and `daybook.parts` = n; each repeats the mark, and they count
 * together once the last one is there. Reading only the last one gives less acknowledged, never more.
 * The last list of changed records is in the state's first entry. Each other list precedes it, as the first part of a state that is never completed.
 */
const partName = 'daybook.part';
const partsName = 'daybook.parts';
const rangesMax = 1000;

/** Non-zero 32 bits of a bitmap; they stand for the entries from 32 x `wordIndex` on. */
export interface AckWord {
  readonly ledgerId: LedgerId;
  readonly wordIndex: number;
  readonly word: number;
}

export interface CursorStatePart {
  /** Without our own properties. */
  readonly state: CursorPosition;
  readonly words: readonly AckWord[];
  readonly part: number;
  readonly partsCount: number;
}

/** Lists of changed records. With the lists since the entry `from`, they give all records. */
export interface RecordLists {
  readonly lists: readonly string[];
  readonly from: number;
}

/** The entries that hold a state, each at most about `entryBytesMax` long. */
export function encodeCursorState(
  acks: AckSet,
  properties: ReadonlyMap<string, bigint>,
  entryBytesMax: number,
  { records, hasAllBatches = true }: { records?: RecordLists | undefined; hasAllBatches?: boolean } = {},
): Buffer[] {
  const own = Array.from(properties, ([name, value]) => ({ name, value }));
  const base = { markDelete: acks.mark, individuallyDeleted: [], properties: own, batchDeletions: [], bitmaps: [] };
  const first = { ...base, records: records?.lists.at(-1), recordsFrom: records?.from };
  const before = (records?.lists.slice(0, -1) ?? []).map((list) => encodeCursorPosition({ ...base, properties: neverCompleted, records: list }));
  const pages = hasAllBatches ? [...acks.batches.pages()] : [acks.batches.toRecords()];
  const ranges = acks.ranges(rangesMax + 1);
  if (ranges.length <= rangesMax && pages.length === 1)
    return [...before, encodeCursorPosition({ ...first, individuallyDeleted: ranges, batchDeletions: pages.flat() })];
  const parts = bitmapsOf(acks, entryBytesMax);
  while (parts.length < pages.length) parts.push([]);
  const entries = parts.map((bitmaps, index) => {
    const properties = parts.length > 1 ? [...own, ...partMarks(index, parts.length)] : own;
    return encodeCursorPosition({ ...(index === 0 ? first : base), properties, bitmaps, batchDeletions: pages[index] ?? [] });
  });
  return [...before, ...entries];
}

/** The properties of an entry that a reader of whole states passes over. */
export const neverCompleted: CursorPosition['properties'] = partMarks(0, 2);

function partMarks(index: number, count: number): CursorPosition['properties'] {
  return [
    { name: partName, value: BigInt(index) },
    { name: partsName, value: BigInt(count) },
  ];
}

/** What a word takes at most, and what one without bits does. */
const wordBytesMax = 11;
const emptyWordBytes = 2;

/** As many bitmaps together as fit into an entry. A ledger's bits may go on in the next one; the words before them are empty there. */
function bitmapsOf(acks: AckSet, bytesMax: number): EntryBitmap[][] {
  // Two numbers per word: bigint arithmetic would dominate each flush.
  const parts: { ledgerId: LedgerId; halves: number[] }[][] = [[]];
  let bytes = 0;
  for (const [ledgerId, bits] of acks.ledgers()) {
    let halves: number[] = [];
    parts.at(-1)?.push({ ledgerId, halves });
    bits.forEachWord((wordIndex, word) => {
      const index = Math.floor(wordIndex / 2);
      if (index >= halves.length / 2) {
        if (bytes + (index - halves.length / 2) * emptyWordBytes + wordBytesMax > bytesMax && bytes > 0) {
          halves = [];
          parts.push([{ ledgerId, halves }]);
          bytes = 0;
        }
        bytes += (index - halves.length / 2) * emptyWordBytes + wordBytesMax;
        while (halves.length / 2 <= index) halves.push(0, 0);
      }
      halves[wordIndex] = word | 0;
    });
  }
  return parts.map((part) => part.map(({ ledgerId, halves }) => ({ ledgerId, words: joined(halves) })));
}

function joined(halves: readonly number[]): bigint[] {
  const view = new DataView(new ArrayBuffer(8));
  const words: bigint[] = [];
  for (let at = 0; at < halves.length; at += 2) {
    view.setInt32(4, halves[at] as number);
    view.setInt32(0, halves[at + 1] as number);
    words.push(view.getBigUint64(0));
  }
  return words;
}

/** Throws `PROTO_MANAGED_LEDGER_MALFORMED`, `MANAGED_LEDGER_BAD_CURSOR_STATE`. */
export function decodeCursorStatePart(entry: Uint8Array): CursorStatePart {
  const stored = decodeCursorPosition(entry);
  const own = (name: string) => stored.properties.find((property) => property.name === name)?.value;
  const part = Number(own(partName) ?? 0n);
  const partsCount = Number(own(partsName) ?? 1n);
  if (!(part >= 0 && part < partsCount)) throw managedLedgerErrors.BAD_CURSOR_STATE(`part ${part} of ${partsCount}`);
  const properties = stored.properties.filter(({ name }) => name !== partName && name !== partsName);
  return { state: { ...stored, properties }, words: stored.bitmaps.flatMap(wordsOf), part, partsCount };
}

function wordsOf({ ledgerId, words }: EntryBitmap): AckWord[] {
  const out: AckWord[] = [];
  for (const [index, word] of words.entries()) {
    if (word === 0n) continue;
    const low = Number(BigInt.asUintN(32, word));
    const high = Number(BigInt.asUintN(32, word >> 32n));
    if (low !== 0) out.push({ ledgerId, wordIndex: index * 2, word: low });
    if (high !== 0) out.push({ ledgerId, wordIndex: index * 2 + 1, word: high });
  }
  return out;
}
