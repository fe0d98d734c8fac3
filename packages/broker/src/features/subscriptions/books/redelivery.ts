import { comparePositions, entryId, type Position } from '@daybook/proto';
import { LazyMap, partitionPoint } from '@daybook/runtime/internal';
import { PositionMap } from '../base/position-map.ts';
import { type ReadyMessages, ReadyQueue, type RedeliveryRun } from '../base/ready-messages.ts';

interface Waiting<Owner> {
  readonly position: Position;
  readonly tick: number;
  /** The consumer that gave it back, while it is connected: its statistics still count the message. */
  owner: Owner | undefined;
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

/**
 * Messages that were delivered and have to come again: at once (`ready`, in position order) or at a time (`waiting`). Also how often each was
 * given back. Pure: the time is an argument.
 *
 * Times are rounded up to a tick, so nothing is early and everything due within one tick shares one timer call.
 */
export class Redelivery<Owner> {
  readonly #tickMs: number;
  readonly #counts = new PositionMap<number>();
  readonly #waiting = new PositionMap<Waiting<Owner>>();
  /** By tick; `#ticks` holds its keys, ascending. */
  readonly #byTick = new LazyMap<number, { readonly entries: Waiting<Owner>[]; waitingCount: number }>();
  readonly #ticks: number[] = [];
  #ready: ReadyMessages = new ReadyQueue();

  constructor(tickMs: number) {
    this.#tickMs = tickMs;
  }

  /** Delivered before and not acknowledged: ready or waiting. */
  get count(): number {
    return this.#ready.size + this.#waiting.size;
  }

  get readyCount(): number {
    return this.#ready.size;
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  /** False when nothing is known of any message that is still unacknowledged: then there is nothing to {@link forget}. */
  get isTracking(): boolean {
    return this.#counts.size > 0 || this.#ready.isTracking;
  }

  /** Consumers of another type are served from now on: they need what is ready in another order. */
  serveFrom(ready: ReadyMessages): void {
    this.#ready.forEach((position) => {
      ready.add(position);
    });
    this.#ready = ready;
  }

  setCount(position: Position, count: number): void {
    this.#counts.set(position, count);
  }

  /** The message goes out when its turn comes, without counting as a redelivery. */
  putAside(position: Position): void {
    this.#ready.add(position);
  }

  /** It comes again by itself, now or later. */
  has(position: Position): boolean {
    return this.#ready.has(position) || this.#waiting.has(position);
  }

  /** Some perhaps more than once. */
  forEach(visit: (position: Position) => void): void {
    this.#ready.forEach(visit);
    this.#waiting.forEach(visit);
    this.#counts.forEach(visit);
  }

  isWaiting(position: Position): boolean {
    return this.#waiting.has(position);
  }

  isReady(position: Position): boolean {
    return this.#ready.has(position);
  }

  /** How often a message was given back, by a negative ack, a timeout or a cut connection. */
  countOf(position: Position): number {
    return this.#counts.size === 0 ? 0 : (this.#counts.get(position) ?? 0);
  }

  /** The message comes again as soon as somebody has room. */
  returnNow(position: Position): void {
    this.#countUp(position);
    this.#ready.add(position);
  }

  /** The message comes again at `dueMs` or up to a tick later. */
  returnAt(position: Position, dueMs: number, owner: Owner): void {
    this.#countUp(position);
    this.waitUntil(position, dueMs, owner);
  }

  /** The same without counting as a redelivery. */
  waitUntil(position: Position, dueMs: number, owner: Owner | undefined): void {
    const tick = Math.ceil(dueMs / this.#tickMs);
    const entry: Waiting<Owner> = { position, tick, owner };
    this.#waiting.set(position, entry);
    const bucket = this.#byTick.get(tick);
    if (bucket !== undefined) {
      bucket.entries.push(entry);
      bucket.waitingCount++;
      return;
    }
    this.#byTick.set(tick, { entries: [entry], waitingCount: 1 });
    this.#ticks.splice(this.#placeOf(tick), 0, tick);
  }

  #placeOf(tick: number): number {
    return partitionPoint(0, this.#ticks.length, (index) => (this.#ticks[index] as number) < tick);
  }

  /** When the next waiting message is due. */
  get nextDueMs(): number | undefined {
    const tick = this.#ticks[0];
    return tick === undefined ? undefined : tick * this.#tickMs;
  }

  /** Makes ready what is due; `released` is called for each that still has an owner. */
  release(nowMs: number, released: (owner: Owner) => void): void {
    let done = 0;
    while (done < this.#ticks.length && this.#ticks[done]! * this.#tickMs <= nowMs) {
      const tick = this.#ticks[done++]!;
      for (const entry of this.#byTick.get(tick)!.entries) {
        if (this.#waiting.get(entry.position) !== entry) continue;
        this.#waiting.delete(entry.position);
        this.#ready.add(entry.position);
        if (entry.owner !== undefined) released(entry.owner);
      }
      this.#byTick.delete(tick);
    }
    if (done > 0) this.#ticks.splice(0, done);
  }

  /** The message was acknowledged. Returns the owner it was waiting for, if any. */
  forget(position: Position): Owner | undefined {
    this.#counts.delete(position);
    this.#ready.forget(position);
    return this.stopWaiting(position);
  }

  /** Returns the owner that it was waiting for, if any. */
  stopWaiting(position: Position): Owner | undefined {
    const entry = this.#waiting.delete(position);
    if (entry === undefined) return undefined;
    // Its bucket goes when the last one of it does, so that no timer is kept for nothing.
    const bucket = this.#byTick.get(entry.tick)!;
    if (--bucket.waitingCount === 0) {
      this.#byTick.delete(entry.tick);
      this.#ticks.splice(this.#placeOf(entry.tick), 1);
    }
    return entry.owner;
  }

  /** The consumer is gone; what it gave back keeps its time. */
  disown(owner: Owner): void {
    if (this.#waiting.size === 0) return;
    this.#waiting.forEach((_, entry) => {
      if (entry.owner === owner) entry.owner = undefined;
    });
  }

  /** What is to be read again first. */
  firstRun(countMax: number): RedeliveryRun | undefined {
    return this.#ready.firstRun(countMax);
  }

  /** Removes a ready message because it goes out (or no longer exists); false when it was not ready. The count stays. */
  take(position: Position): boolean {
    return this.#ready.take(position);
  }

  #countUp(position: Position): void {
    this.#counts.set(position, (this.#counts.get(position) ?? 0) + 1);
  }
}
