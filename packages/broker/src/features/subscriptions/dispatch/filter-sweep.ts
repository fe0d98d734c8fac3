import { comparePositions, type Position } from '@daybook/proto';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.ts';
import { lastStable } from '../../../storage/visibility.ts';
import type { DecodedEntry } from '../base/decoded-entry.ts';
import { windowLimits } from '../reading/log-walk.ts';
import { type SubscriptionParts, workOf } from '../reading/subscription-parts.ts';
import type { Follower, TailReader } from '../reading/tail-feed.ts';
import { screen, verdictOn } from './screening.ts';
import type { Settlement } from './settlement.ts';

const pauseMs = 1000;

/** Takes the messages that do not match out of a durable subscription's backlog, whether or not a consumer reads that far. */
export class FilterSweep implements TailReader {
  readonly isDurable = true;
  readonly #parts: SubscriptionParts;
  readonly #filter: MessageFilter;
  readonly #settlement: Settlement;
  /** Everything up to here has been judged. */
  #position: Position;
  #follower: Follower | undefined;
  #waiting: { stop(): void } | undefined;
  #isClosed = false;

  constructor(parts: SubscriptionParts, filter: MessageFilter, settlement: Settlement, start: Position) {
    this.#parts = parts;
    this.#filter = filter;
    this.#settlement = settlement;
    this.#position = start;
    this.dropped();
  }

  get terms(): readonly Term[] | undefined {
    return this.#filter.terms;
  }

  /** About how many rejected entries are still in the backlog. */
  get rejectedCount(): number {
    const { host, cursor } = this.#parts;
    return this.#follower === undefined ? 0 : Math.min(host.feed.countAfter(this.#position), cursor.backlog);
  }

  skip(after: Position, upTo: Position): void {
    this.#settlement.passRange(after, upTo);
    this.#position = upTo;
  }

  take(entries: readonly DecodedEntry[]): boolean {
    for (const entry of entries) {
      const verdict = verdictOn(this.#filter, entry);
      if (verdict === undefined) return false;
      this.#settlement.pass(entry, verdict);
      this.#position = entry.position;
    }
    return true;
  }

  dropped(): void {
    this.#follower = undefined;
    // A read that fails is reported when a consumer needs it.
    this.#parts.host.sweeps
      .run('', () => this.#read())
      .then(
        () => this.#continue(),
        () => this.#pause(),
      );
  }

  close(): void {
    this.#isClosed = true;
    this.#waiting?.stop();
    if (this.#follower !== undefined) this.#parts.host.feed.leave(this.#follower);
  }

  async #read(): Promise<void> {
    const { log, cursor, host } = this.#parts;
    if (comparePositions(this.#position, cursor.markDelete) < 0) this.#position = cursor.markDelete;
    const end = lastStable(log);
    if (this.#isClosed || comparePositions(this.#position, end) >= 0) return;
    const { entries, edge } = await host.index.search({ filter: this.#filter, after: this.#position, upTo: end }, windowLimits);
    const open = entries.filter(({ position }) => !cursor.isAcknowledged(position));
    const screened = await screen(workOf(this.#parts), this.#filter, open, false);
    if (this.#isClosed) return;
    for (const entry of screened) {
      this.#settlement.passUnmatched(this.#position, log.previous(entry.position));
      this.#settlement.pass(entry, entry.verdict);
      this.#position = entry.position;
    }
    if (screened.length < open.length) return;
    this.#settlement.passUnmatched(this.#position, edge);
    this.#position = edge;
  }

  #continue(): void {
    const { log, host } = this.#parts;
    if (this.#isClosed) return;
    if (comparePositions(this.#position, lastStable(log)) < 0) {
      this.dropped();
      return;
    }
    this.#follower = host.feed.follow(this, this.#position);
    if (this.#follower === undefined) this.#waiting = log.onAppended(this.#position, () => queueMicrotask(() => this.#pause()));
  }

  #pause(): void {
    const timer = this.#isClosed ? undefined : this.#parts.clock.after(pauseMs, () => this.dropped());
    this.#waiting = { stop: () => timer?.cancel() };
  }
}
