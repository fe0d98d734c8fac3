import { comparePositions, type Position } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import { PositionMap } from './position-map.ts';

/** Messages given to one holder in one go. They share their deadline, so that nothing but a map entry is kept per message. */
export interface Handout<Holder> {
  readonly holder: Holder;
  /** When what is not acknowledged by then is taken back; undefined: never. */
  deadlineMs: number | undefined;
  /** The deadline was renewed, which happens at most once. */
  isRenewed: boolean;
  /** Its holder has asked for more time, so younger handouts may come before it. */
  isExtended: boolean;
  /** Of a worker's running job. */
  key: string | undefined;
  /** Kept only with a deadline; at most half of them are no longer outstanding. */
  positions: Position[];
  outstandingCount: number;
}

/** One holder's handouts, by deadline. */
interface Deadlines<Holder> {
  handouts: Handout<Holder>[];
  emptyCount: number;
}

/** Fewer empty handouts than this are not worth a pass. */
const emptyHandoutsMin = 64;

/**
 * Which messages of a subscription are outstanding, and who holds them. Pure bookkeeping: whoever removes something from here decides what becomes of it.
 */
export class PendingAcks<Holder> {
  readonly #held = new PositionMap<Handout<Holder>>();
  readonly #deadlines = new LazyMap<Holder, Deadlines<Holder>>();
  /**
   * Lets many holders leave for the price of one scan. It may list positions that have moved on, and is dropped after as
   * many changes as the scan had steps, so that steady delivery does not pay for it.
   */
  #byHolder: Map<Holder, Position[]> | undefined;
  #indexChangesLeft = 0;

  get count(): number {
    return this.#held.size;
  }

  has(position: Position): boolean {
    return this.#held.has(position);
  }

  deadlineOf(position: Position): number | undefined {
    return this.#held.get(position)?.deadlineMs;
  }

  holderOf(position: Position): Holder | undefined {
    return this.#held.get(position)?.holder;
  }

  /** Begins a handout; then {@link add} each of its messages (at least one). */
  open(holder: Holder, deadlineMs: number | undefined): Handout<Holder> {
    const handout: Handout<Holder> = { holder, deadlineMs, isRenewed: false, isExtended: false, key: undefined, positions: [], outstandingCount: 0 };
    if (deadlineMs !== undefined) {
      const own = this.#deadlines.get(holder);
      if (own === undefined) this.#deadlines.set(holder, { handouts: [handout], emptyCount: 0 });
      // The last place, except before extended handouts, and for the messages of a batch that is split after it went out.
      else own.handouts.splice(own.handouts.findLastIndex((one) => (one.deadlineMs ?? 0) <= deadlineMs) + 1, 0, handout);
    }
    return handout;
  }

  add(position: Position, handout: Handout<Holder>): void {
    this.#held.set(position, handout);
    this.#index(position, handout);
    this.#ageIndex();
    handout.outstandingCount++;
    if (handout.deadlineMs !== undefined) handout.positions.push(position);
  }

  /** Ends the outstanding state of one message; returns who held it, or undefined when nobody did. */
  remove(position: Position): Holder | undefined {
    const handout = this.#held.delete(position);
    if (handout === undefined) return undefined;
    this.#ageIndex();
    handout.outstandingCount--;
    if (handout.deadlineMs !== undefined) this.#tidy(handout);
    return handout.holder;
  }

  forEach(visit: (position: Position) => void): void {
    this.#held.forEach(visit);
  }

  /** In position order. */
  heldBy(holder: Holder): Position[] {
    if (this.count === 0) return [];
    if (this.#byHolder === undefined) {
      this.#byHolder = new Map();
      this.#indexChangesLeft = this.count;
      this.#held.forEach((position, handout) => void this.#index(position, handout));
    }
    const held = (this.#byHolder.get(holder) ?? []).filter((position) => this.holderOf(position) === holder).sort(comparePositions);
    return held.filter((position, at) => at === 0 || comparePositions(position, held[at - 1] as Position) !== 0);
  }

  #index(position: Position, { holder }: Handout<Holder>): void {
    const positions = this.#byHolder?.get(holder);
    if (positions === undefined) this.#byHolder?.set(holder, [position]);
    else positions.push(position);
  }

  #ageIndex(): void {
    if (this.#byHolder !== undefined && --this.#indexChangesLeft <= 0) this.#byHolder = undefined;
  }

  /** Postpones the deadline of what the holder has got since the last call. */
  renew(holder: Holder, deadlineMs: number): void {
    const handouts = this.#deadlines.get(holder)?.handouts ?? [];
    for (const handout of handouts.slice(handouts.findLastIndex(({ isRenewed, isExtended }) => isRenewed && !isExtended) + 1)) {
      handout.deadlineMs = Math.max(handout.deadlineMs ?? 0, deadlineMs);
      handout.isRenewed = true;
    }
  }

  /** Postpones the deadline of one message, if it has an earlier one. */
  extend(position: Position, deadlineMs: number): void {
    const old = this.#held.get(position);
    if (old?.deadlineMs !== undefined && old.deadlineMs < deadlineMs) this.setDeadline(position, deadlineMs);
  }

  setDeadline(position: Position, deadlineMs: number, key?: string): void {
    const old = this.#held.get(position);
    if (old === undefined) return;
    this.remove(position);
    this.add(position, Object.assign(this.open(old.holder, deadlineMs), { isRenewed: true, isExtended: true, key: key ?? old.key }));
  }

  /** Takes back what passed its deadline; `timedOut` is called per message and must not call back into this. */
  removeDue(nowMs: number, timedOut: (position: Position, handout: Handout<Holder>) => void): void {
    for (const [holder, own] of this.#deadlines) {
      let done = 0;
      while (done < own.handouts.length && isOver(own.handouts[done]!, nowMs)) {
        const handout = own.handouts[done++]!;
        if (handout.outstandingCount === 0) own.emptyCount--;
        for (const position of handout.positions) {
          // It may have been given back and handed out again since: then the later deadline counts.
          if (this.#held.get(position) !== handout) continue;
          this.#held.delete(position);
          timedOut(position, handout);
        }
      }
      if (done === own.handouts.length) this.#deadlines.delete(holder);
      else if (done > 0) own.handouts.splice(0, done);
    }
  }

  /** The earliest deadline, or undefined when nothing has one. */
  get nextDeadlineMs(): number | undefined {
    let next: number | undefined;
    for (const own of this.#deadlines.values()) {
      const first = own.handouts.find((handout) => handout.outstandingCount > 0)?.deadlineMs;
      if (first !== undefined && (next === undefined || first < next)) next = first;
    }
    return next;
  }

  /** Keeps memory in proportion to what is outstanding, however long the ack timeout. */
  #tidy(handout: Handout<Holder>): void {
    if (handout.outstandingCount > 0) {
      if (handout.positions.length > 2 * handout.outstandingCount) {
        handout.positions = handout.positions.filter((position) => this.#held.get(position) === handout);
      }
      return;
    }
    handout.positions = [];
    const own = this.#deadlines.get(handout.holder);
    if (own === undefined) return;
    own.emptyCount++;
    if (own.emptyCount === own.handouts.length) this.#deadlines.delete(handout.holder);
    else if (own.emptyCount >= emptyHandoutsMin && own.emptyCount * 2 > own.handouts.length) {
      own.handouts = own.handouts.filter((one) => one.outstandingCount > 0);
      own.emptyCount = 0;
    }
  }
}

function isOver(handout: Handout<unknown>, nowMs: number): boolean {
  return handout.outstandingCount === 0 || (handout.deadlineMs !== undefined && handout.deadlineMs <= nowMs);
}
