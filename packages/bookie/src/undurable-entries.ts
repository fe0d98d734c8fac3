import type { AppendBatch, LedgerId } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { mergeRuns, partitionPoint, type Run, subtractRuns } from '@daybook/runtime/internal';

/** The ids of a batch in flight, including the gaps of a striped one. */
interface Span extends Run {
  readonly ledgerId: LedgerId;
  /** The span's index in `#inFlight`. */
  index: number;
}

/**
 * Entries that are readable from the write cache but may not survive a crash, and so must not count as replicas: those in flight to
 * the journal, and those that it refused because the disk is full.
 */
export class UndurableEntries {
  /** All ledgers share one unordered array, because appends far outnumber queries. `journalQueueBytesMax` bounds its length. */
  readonly #inFlight: Span[] = [];
  /** Ascending. An entry stays until it is appended again and becomes durable, or its ledger is deleted. */
  readonly #refused = new Map<LedgerId, Run[]>();

  /** Call when a batch goes to the journal, and pass the result to {@link settled}. */
  handed(batch: AppendBatch): Span {
    const span = { ledgerId: batch.ledgerId, first: batch.entryIdAt(0), last: batch.entryIdAt(batch.count - 1), index: this.#inFlight.length };
    this.#inFlight.push(span);
    return span;
  }

  settled(batch: AppendBatch, span: Span, isDurable: boolean): void {
    invariant(this.#inFlight[span.index] === span, 'a batch settles once');
    const moved = this.#inFlight.pop() as Span;
    if (moved !== span) {
      moved.index = span.index;
      this.#inFlight[span.index] = moved;
    }
    if (!isDurable || this.#refused.has(span.ledgerId)) this.#updateRefused(batch, span, isDurable);
  }

  /** Call once the ledger's entries have left the storage. */
  forget(ledgerId: LedgerId): void {
    this.#refused.delete(ledgerId);
  }

  /** Appends normally ascend, so only the end of the list changes. */
  #updateRefused(batch: AppendBatch, span: Run, isDurable: boolean): void {
    const { ledgerId } = batch;
    const refused = this.#refused.get(ledgerId) ?? [];
    const [start, end] = neighbourhood(refused, span);
    if (isDurable && start === end) return;
    const later = refused.splice(end);
    const near = refused.splice(start);
    const own = Array.from({ length: batch.count }, (_, index) => ({ first: batch.entryIdAt(index), last: batch.entryIdAt(index) }));
    for (const run of (isDurable ? subtractRuns(near, own) : mergeRuns(near.concat(own))).concat(later)) refused.push(run);
    if (refused.length === 0) this.#refused.delete(ledgerId);
    else this.#refused.set(ledgerId, refused);
  }

  /** The durable part of `runs`, which must be ascending and free of overlaps. */
  without(ledgerId: LedgerId, runs: readonly Run[]): Run[] {
    const inFlight = mergeRuns(this.#inFlight.filter((span) => span.ledgerId === ledgerId));
    return subtractRuns(subtractRuns(runs, inFlight), this.#refused.get(ledgerId) ?? []);
  }
}

/** The slice of ascending `runs` that overlaps or touches `span`. */
function neighbourhood(runs: readonly Run[], span: Run): [start: number, end: number] {
  const start = partitionPoint(0, runs.length, (index) => (runs[index] as Run).last < span.first - 1);
  return [start, partitionPoint(start, runs.length, (index) => (runs[index] as Run).first <= span.last + 1)];
}
