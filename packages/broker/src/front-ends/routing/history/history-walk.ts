import type { TopicRef } from '../../../common/contract/calls.js';
import { gapAfter, type HistoryMatch, historyLimits, type Selection } from '../../../common/contract/history.js';
import type { ScanCursor } from '../../../common/contract/scan.js';
import { ancestorsOf, descendantsOf } from '../../../common/rules/segment-layout.js';
import { numberOf, type StoredTopic } from './stored-topic.js';

/** After every message of every log. */
export const afterAll = { ledgerId: Number.MAX_SAFE_INTEGER, entryId: 0, index: 0 } as ScanCursor;

/** By partition. */
export type Cursors = ReadonlyMap<number, ScanCursor>;

export interface Walked extends HistoryMatch {
  readonly partition: number;
}

interface Strand {
  readonly ref: TopicRef;
  readonly partition: number;
  /** Undefined once its oldest match has been fetched. */
  next: ScanCursor | undefined;
  /** Fetched and not taken. The newest is the last. */
  matches: HistoryMatch[];
  end?: ScanCursor | undefined;
}

/**
 * Walks backward through all partitions or segments, in the order in which they have stored their messages. Equal times are ordered by
 * partition. A segment follows all of its descendants whatever the clocks say, which keeps each key in order.
 */
export class HistoryWalk {
  readonly #topic: StoredTopic;
  readonly #selection: Selection;
  readonly #withValues: boolean;
  readonly #strands: readonly Strand[];
  /** Those that may have the next message. Undefined after a change. */
  #open: Strand[] | undefined;
  #scannableCount: number = historyLimits.scannedMessages;

  /** With `from`, it leaves out the partitions that have no cursor. */
  constructor(topic: StoredTopic, selection: Selection, { withValues = false, from }: { withValues?: boolean; from?: Cursors | undefined } = {}) {
    this.#topic = topic;
    this.#selection = selection;
    this.#withValues = withValues;
    this.#strands = topic.parts.map((ref) => ({
      ref,
      partition: numberOf(ref),
      next: from === undefined ? afterAll : from.get(numberOf(ref)),
      matches: [],
    }));
  }

  /** The search has reached its limit. */
  get isCutShort(): boolean {
    return this.#scannableCount <= 0 && this.#strands.some(hasMore);
  }

  /** The ends of the partitions that it has read. */
  get ends(): Cursors {
    return new Map(this.#strands.flatMap(({ partition, end }) => (end === undefined ? [] : [[partition, end]])));
  }

  /** Where to continue in the partitions that may have older messages. */
  get cursors(): Cursors {
    const cursorOf = ({ matches, next }: Strand): ScanCursor =>
      matches.length > 0 ? gapAfter((matches.at(-1) as HistoryMatch).id) : (next as ScanCursor);
    return new Map(this.#strands.filter(hasMore).map((strand) => [strand.partition, cursorOf(strand)]));
  }

  /** The next older messages, oldest first. With values, it also finds out whether any are left. */
  async take(count: number): Promise<Walked[]> {
    const taken: Walked[] = [];
    const extra = Number(this.#withValues);
    for (let bytes = 0; taken.length < count + extra; ) {
      const strand = await this.#newest(count + extra - taken.length);
      if (strand === undefined || taken.length === count || bytes >= historyLimits.pageBytes) break;
      const match = await this.#complete(strand, strand.matches.pop() as HistoryMatch);
      if (!hasMore(strand)) this.#open = undefined;
      if (match === undefined) continue;
      taken.push({ ...match, partition: strand.partition });
      bytes += extra * match.bytes;
      this.#scannableCount += historyLimits.scannedPerMatch;
    }
    return taken.reverse();
  }

  async #newest(wantedCount: number): Promise<Strand | undefined> {
    for (;;) {
      const open = this.#openStrands();
      const empty = open.filter(({ matches }) => matches.length === 0);
      if (empty.length === 0)
        return open.reduce<Strand | undefined>((newest, one) => (newest && timeOf(newest) > timeOf(one) ? newest : one), undefined);
      if (this.#scannableCount <= 0) return undefined;
      await this.#topic.each(empty, (strand) => this.#fetch(strand, wantedCount, open.length));
    }
  }

  async #fetch(strand: Strand, wantedCount: number, partitions: number): Promise<void> {
    // The first step guesses that the messages are spread evenly.
    const count = strand.end === undefined ? Math.min(wantedCount, Math.ceil((2 * wantedCount) / partitions) + 1) : wantedCount;
    const bytesMax = this.#withValues ? historyLimits.pageBytes / partitions : undefined;
    const step = await this.#topic.call(strand.ref, 'history', {
      ...this.#selection,
      cursor: strand.next as ScanCursor,
      count,
      bytesMax,
      partitions,
    });
    strand.matches = step?.matches.toReversed() ?? [];
    strand.next = step?.cursor;
    strand.end ??= step?.end;
    this.#scannableCount -= step?.scannedCount ?? 0;
    if (!hasMore(strand)) this.#open = undefined;
  }

  /** A large message is fetched only when it is taken. Undefined if it has been deleted since. */
  async #complete({ ref }: Strand, match: HistoryMatch): Promise<HistoryMatch | undefined> {
    if (!this.#withValues || match.isUnreadable || match.message !== undefined) return match;
    const request = { ...this.#selection, cursor: gapAfter(match.id), count: 1, bytesMax: match.bytes, partitions: 1 };
    return (await this.#topic.call(ref, 'history', request))?.matches[0];
  }

  #openStrands(): Strand[] {
    if (this.#open !== undefined) return this.#open;
    const { layout } = this.#topic;
    const unfinished = this.#strands.filter(hasMore);
    const waiting =
      layout &&
      ancestorsOf(
        layout,
        unfinished.map(({ partition }) => partition),
      );
    this.#open = unfinished.filter(({ partition }) => !waiting?.has(partition));
    return this.#open;
  }
}

/** Divides all partitions at one place in the order of a {@link HistoryWalk}: a gap beside an entry that was stored at that time. */
export async function cursorsAt(topic: StoredTopic, partition: number, gap: ScanCursor, timeMs: number): Promise<Cursors> {
  const { layout, parts } = topic;
  const [earlier, later] = [ancestorsOf, descendantsOf].map((relatives) => layout && relatives(layout, [partition]));
  const cursors = new Map<number, ScanCursor>([[partition, gap]]);
  await topic.each(parts, async (part) => {
    const other = numberOf(part);
    if (other === partition || later?.has(other)) return;
    const cursor = earlier?.has(other) ? afterAll : await topic.call(part, 'gapAt', { storedAtMs: timeMs + Number(other < partition) });
    if (cursor !== undefined) cursors.set(other, cursor);
  });
  return cursors;
}

function hasMore({ next, matches }: Strand): boolean {
  return next !== undefined || matches.length > 0;
}

function timeOf({ matches }: Strand): number {
  return (matches.at(-1) as HistoryMatch).storedAtMs;
}
