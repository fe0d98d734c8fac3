import { comparePositions, entryId, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { partitionPoint } from '@daybook/runtime/internal';
import { PositionMap } from '../base/position-map.ts';
import { type ReadyMessages, ReadyQueue, type RedeliveryRun } from '../base/ready-messages.ts';

/** Whoever gets messages. */
interface Holder {
  readonly roomCount: number;
}

/** All keys that share a hash. It exists while one of its messages is unacknowledged. */
interface Slot<H> {
  readonly number: number;
  /** Unacknowledged messages that were read. */
  knownCount: number;
  /** Who has `heldCount` of them right now. */
  holder: H | undefined;
  heldCount: number;
  /** The last chunk that the holder has of each incomplete message, by uuid. It keeps the slot until it has the rest. */
  incomplete: Map<string, Position> | undefined;
  /** Those whose turn is still to come, ascending from `head` on, with some that are not any more. */
  queue: Position[];
  head: number;
  queuedCount: number;
  /** When the first one began to wait. */
  waitingSinceMs: number;
  /** Looked up again when `assignment` is an old one. */
  owner: H | undefined;
  assignment: number;
}

/** Messages that wait for one consumer, as the messages before them do. */
export interface KeyWait<H> {
  readonly holder: H;
  readonly messagesCount: number;
  readonly sinceMs: number;
}

/** A message this close behind one that is wanted is read along with it. */
const gapMax = 16;
const slotsComparedMax = 64;
/** No key hashes to it. */
const jointSlot = 0;

/**
 * Keeps the messages of a key in order. A slot belongs to one consumer; when it gets another one, that one waits until the former has settled what it holds.
 * A message that cannot go out is put aside with its slot, so that those behind it can pass. Pure bookkeeping.
 *
 * A batch with several keys goes to one consumer, so their slots join one slot until all of its messages are acknowledged.
 */
export class KeySlots<H extends Holder> implements ReadyMessages {
  /** False: a slot's new owner does not wait for the former one. */
  keepsOrder = true;
  readonly #ownerOf: (slot: number) => H | undefined;
  readonly #nowMs: () => number;
  readonly #slots = new Map<number, Slot<H>>();
  readonly #known = new PositionMap<Slot<H>>();
  readonly #queued = new PositionMap<true>();
  /** Slots with something for a consumer to take, as soon as it has room; some are out of date. */
  readonly #offers = new Map<H, Set<Slot<H>>>();
  /** Ready before it was known which slot they are of: they have to be read first. */
  readonly #unsorted = new ReadyQueue();
  /** The slots whose new messages go to the joint slot. */
  readonly #joined = new Set<number>();
  /** Those of them with earlier messages that the joint slot may have to wait for. */
  readonly #joining = new Set<Slot<H>>();
  #assignment = 0;

  constructor(ownerOf: (slot: number) => H | undefined, nowMs: () => number) {
    this.#ownerOf = ownerOf;
    this.#nowMs = nowMs;
  }

  get size(): number {
    return this.#queued.size + this.#unsorted.size;
  }

  has(position: Position): boolean {
    return this.#queued.has(position) || this.#unsorted.has(position);
  }

  /** Slots have other owners now. */
  reassign(): void {
    this.#assignment++;
    this.#offers.clear();
    for (const slot of this.#slots.values()) this.#offer(slot);
  }

  /** Slot numbers have a new meaning, so what waits is sorted again. Nobody may hold a message. */
  forgetSlots(): void {
    const [known, queued]: [Position[], Position[]] = [[], []];
    this.#known.forEach((position) => void known.push(position));
    this.#queued.forEach((position) => void queued.push(position));
    for (const position of known) this.forget(position);
    for (const position of queued) this.add(position);
  }

  knows(position: Position): boolean {
    return this.#known.has(position);
  }

  /** A batch has keys of all these slots. {@link next} has to follow. */
  join(slotNumbers: Iterable<number>): void {
    for (const number of slotNumbers) {
      const slot = this.#joined.has(number) ? undefined : this.#slots.get(number);
      this.#joined.add(number);
      if (slot === undefined) continue;
      this.#joining.add(slot);
      this.#reassignOne(slot);
    }
  }

  /** Who may have this message now; undefined while it has to wait. */
  next(position: Position, slotNumber: number): H | undefined {
    const slot = this.#slotFor(position, slotNumber);
    const first = this.#firstOf(slot);
    if (first !== undefined && comparePositions(first, position) < 0) return undefined;
    return this.#isFree(slot) ? this.#owner(slot) : undefined;
  }

  /** Whether the message may go to a holder that need not own its slot. */
  admits(position: Position, slotNumber: number, holder: H): boolean {
    const slot = this.#slotFor(position, slotNumber);
    return slot.heldCount === 0 || slot.holder === holder || !this.keepsOrder;
  }

  #slotFor(position: Position, slotNumber: number): Slot<H> {
    return this.#known.get(position) ?? this.#learn(position, this.#joined.has(slotNumber) ? jointSlot : slotNumber);
  }

  gave(position: Position, holder: H, chunk?: { readonly uuid: string; readonly isLeading: boolean }): void {
    const slot = this.#slotOf(position);
    invariant(slot.heldCount === 0 || slot.holder === holder || !this.keepsOrder, 'a key has one consumer at a time');
    slot.holder = holder;
    slot.heldCount++;
    if (chunk?.isLeading) slot.incomplete = (slot.incomplete ?? new Map<string, Position>()).set(chunk.uuid, position);
    else if (chunk !== undefined && slot.incomplete?.delete(chunk.uuid)) this.#offer(slot);
    this.#offerJointAfter(slot);
  }

  /** Its holder has it no longer, whatever the reason. */
  released(position: Position): void {
    const slot = this.#slotOf(position);
    for (const [uuid, last] of slot.incomplete ?? []) if (comparePositions(last, position) === 0) slot.incomplete?.delete(uuid);
    if (--slot.heldCount === 0) slot.holder = undefined;
    if (slot.heldCount === 0 || slot.incomplete?.size === 0) this.#offer(slot);
    this.#offerJointAfter(slot);
  }

  add(position: Position): void {
    const slot = this.#known.get(position);
    if (slot === undefined) {
      this.#unsorted.add(position);
      return;
    }
    if (this.#queued.has(position)) return;
    this.#queued.set(position, true);
    if (slot.queuedCount++ === 0) {
      slot.queue = [position];
      slot.head = 0;
      slot.waitingSinceMs = this.#nowMs();
    } else insert(slot, position);
    this.#offer(slot);
  }

  take(position: Position): boolean {
    if (this.#unsorted.take(position)) return true;
    if (this.#queued.delete(position) === undefined) return false;
    const slot = this.#slotOf(position);
    if (--slot.queuedCount === 0) slot.queue = [];
    return true;
  }

  forget(position: Position): void {
    this.take(position);
    const slot = this.#known.delete(position);
    if (slot === undefined) return;
    if (--slot.knownCount === 0) this.#slots.delete(slot.number);
    else this.#offer(slot);
    this.#offerJointAfter(slot);
    if (slot.knownCount === 0 && slot.number === jointSlot) this.#separate();
  }

  #offerJointAfter(slot: Slot<H>): void {
    const joint = this.#joining.has(slot) ? this.#slots.get(jointSlot) : undefined;
    if (joint !== undefined) this.#offer(joint);
  }

  #separate(): void {
    const slots = [...this.#joined].flatMap((number) => this.#slots.get(number) ?? []);
    this.#joined.clear();
    this.#joining.clear();
    for (const slot of slots) this.#reassignOne(slot);
  }

  #reassignOne(slot: Slot<H>): void {
    slot.assignment = -1;
    this.#offer(slot);
  }

  forEach(visit: (position: Position) => void): void {
    this.#unsorted.forEach(visit);
    this.#queued.forEach(visit);
  }

  /** Consumers take turns. */
  firstRun(countMax: number): RedeliveryRun | undefined {
    const unsorted = this.#unsorted.firstRun(countMax);
    if (unsorted !== undefined) return unsorted;
    for (const [holder, slots] of this.#offers) {
      if (holder.roomCount <= 0) continue;
      this.#offers.delete(holder);
      const first = this.#oldestOf(slots, holder);
      if (first === undefined) continue;
      this.#offers.set(holder, slots);
      return this.#runFrom(first, holder, Math.min(countMax, holder.roomCount));
    }
    return undefined;
  }

  /** Who is waited for, with the longest wait of each. */
  waits(): KeyWait<H>[] {
    const waits = new Map<H, { messagesCount: number; sinceMs: number }>();
    for (const slot of this.#slots.values()) {
      if (slot.queuedCount === 0) continue;
      const owner = this.#owner(slot);
      const holder = this.#isFree(slot) ? owner : (slot.number === jointSlot && this.#awaitedBy(slot)?.holder) || slot.holder;
      if (holder === undefined || (holder === owner && owner.roomCount > 0)) continue;
      const wait = waits.get(holder);
      if (wait === undefined) waits.set(holder, { messagesCount: slot.queuedCount, sinceMs: slot.waitingSinceMs });
      else {
        wait.messagesCount += slot.queuedCount;
        wait.sinceMs = Math.min(wait.sinceMs, slot.waitingSinceMs);
      }
    }
    return [...waits].map(([holder, wait]) => ({ holder, ...wait }));
  }

  #learn(position: Position, slotNumber: number): Slot<H> {
    let slot = this.#slots.get(slotNumber);
    if (slot === undefined) {
      slot = {
        number: slotNumber,
        knownCount: 0,
        holder: undefined,
        heldCount: 0,
        incomplete: undefined,
        queue: [],
        head: 0,
        queuedCount: 0,
        waitingSinceMs: 0,
        owner: undefined,
        assignment: -1,
      };
      this.#slots.set(slotNumber, slot);
    }
    slot.knownCount++;
    this.#known.set(position, slot);
    if (this.#unsorted.take(position)) this.add(position);
    return slot;
  }

  #slotOf(position: Position): Slot<H> {
    const slot = this.#known.get(position);
    invariant(slot !== undefined, 'a message that was handed out has a slot');
    return slot;
  }

  #owner(slot: Slot<H>): H | undefined {
    if (slot.incomplete !== undefined && slot.incomplete.size > 0) return slot.holder;
    if (slot.assignment !== this.#assignment) {
      slot.owner = this.#ownerOf(this.#joined.has(slot.number) ? jointSlot : slot.number);
      slot.assignment = this.#assignment;
    }
    return slot.owner;
  }

  /** Its owner may have a message, room or not. */
  #isFree(slot: Slot<H>): boolean {
    if (slot.number === jointSlot && this.#awaitedBy(slot) !== undefined) return false;
    return slot.heldCount === 0 || !this.keepsOrder || slot.holder === this.#owner(slot);
  }

  /** A joined slot whose earlier messages are still to be delivered, or are with another consumer. */
  #awaitedBy(joint: Slot<H>): Slot<H> | undefined {
    for (const slot of this.#joining) {
      if (slot.queuedCount > 0 || (slot.heldCount > 0 && slot.holder !== this.#owner(joint))) return slot;
      if (slot.knownCount === 0) this.#joining.delete(slot);
    }
    return undefined;
  }

  #offer(slot: Slot<H>): void {
    if (slot.queuedCount === 0) return;
    const owner = this.#owner(slot);
    if (owner === undefined || !this.#isFree(slot)) return;
    const slots = this.#offers.get(owner);
    if (slots === undefined) this.#offers.set(owner, new Set([slot]));
    else slots.add(slot);
  }

  #firstOf(slot: Slot<H>): Position | undefined {
    if (slot.queuedCount === 0) return undefined;
    while (!this.#queued.has(slot.queue[slot.head]!)) slot.head++;
    if (slot.head > 1024) {
      slot.queue = slot.queue.slice(slot.head);
      slot.head = 0;
    }
    return slot.queue[slot.head];
  }

  /** Of those slots that have waited longest; with the oldest first, neighbours are read together. */
  #oldestOf(slots: Set<Slot<H>>, holder: H): Position | undefined {
    let oldest: Position | undefined;
    let oldestSlot: Slot<H> | undefined;
    let seenCount = 0;
    for (const slot of slots) {
      const first = this.#firstOf(slot);
      if (first === undefined || !this.#isFree(slot) || this.#owner(slot) !== holder) {
        slots.delete(slot);
        continue;
      }
      if (oldest === undefined || comparePositions(first, oldest) < 0) {
        oldest = first;
        oldestSlot = slot;
      }
      if (++seenCount === slotsComparedMax) break;
    }
    if (oldestSlot !== undefined && slots.delete(oldestSlot)) slots.add(oldestSlot);
    return oldest;
  }

  #runFrom(first: Position, holder: H, countMax: number): RedeliveryRun {
    let count = 1;
    let wantedCount = 1;
    for (let offset = 1; wantedCount < countMax && offset <= count + gapMax; offset++) {
      if (!this.#isFor({ ledgerId: first.ledgerId, entryId: entryId(first.entryId + offset) }, holder)) continue;
      wantedCount++;
      count = offset + 1;
    }
    return { first, count };
  }

  #isFor(position: Position, holder: H): boolean {
    if (!this.#queued.has(position)) return false;
    const slot = this.#slotOf(position);
    return this.#owner(slot) === holder && this.#isFree(slot);
  }
}

/** Mostly at the end. */
function insert(slot: { queue: Position[]; head: number }, position: Position): void {
  const { queue } = slot;
  if (queue.length === slot.head || comparePositions(queue[queue.length - 1]!, position) <= 0) queue.push(position);
  else
    queue.splice(
      partitionPoint(slot.head, queue.length, (index) => comparePositions(queue[index]!, position) < 0),
      0,
      position,
    );
}
