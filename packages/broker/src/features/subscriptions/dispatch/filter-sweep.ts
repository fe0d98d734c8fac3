import { comparePositions, type Position } from '@daybook/proto';
import { takeTurn } from '@daybook/runtime/internal';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.js';
import { lastStable } from '../../../storage/visibility.js';
import type { DecodedEntry } from '../base/decoded-entry.js';
import { type SubscriptionParts, workOf } from '../reading/subscription-parts.js';
import type { Follower, TailReader } from '../reading/tail-feed.js';
import { screen, verdictOn } from './screening.js';
import type { Settlement } from './settlement.js';

const readLimits = { entriesMax: 500, bytesMax: 1024 * 1024 };
const readCpuMs = 1;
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
    const { log, cursor } = this.#parts;
    if (comparePositions(this.#position, cursor.markDelete) < 0) this.#position = cursor.markDelete;
    const end = lastStable(log);
    if (this.#isClosed || comparePositions(this.#position, end) >= 0) return;
    const work = workOf(this.#parts);
    await takeTurn(work.clock, work.owner, readCpuMs);
    const entries = (await log.read(this.#position, readLimits)).filter(({ position }) => comparePositions(position, end) <= 0);
    const open = entries.filter(({ position }) => !cursor.isAcknowledged(position));
    const screened = await screen(work, this.#filter, open, false);
    if (this.#isClosed) return;
    for (const entry of screened) this.#settlement.pass(entry, entry.verdict);
    this.#position = (screened.length < open.length ? screened : entries).at(-1)?.position ?? end;
  }

  #continue(): void {
    const { log, host } = this.#parts;
    if (this.#isClosed) return;
    if (comparePositions(this.#position, lastStable(log)) < 0) return void this.dropped();
    this.#follower = host.feed.follow(this, this.#position);
    if (this.#follower === undefined) this.#waiting = log.onAppended(this.#position, () => queueMicrotask(() => this.#pause()));
  }

  #pause(): void {
    const timer = this.#isClosed ? undefined : this.#parts.clock.after(pauseMs, () => this.dropped());
    this.#waiting = { stop: () => timer?.cancel() };
  }
}
