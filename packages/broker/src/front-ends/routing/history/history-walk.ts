import type { TopicRef } from '../../../common/contract/calls.ts';
import { gapAfter, type HistoryMatch, historyLimits, type Selection } from '../../../common/contract/history.ts';
import type { ScanCursor } from '../../../common/contract/scan.ts';
import { ancestorsOf, descendantsOf } from '../../../common/rules/segment-layout.ts';
import { numberOf, type StoredTopic } from './stored-topic.ts';

/** After every message of every log. */
export const afterAll = { ledgerId: Number.MAX_SAFE_INTEGER, entryId: 0, index: 0 } as ScanCursor;

/** By partition. */
export type Cursors = ReadonlyMap<number, ScanCursor>;

export interface Walked extends HistoryMatch {
  readonly partition: number;
}

interface PartitionWalk {
  readonly ref: TopicRef;
  readonly partition: number;
  /** Undefined once its oldest match has been fetched. */
  next: ScanCursor | undefined;
  /** Fetched and not taken. The newest is the last. */
  matches: HistoryMatch[];
  end?: ScanCursor | undefined;
  heldAtMs?: number | undefined;
}

/**
 * Walks backward through all partitions or segments, in the order in which they have stored their messages. Equal times are ordered by
 * partition. A segment follows all of its descendants whatever the clocks say, which keeps each key in order.
 */
export class HistoryWalk {
  readonly #topic: StoredTopic;
  readonly #selection: Selection;
  readonly #withValues: boolean;
  readonly #walks: readonly PartitionWalk[];
  /** Those that may have the next message. Undefined after a change. */
  #open: PartitionWalk[] | undefined;
  #scannableCount: number = historyLimits.scannedMessages;

  /** With `from`, it leaves out the partitions that have no cursor. */
  constructor(topic: StoredTopic, selection: Selection, { withValues = false, from }: { withValues?: boolean; from?: Cursors | undefined } = {}) {
    this.#topic = topic;
    this.#selection = selection;
    this.#withValues = withValues;
    this.#walks = topic.parts.map((ref) => ({
      ref,
      partition: numberOf(ref),
      next: from === undefined ? afterAll : from.get(numberOf(ref)),
      matches: [],
    }));
  }

  /** The search has reached its limit. */
  get isCutShort(): boolean {
    return this.#scannableCount <= 0 && this.#walks.some(hasMore);
  }

  /** The ends of the partitions that it has read. */
  get ends(): Cursors {
    return new Map(this.#walks.flatMap(({ partition, end }) => (end === undefined ? [] : [[partition, end]])));
  }

  /** Where the oldest open transaction in those partitions begins. */
  get held(): { partition: number; end: ScanCursor; heldAtMs: number } | undefined {
    const all = this.#walks.flatMap(({ partition, end, heldAtMs }) => (end && heldAtMs !== undefined ? { partition, end, heldAtMs } : []));
    return all.sort((one, other) => one.heldAtMs - other.heldAtMs)[0];
  }

  /** Where to continue in the partitions that may have older messages. */
  get cursors(): Cursors {
    const cursorOf = ({ matches, next }: PartitionWalk): ScanCursor =>
      matches.length > 0 ? gapAfter((matches.at(-1) as HistoryMatch).id) : (next as ScanCursor);
    return new Map(this.#walks.filter(hasMore).map((walk) => [walk.partition, cursorOf(walk)]));
  }

  /** The next older messages, oldest first. With values, it also finds out whether any are left. */
  async take(count: number): Promise<Walked[]> {
    const taken: Walked[] = [];
    const extra = Number(this.#withValues);
    for (let bytes = 0; taken.length < count + extra;) {
      const walk = await this.#newest(count + extra - taken.length);
      if (walk === undefined || taken.length === count || bytes >= historyLimits.pageBytes) break;
      const match = await this.#complete(walk, walk.matches.pop() as HistoryMatch);
      if (!hasMore(walk)) this.#open = undefined;
      if (match === undefined) continue;
      taken.push({ ...match, partition: walk.partition });
      bytes += extra * match.bytes;
      this.#scannableCount += historyLimits.scannedPerMatch;
    }
    return taken.reverse();
  }

  async #newest(wantedCount: number): Promise<PartitionWalk | undefined> {
    for (;;) {
      const open = this.#openPartitionWalks();
      const empty = open.filter(({ matches }) => matches.length === 0);
      if (empty.length === 0)
        return open.reduce<PartitionWalk | undefined>((newest, one) => (newest && timeOf(newest) > timeOf(one) ? newest : one), undefined);
      if (this.#scannableCount <= 0) return undefined;
      await this.#topic.each(empty, (walk) => this.#fetch(walk, wantedCount, open.length));
    }
  }

  async #fetch(walk: PartitionWalk, wantedCount: number, partitions: number): Promise<void> {
    // The first step guesses that the messages are spread evenly.
    const count = walk.end === undefined ? Math.min(wantedCount, Math.ceil((2 * wantedCount) / partitions) + 1) : wantedCount;
    const bytesMax = this.#withValues ? historyLimits.pageBytes / partitions : undefined;
    const step = await this.#topic.call(walk.ref, 'history', {
      ...this.#selection,
      cursor: walk.next as ScanCursor,
      count,
      bytesMax,
      partitions,
    });
    walk.matches = step?.matches.toReversed() ?? [];
    walk.next = step?.cursor;
    if (walk.end === undefined) walk.heldAtMs = step?.heldAtMs;
    walk.end ??= step?.end;
    this.#scannableCount -= step?.scannedCount ?? 0;
    if (!hasMore(walk)) this.#open = undefined;
  }

  /** A large message is fetched only when it is taken. Undefined if it has been deleted since. */
  async #complete({ ref }: PartitionWalk, match: HistoryMatch): Promise<HistoryMatch | undefined> {
    if (!this.#withValues || match.isUnreadable || match.message !== undefined) return match;
    const request = { ...this.#selection, cursor: gapAfter(match.id), count: 1, bytesMax: match.bytes, partitions: 1 };
    return (await this.#topic.call(ref, 'history', request))?.matches[0];
  }

  #openPartitionWalks(): PartitionWalk[] {
    if (this.#open !== undefined) return this.#open;
    const { layout } = this.#topic;
    const unfinished = this.#walks.filter(hasMore);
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

function hasMore({ next, matches }: PartitionWalk): boolean {
  return next !== undefined || matches.length > 0;
}

function timeOf({ matches }: PartitionWalk): number {
  return (matches.at(-1) as HistoryMatch).storedAtMs;
}
