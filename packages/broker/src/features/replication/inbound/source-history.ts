import { partitionPoint } from '@daybook/runtime/internal';

/** An entry as a replicator sends it. The ids are those of its source. */
export interface SourceEntry {
  readonly ledgerId: number;
  readonly entryId: number;
  readonly checksum: number;
  readonly publishTimeMs: number;
}

/** Entries of one source ledger, from `entryId` to `lastEntryId`. The checksum is the first one's. */
interface Range {
  readonly ledgerId: number;
  readonly entryId: number;
  readonly checksum: number;
  lastEntryId: number;
  publishTimeMinMs: number;
  publishTimeMaxMs: number;
}

/** At least so many of the newest entries have a range each. */
const exactCount = 48;
/** Older entries are merged into one range per ledger, of which so many are kept. */
const ledgersMax = 48;
const rangesMax = 2 * exactCount + ledgersMax;

/**
 * The entries that a topic has stored from one remote cluster, in bounded memory. A position alone proves no duplicate, because a
 * restored or rebuilt source uses old positions again. Its new entries begin in a new ledger, where the checksum tells them apart.
 */
export class SourceHistory {
  /** In ascending order. */
  #ranges: Range[] = [];
  readonly #isInterleaved: boolean;

  /** `isInterleaved`: several segments of the source send at once, each from its own ledgers. */
  constructor({ isInterleaved = false } = {}) {
    this.#isInterleaved = isInterleaved;
  }

  /** False when in doubt. */
  has(entry: SourceEntry): boolean {
    const range = this.#ranges[this.#countUpTo(entry) - 1];
    if (range?.ledgerId !== entry.ledgerId || entry.entryId > range.lastEntryId) return false;
    if (entry.publishTimeMs < range.publishTimeMinMs || entry.publishTimeMs > range.publishTimeMaxMs) return false;
    return entry.entryId > range.entryId || entry.checksum === range.checksum;
  }

  /** Forgets all positions from this one on: they belong to a history that the source no longer has. */
  add({ ledgerId, entryId, checksum, publishTimeMs }: SourceEntry): void {
    const ranges = this.#ranges;
    const at = this.#countUpTo({ ledgerId, entryId: entryId - 1 });
    const end = this.#isInterleaved ? this.#countUpTo({ ledgerId, entryId: Number.POSITIVE_INFINITY }) : ranges.length;
    const last = ranges[at - 1];
    if (last?.ledgerId === ledgerId) last.lastEntryId = Math.min(last.lastEntryId, entryId - 1);
    ranges.splice(at, end - at, {
      ledgerId,
      entryId,
      checksum,
      lastEntryId: entryId,
      publishTimeMinMs: publishTimeMs,
      publishTimeMaxMs: publishTimeMs,
    });
    if (ranges.length > rangesMax) this.#merge();
  }

  /** Each range as a text and a number, as cursor properties hold them. Persisted. */
  snapshot(): [string, bigint][] {
    return this.#ranges.map((range) => [
      [range.ledgerId, range.entryId, range.lastEntryId, range.publishTimeMinMs, range.publishTimeMaxMs].join(':'),
      BigInt(range.checksum),
    ]);
  }

  /** Takes back one pair of a {@link snapshot}, in any order. */
  restore(text: string, checksum: bigint): void {
    const [ledgerId = 0, entryId = 0, lastEntryId = 0, publishTimeMinMs = 0, publishTimeMaxMs = 0] = text.split(':').map(Number);
    const range = { ledgerId, entryId, checksum: Number(checksum), lastEntryId, publishTimeMinMs, publishTimeMaxMs };
    this.#ranges.splice(this.#countUpTo(range), 0, range);
  }

  /** How many ranges begin at or before a position. */
  #countUpTo({ ledgerId, entryId }: Pick<SourceEntry, 'ledgerId' | 'entryId'>): number {
    const ranges = this.#ranges;
    const isUpTo = (index: number): boolean => {
      const range = ranges[index] as Range;
      return (range.ledgerId - ledgerId || range.entryId - entryId) <= 0;
    };
    return ranges.length === 0 || isUpTo(ranges.length - 1) ? ranges.length : partitionPoint(0, ranges.length, isUpTo);
  }

  #merge(): void {
    const merged: Range[] = [];
    for (const range of this.#ranges.slice(0, -exactCount)) {
      const last = merged.at(-1);
      if (last?.ledgerId !== range.ledgerId) merged.push(range);
      else {
        last.lastEntryId = range.lastEntryId;
        last.publishTimeMinMs = Math.min(last.publishTimeMinMs, range.publishTimeMinMs);
        last.publishTimeMaxMs = Math.max(last.publishTimeMaxMs, range.publishTimeMaxMs);
      }
    }
    this.#ranges = [...merged.slice(-ledgersMax), ...this.#ranges.slice(-exactCount)];
  }
}
