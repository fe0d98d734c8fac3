import type { Position } from '@daybook/proto';
import { partitionPoint } from '@daybook/runtime/internal';
import { type ChainLedger, type LedgerChain, messagesIn } from '../chain/ledger-chain.ts';
import type { AckSet } from '../cursors/ack-set.ts';
import { justBefore, type StoredEntry } from '../managed-ledger-api.ts';

/** Acknowledged ranges and partly acknowledged batches beyond this many are estimated from the average batch size. */
const spansMax = 10_000;
const pointsMax = 50_000;
/** One call reads no more entries. The next one continues. */
const readsMax = 2000;
const readsAtOnceMax = 16;

/** The entries in (after, upTo], of which so many messages are unacknowledged. */
interface Span {
  readonly after: Position;
  readonly upTo: Position;
  readonly leftCount: number;
}

/**
 * Counts backlogs in messages. Only a ledger with batches or chunks needs reads: the stamps at the edges of a cursor's
 * acknowledgements. Until they have been read, counts are interpolated between the nearest known ones.
 */
export class MessageCounts {
  readonly #chain: LedgerChain;
  readonly #read: (position: Position) => Promise<StoredEntry | undefined>;
  /** The stamps that were read, by the ordinals of their entries, ascending. */
  #points: { readonly ordinal: number; readonly messagesCount: number }[] = [];

  constructor(chain: LedgerChain, read: (position: Position) => Promise<StoredEntry | undefined>) {
    this.#chain = chain;
    this.#read = read;
  }

  backlog(acks: AckSet): number {
    const { lastConfirmed } = this.#chain;
    const entriesLeft = acks.backlog(lastConfirmed, this.#chain.first.ledgerId);
    if (entriesLeft === 0) return 0;
    let messagesCount = this.#upTo(lastConfirmed) - this.#upTo(acks.mark);
    let entriesCount = this.#chain.countBetween(acks.mark, lastConfirmed);
    let inBatchesCount = 0;
    for (const { after, upTo, leftCount } of spansOf(acks)) {
      const count = this.#upTo(upTo) - this.#upTo(after);
      if (leftCount > 0) inBatchesCount += Math.max(0, count - leftCount);
      else {
        messagesCount -= count;
        entriesCount -= this.#chain.countBetween(after, upTo);
      }
    }
    return Math.max(0, Math.round((messagesCount * entriesLeft) / entriesCount - inBatchesCount));
  }

  /** Reads the stamps that {@link backlog} needs to be exact, until `isWanted` turns false. */
  async load(acks: AckSet, isWanted: () => boolean = () => true): Promise<void> {
    if (this.#points.length > pointsMax) this.#points = [];
    const edges = [acks.mark, ...spansOf(acks).flatMap(({ after, upTo }) => [after, upTo])];
    const unknown = edges.filter((position) => !this.#isKnown(position)).slice(0, readsMax);
    for (let next = 0; next < unknown.length && isWanted(); next += readsAtOnceMax)
      await Promise.all(unknown.slice(next, next + readsAtOnceMax).map((position) => this.#learn(position)));
  }

  async #learn(position: Position): Promise<void> {
    const entry = await this.#read(position);
    if (entry === undefined || this.#isKnown(position)) return;
    const ordinal = this.#chain.ordinal(position);
    // An entry from a mixed cluster has no stamp. Its estimate is kept, so that it is not read again.
    const messagesCount = entry.stamp?.messagesCount ?? this.#upTo(position) - this.#chain.messagesBefore(position.ledgerId);
    this.#points.splice(this.#indexFrom(ordinal), 0, { ordinal, messagesCount });
  }

  #isKnown(position: Position): boolean {
    const ledger = this.#chain.ledger(position.ledgerId);
    if (ledger === undefined || position.entryId < 0 || position.entryId >= ledger.entries - 1 || hasSingleMessages(ledger)) return true;
    const ordinal = this.#chain.ordinal(position);
    return this.#points[this.#indexFrom(ordinal)]?.ordinal === ordinal;
  }

  /** The messages up to and including this entry, counted from the chain's fixed base. */
  #upTo(position: Position): number {
    const before = this.#chain.messagesBefore(position.ledgerId);
    const ledger = this.#chain.ledger(position.ledgerId);
    if (ledger === undefined || position.entryId < 0) return before;
    if (position.entryId >= ledger.entries - 1) return before + messagesIn(ledger);
    if (hasSingleMessages(ledger)) return before + position.entryId + 1;
    const ordinal = this.#chain.ordinal(position);
    const start = ordinal - position.entryId - 1;
    const index = this.#indexFrom(ordinal);
    let low = this.#points[index - 1];
    let high = this.#points[index];
    if (low === undefined || low.ordinal <= start) low = { ordinal: start, messagesCount: 0 };
    if (high === undefined || high.ordinal > start + ledger.entries) high = { ordinal: start + ledger.entries, messagesCount: messagesIn(ledger) };
    return before + low.messagesCount + ((high.messagesCount - low.messagesCount) * (ordinal - low.ordinal)) / (high.ordinal - low.ordinal);
  }

  #indexFrom(ordinal: number): number {
    return partitionPoint(0, this.#points.length, (index) => (this.#points[index]?.ordinal as number) < ordinal);
  }
}

function hasSingleMessages(ledger: ChainLedger): boolean {
  return messagesIn(ledger) === ledger.entries && ledger.lastStamp?.hasChunks !== true;
}

function spansOf(acks: AckSet): Span[] {
  const spans = acks.ranges(spansMax).map(({ lower, upper }) => ({ after: lower, upTo: upper, leftCount: 0 }));
  for (const [upTo, leftCount] of acks.batches.leftCounts(spansMax)) spans.push({ after: justBefore(upTo), upTo, leftCount });
  return spans;
}
