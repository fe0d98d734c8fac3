import { comparePositions, entryId, type Position } from '@daybook/proto';
import { PositionMap } from './position-map.ts';

/** Messages that can be read in one go: `count` ids from `first` on, of which some may not be wanted. */
export interface RedeliveryRun {
  readonly first: Position;
  readonly count: number;
}

/** Those of a run that a read from its start passed over: they exist no more. An empty answer says so of the first. */
export function missingOf(run: RedeliveryRun, entries: readonly { readonly position: Position }[]): Position[] {
  if (entries.length === 0) return [run.first];
  const missing: Position[] = [];
  let at = 0;
  for (let offset = 0; offset < run.count && at < entries.length; offset++) {
    const position: Position = { ledgerId: run.first.ledgerId, entryId: entryId(run.first.entryId + offset) };
    if (comparePositions(entries[at]!.position, position) === 0) at++;
    else missing.push(position);
  }
  return missing;
}

/** Messages that could go out now and were read before: the first thing a subscription reads again. */
export interface ReadyMessages {
  readonly size: number;
  has(position: Position): boolean;
  add(position: Position): void;
  /** It goes out; false when it was not ready. */
  take(position: Position): boolean;
  /** It was acknowledged, whether ready or not. */
  forget(position: Position): void;
  /** One that may go out now, and those that can be read along with it; at most `countMax`. */
  firstRun(countMax: number): RedeliveryRun | undefined;
  forEach(visit: (position: Position) => void): void;
}

/** One queue for all consumers, the oldest message first. */
export class ReadyQueue implements ReadyMessages {
  readonly #ready = new PositionMap<true>();
  /** The ready ones ascending from `#head`, plus some that were acknowledged meanwhile; unsorted while `#isDirty`. */
  #queue: Position[] = [];
  #head = 0;
  #isDirty = false;

  get size(): number {
    return this.#ready.size;
  }

  has(position: Position): boolean {
    return this.#ready.has(position);
  }

  add(position: Position): void {
    const last = this.#queue.at(-1);
    if (last !== undefined && this.#queue.length > this.#head && comparePositions(last, position) > 0) this.#isDirty = true;
    this.#ready.set(position, true);
    this.#queue.push(position);
  }

  take(position: Position): boolean {
    return this.#ready.delete(position) === true;
  }

  forget(position: Position): void {
    this.#ready.delete(position);
  }

  forEach(visit: (position: Position) => void): void {
    this.#ready.forEach(visit);
  }

  /** The first ready message and those that follow it without a gap. */
  firstRun(countMax: number): RedeliveryRun | undefined {
    const first = this.first();
    if (first === undefined) return undefined;
    let count = 1;
    while (count < countMax && this.#ready.has({ ledgerId: first.ledgerId, entryId: entryId(first.entryId + count) })) count++;
    return { first, count };
  }

  first(): Position | undefined {
    if (this.#isDirty) {
      this.#queue = this.#queue.slice(this.#head).filter((position) => this.#ready.has(position));
      this.#queue.sort(comparePositions);
      this.#head = 0;
      this.#isDirty = false;
    }
    while (this.#head < this.#queue.length && !this.#ready.has(this.#queue[this.#head]!)) this.#head++;
    if (this.#head === this.#queue.length || this.#head > 1024) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    return this.#queue[this.#head];
  }
}
