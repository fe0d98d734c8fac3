import { comparePositions, type Position } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { Work } from '../../../common/contract/work.ts';
import { Subject, type Term } from '../../../common/filters/message-filter.ts';
import { eachMessage, readUnpacked } from '../../../common/payloads/unpack.ts';
import type { ManagedLedger, StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { lastStable } from '../../../storage/visibility.ts';
import { DecodedEntry } from '../base/decoded-entry.ts';
import { TermIndex } from './term-index.ts';

const readLimits = { entriesMax: 100, bytesMax: 256 * 1024 };
const readersPerStep = 50;
/** Moving a durable cursor costs a write, so the pause between two rounds of skipping grows with their number. */
const skipPauseMinMs = 1000;
const skipPausePerCursorMs = 10;

/** Something that has read a log up to its end. */
export interface TailReader {
  /** With these, it is offered only the entries that have one of them. */
  readonly terms: readonly Term[] | undefined;
  /** For one with a cursor: nothing in (after, upTo] has its terms. `ordinal` is that of `upTo`. */
  skip?(after: Position, upTo: Position, ordinal: number): void;
  /** Offers the next entries, including aborted ones. False if it has to be dropped, because it has not taken all of them. */
  take(entries: readonly DecodedEntry[]): boolean;
  /** It has to read the log by itself from now on. */
  dropped(): void;
}

export interface FeedListener {
  /** Every follower has been offered the newest entries. */
  advanced(isNewLedger: boolean): void;
}

/** A reader's place in the feed. */
export interface Follower {
  readonly reader: TailReader;
  readonly terms: readonly Term[] | undefined;
  position: Position;
  ordinal: number;
}

/**
 * Reads and decodes the new entries of a topic once, for all readers and subscriptions that wait at its end or before an open transaction.
 * Those with terms are not visited for the entries of others. One that cannot keep up is dropped, and follows again when it has caught up.
 */
export class TailFeed {
  readonly #work: Work;
  readonly #log: ManagedLedger;
  readonly #unindexed = new Set<Follower>();
  readonly #indexed = new Set<Follower>();
  /** Those of the indexed ones that have a cursor, which skips the entries of others in one step. */
  readonly #skipping = new Set<Follower>();
  readonly #listener: FeedListener;
  readonly #index = new TermIndex<Follower>();
  /** Every follower has been offered its entries up to here. */
  #position: Position;
  #ordinal = 0;
  #isRunning = false;
  #appendWatch: { stop(): void } | undefined;
  #skipTimer: Timer | undefined;

  constructor(work: Work, log: ManagedLedger, listener: FeedListener) {
    this.#work = work;
    this.#log = log;
    this.#listener = listener;
    this.#position = log.lastConfirmed;
  }

  /** Undefined if the reader has to read by itself. It also does so in a terminated topic, whose end it has to notice. */
  follow(reader: TailReader, position: Position): Follower | undefined {
    const log = this.#log;
    const end = lastStable(log);
    if (log.terminatedAt !== undefined || comparePositions(position, end) < 0) return undefined;
    if (this.#isEmpty && !this.#isRunning) {
      this.#position = end;
      this.#ordinal = log.ordinal(end);
      this.#watchAppends();
    }
    const follower = { reader, terms: reader.terms, position, ordinal: log.ordinal(position) };
    if (follower.terms === undefined) this.#unindexed.add(follower);
    else {
      this.#indexed.add(follower);
      this.#index.add(follower, follower.terms);
      if (reader.skip !== undefined) this.#skipping.add(follower);
    }
    return follower;
  }

  /** Removes a follower without advancing its position. */
  leave(follower: Follower): void {
    if (!this.#indexed.delete(follower)) {
      this.#unindexed.delete(follower);
      return;
    }
    this.#index.delete(follower, follower.terms ?? []);
    this.#skipping.delete(follower);
  }

  drop(follower: Follower): void {
    if (!this.#has(follower)) return;
    this.#skip(follower, this.#position, this.#ordinal);
    this.leave(follower);
    follower.reader.dropped();
  }

  /** Including the entries that it was not visited for. */
  positionOf({ position }: Follower): Position {
    return comparePositions(position, this.#position) < 0 ? this.#position : position;
  }

  /** There may be new entries: the log has grown, or a transaction has ended. */
  wake(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    // The log is still in the middle of its bookkeeping.
    this.#work.clock.endOfTurn(() => void this.#run());
  }

  /** How many entries after this position a follower has been passed over for, or is about to be. */
  countAfter(position: Position): number {
    return this.#log.countBetween(position, this.#position);
  }

  /** Makes the backlogs exact. */
  skipAll(): void {
    for (const follower of this.#skipping) this.#skip(follower, this.#position, this.#ordinal);
  }

  close(): void {
    this.#appendWatch?.stop();
    this.#skipTimer?.cancel();
    for (const follower of [...this.#unindexed, ...this.#indexed]) this.leave(follower);
  }

  get #isEmpty(): boolean {
    return this.#unindexed.size + this.#indexed.size === 0;
  }

  #has(follower: Follower): boolean {
    return (follower.terms === undefined ? this.#unindexed : this.#indexed).has(follower);
  }

  #skip(follower: Follower, upTo: Position, ordinal: number): void {
    const after = follower.position;
    if (comparePositions(after, upTo) >= 0) return;
    follower.position = upTo;
    follower.ordinal = ordinal;
    follower.reader.skip?.(after, upTo, ordinal);
  }

  #watchAppends(): void {
    this.#appendWatch?.stop();
    this.#appendWatch = this.#log.onAppended(this.#log.lastConfirmed, () => this.wake());
  }

  async #run(): Promise<void> {
    const log = this.#log;
    while (!this.#isEmpty && comparePositions(this.#position, lastStable(log)) < 0) {
      const entriesMax = Math.min(readLimits.entriesMax, log.countBetween(this.#position, lastStable(log)));
      // Each reader meets a failure again in its own read, and reports it.
      const entries = entriesMax === 0 ? [] : await log.read(this.#position, { ...readLimits, entriesMax }).catch((): StoredEntry[] => []);
      const isTrimmed = log.ordinal(log.beforeFirst) > this.#ordinal;
      if (entries.length > 0 && !isTrimmed) await this.#offer(entries.map(sharedEntry));
      else for (const follower of [...this.#unindexed, ...this.#indexed]) this.drop(follower);
    }
    this.#isRunning = false;
    if (!this.#isEmpty) this.#watchAppends();
  }

  async #offer(entries: readonly DecodedEntry[]): Promise<void> {
    const { clock, owner } = this.#work;
    const candidates = this.#index.isEmpty ? [] : await this.#candidatesOf(entries);
    await inSlices(clock, owner, this.#visit(entries, candidates));
    const { ledgerId } = this.#position;
    this.#position = (entries.at(-1) as DecodedEntry).position;
    this.#ordinal += entries.length;
    this.#listener.advanced(this.#position.ledgerId !== ledgerId);
    if (this.#skipping.size === 0) return;
    this.#skipTimer ??= clock.after(Math.max(skipPauseMinMs, skipPausePerCursorMs * this.#skipping.size), () => {
      this.#skipTimer = undefined;
      const skip = (follower: Follower): void => this.#skip(follower, this.#position, this.#ordinal);
      void inSlices(clock, owner, eachInSteps(this.#skipping, readersPerStep, skip));
    });
  }

  /** For each entry, the followers that may want it. */
  async #candidatesOf(entries: readonly DecodedEntry[]): Promise<Set<ReadonlySet<Follower>>[]> {
    const index = this.#index;
    const everyone = this.#indexed;
    const all: Set<ReadonlySet<Follower>>[] = [];
    for (const entry of entries) {
      const { message } = entry;
      const found = new Set<ReadonlySet<Follower>>();
      all.push(found);
      if (message === undefined) found.add(everyone);
      else if (message.metadata.messagesInBatch === undefined) index.collect(entry.subject, found);
      else
        await readUnpacked(this.#work, message, function* (unpacked) {
          if (unpacked?.batch === undefined) found.add(everyone);
          else yield* eachMessage(unpacked.batch, ({ metadata }) => index.collect(new Subject(metadata), found));
        }).catch(() => found.add(everyone));
    }
    return all;
  }

  *#visit(entries: readonly DecodedEntry[], candidates: readonly Set<ReadonlySet<Follower>>[]): Generator<void, void> {
    // Large entries are read by each subscription, which reserves memory for them.
    const isLarge = entries.some(({ payload }) => payload.length > readLimits.bytesMax);
    const give = (follower: Follower, offered: readonly DecodedEntry[]): void => {
      const last = offered.at(-1)?.position as Position;
      if (comparePositions(follower.position, last) >= 0) return;
      const isBehind = comparePositions(follower.position, offered[0]?.position as Position) < 0;
      if (isLarge || !isBehind || !follower.reader.take(offered)) {
        this.drop(follower);
        return;
      }
      follower.position = last;
      follower.ordinal += offered.length;
    };
    yield* eachInSteps(this.#unindexed, readersPerStep, (follower) => give(follower, entries));
    for (const [index, found] of candidates.entries()) {
      const offered = entries.slice(index, index + 1);
      for (const followers of found)
        yield* eachInSteps(followers, readersPerStep, (follower) => {
          this.#skip(follower, entries[index - 1]?.position ?? this.#position, this.#ordinal + index);
          give(follower, offered);
        });
    }
  }
}

function sharedEntry(stored: StoredEntry): DecodedEntry {
  const entry = new DecodedEntry(stored);
  entry.encodings = [];
  return entry;
}
