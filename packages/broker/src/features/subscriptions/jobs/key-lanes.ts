import { batchMessagesMax, comparePositions, type EntryId, type Position } from '@daybook/proto';
import { LazyMap, partitionPoint } from '@daybook/runtime/internal';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { KeyDemand, KeySlots } from '../../../common/rules/key-slots.ts';
import { PositionMap } from '../base/position-map.ts';

/** A key's further entries are found again in the log. */
export const laneEntriesMax = 64;

/** Undefined stands for the messages without a key. */
export type LaneKey = string | undefined;

/** It exists while its key has a held, waiting or failed message. */
export interface Lane {
  readonly key: LaneKey;
  heldCount: number;
  /** The first waiting message of each of the first entries, ascending. */
  waiting: MessageRef[];
  /** More of them lie in (after, upTo]. */
  overflow: { readonly after: Position; upTo: Position } | undefined;
  /** No later message goes out while one of these is set. */
  blocks: Map<string, MessageRef> | undefined;
}

/**
 * The messages that wait because of their key: behind a failed job, at the key's limit, or for its turn. They count as unread,
 * and memory grows only with the keys. Pure bookkeeping.
 */
export class KeyLanes {
  /** What the queue's other partitions leave of each key's limit. */
  slots: KeySlots | undefined;
  onBlock: ((key: string) => void) | undefined;
  /** With it, keys take turns, and blocks do not apply. */
  #heldMax: number | undefined;
  #keepsOrder: boolean = true;
  readonly #lanes: LazyMap<LaneKey, Lane> = new LazyMap();
  /** The lanes that may have something to deliver, in the order of their turns. */
  readonly #open: LazyMap<Lane, true> = new LazyMap();
  readonly #held: PositionMap<Lane> = new PositionMap();
  /** Entries that have been given their turn. */
  readonly #withTurn: PositionMap<true> = new PositionMap();

  get isFair(): boolean {
    return this.#heldMax !== undefined;
  }

  /** False if every message may go out. */
  get isActive(): boolean {
    return this.isFair || this.#lanes.size > 0;
  }

  get hasOpen(): boolean {
    return this.#open.size > 0 || this.slots?.hasWork === true;
  }

  get holdsJobs(): boolean {
    return this.#held.size > 0;
  }

  get isWaiting(): boolean {
    return [...this.#lanes.values()].some(hasWaiting);
  }

  /** The keys with waiting messages, by what they wait for. */
  get waits(): { blockedKeysCount: number; limitedKeysCount: number } {
    const lanes = [...this.#lanes.values()].filter((lane) => hasWaiting(lane) && !this.#open.has(lane));
    const limitedKeysCount = lanes.filter(({ key }) => key !== undefined && (this.demandOf(key).freeCount <= 0 || this.slots?.isRefused(key))).length;
    return { blockedKeysCount: lanes.filter(({ blocks }) => this.#keepsOrder && blocks?.size).length, limitedKeysCount };
  }

  keys(): string[] {
    return [...this.#lanes.keys()].filter((key) => key !== undefined);
  }

  has(key: string): boolean {
    return this.#lanes.has(key);
  }

  demandOf(key: string): KeyDemand {
    const { heldCount = 0, waiting = [], overflow } = this.#lanes.get(key) ?? {};
    const freeCount = (this.#heldMax ?? Number.POSITIVE_INFINITY) - heldCount;
    const waitingCount = overflow !== undefined || waiting.some(({ batch }) => batch !== undefined) ? freeCount : waiting.length;
    return { heldCount, freeCount, wantedCount: this.isFair ? Math.max(0, Math.min(freeCount, waitingCount)) : 0 };
  }

  changed(key: string): void {
    const lane = this.#lanes.get(key);
    if (lane !== undefined) this.#update(lane);
  }

  configure(heldMax: number | undefined, keepsOrder: boolean): void {
    if (heldMax === this.#heldMax && keepsOrder === this.#keepsOrder) return;
    this.#heldMax = heldMax;
    this.#keepsOrder = keepsOrder;
    for (const lane of this.#lanes.values()) this.#update(lane);
  }

  block(key: string, name: string, ref: MessageRef): void {
    this.onBlock?.(key);
    const lane = this.#laneOf(key);
    lane.blocks = (lane.blocks ?? new Map<string, MessageRef>()).set(name, ref);
  }

  unblock(key: LaneKey, name: string): void {
    const lane = this.#lanes.get(key);
    if (lane?.blocks?.delete(name)) this.#update(lane);
  }

  /** Whether the entry has been given its turn. Call it once for each read of the entry. */
  takeTurn(position: Position): boolean {
    return this.#withTurn.delete(position) === true;
  }

  /** The entry has come back before its job began, so its key has not had its turn. */
  keepTurn({ ledgerId, entryId }: Position): void {
    if (this.isFair) this.#withTurn.set({ ledgerId, entryId }, true);
  }

  /** `takenCount` messages of this key and entry have been admitted before. */
  admits(key: LaneKey, ref: MessageRef, takenCount: number): boolean {
    const lane = this.#lanes.get(key);
    if (takenCount > 0 && this.isFair && this.#open.size > Number(lane !== undefined && this.#open.has(lane))) return false;
    if (lane === undefined) return takenCount < this.#roomOf({ key, heldCount: 0 });
    const isBehind = lane.waiting[0] !== undefined && comparePositions(lane.waiting[0], ref) < 0;
    const isInOverflow = lane.overflow !== undefined && comparePositions(lane.overflow.after, ref) < 0;
    return !isBehind && !isInOverflow && takenCount < this.#roomOf(lane) && !this.#isBlocked(lane, ref);
  }

  /** This message waits, with the later ones of its key and entry. */
  add(key: LaneKey, position: MessageRef): void {
    const lane = this.#laneOf(key);
    const { waiting, overflow } = lane;
    if (overflow !== undefined && comparePositions(position, overflow.after) > 0) {
      if (comparePositions(position, overflow.upTo) > 0) overflow.upTo = position;
      return;
    }
    const at = partitionPoint(0, waiting.length, (index) => comparePositions(waiting[index] as Position, position) < 0);
    waiting.splice(at, Number(at < waiting.length && comparePositions(waiting[at] as Position, position) === 0), position);
    if (waiting.length > laneEntriesMax) {
      const last = waiting.pop() as Position;
      lane.overflow = { after: waiting.at(-1) as Position, upTo: overflow?.upTo ?? last };
    }
    this.#update(lane);
  }

  took(ref: MessageRef, key: LaneKey, isCounted: boolean = this.isFair): void {
    if (!isCounted || key === undefined) return;
    const lane = this.#laneOf(key);
    lane.heldCount++;
    this.#held.set(messageKey(ref), lane);
    this.slots?.took(key);
  }

  released(ref: MessageRef): void {
    const lane = this.#held.size === 0 ? undefined : this.#held.delete(messageKey(ref));
    if (lane === undefined) return;
    lane.heldCount--;
    this.#update(lane);
  }

  /** Takes the next entries, one from each open lane in turn. `empty` lists the lanes that need a {@link refill} first. */
  giveTurns(countMax: number, isWaiting: (position: Position) => boolean): { positions: Position[]; empty: Lane[] } {
    const [positions, empty]: [Position[], Lane[]] = [[], []];
    const counts = new Map<Lane, number>();
    for (const lane of this.#open.keys()) {
      if (positions.length >= countMax) break;
      while (lane.waiting.length > 0 && !isWaiting(lane.waiting[0] as Position)) lane.waiting.shift();
      const count = counts.get(lane) ?? 0;
      const position = this.#isOpen(lane, count) ? lane.waiting.shift() : undefined;
      this.#open.delete(lane);
      if (position !== undefined) {
        positions.push({ ledgerId: position.ledgerId, entryId: position.entryId });
        this.#withTurn.set(position, true);
        // A batch is expensive to read, and may use all of the lane's room.
        counts.set(lane, position.batch === undefined ? count + 1 : Number.POSITIVE_INFINITY);
        this.#open.set(lane, true);
      } else if (lane.waiting.length === 0 && lane.overflow !== undefined) empty.push(lane);
      else counts.set(lane, count);
    }
    for (const lane of counts.keys()) this.#update(lane);
    return { positions, empty };
  }

  /** These are the lane's waiting entries from the start of `overflow` to `upTo`. */
  refill(lane: Lane, overflow: Lane['overflow'], positions: readonly MessageRef[], upTo: Position): void {
    if (this.#lanes.get(lane.key) !== lane) return;
    if (overflow !== undefined && lane.overflow === overflow) {
      lane.overflow = comparePositions(upTo, overflow.upTo) >= 0 ? undefined : { after: upTo, upTo: overflow.upTo };
      for (const position of positions) if (comparePositions(position, overflow.upTo) <= 0) this.add(lane.key, position);
    }
    this.#update(lane);
  }

  /** The log is read again. */
  forgetWaiting(): void {
    this.#withTurn.clear();
    for (const lane of this.#lanes.values()) {
      lane.waiting = [];
      lane.overflow = undefined;
      this.#update(lane);
    }
  }

  clear(): void {
    for (const collection of [this.#lanes, this.#open, this.#held, this.#withTurn]) collection.clear();
  }

  #laneOf(key: LaneKey): Lane {
    const lane = this.#lanes.get(key) ?? { key, heldCount: 0, waiting: [], overflow: undefined, blocks: undefined };
    this.#lanes.set(key, lane);
    return lane;
  }

  #roomOf({ key, heldCount }: Pick<Lane, 'key' | 'heldCount'>): number {
    if (key === undefined || this.#heldMax === undefined) return Number.POSITIVE_INFINITY;
    return Math.min(this.#heldMax - heldCount, this.slots?.roomOf(key) ?? this.#heldMax);
  }

  #isBlocked({ blocks }: Lane, ref: MessageRef): boolean {
    if (!this.#keepsOrder) return false;
    for (const block of blocks?.values() ?? [])
      if ((comparePositions(block, ref) || (block.batch?.index ?? 0) - (ref.batch?.index ?? 0)) < 0) return true;
    return false;
  }

  #isOpen(lane: Lane, givenCount: number): boolean {
    const first = lane.waiting[0] ?? lane.overflow?.after;
    return first !== undefined && givenCount < this.#roomOf(lane) && !this.#isBlocked(lane, first);
  }

  #update(lane: Lane): void {
    if (this.#isOpen(lane, 0)) {
      this.#open.set(lane, true);
      return;
    }
    this.#open.delete(lane);
    if (lane.key !== undefined && hasWaiting(lane) && lane.heldCount < (this.#heldMax ?? 0) && this.#roomOf(lane) === 0) this.slots?.want(lane.key);
    if (lane.heldCount === 0 && !hasWaiting(lane) && !lane.blocks?.size) this.#lanes.delete(lane.key);
  }
}

/** Gives each message of a batch a position of its own. */
function messageKey({ ledgerId, entryId, batch }: MessageRef): Position {
  return { ledgerId, entryId: (entryId * batchMessagesMax + (batch?.index ?? 0)) as EntryId };
}

function hasWaiting({ waiting, overflow }: Lane): boolean {
  return waiting.length > 0 || overflow !== undefined;
}
