import type { Clock, Random } from '@daybook/runtime';
import type { PresenceReceipt, PresenceUpdate, RoomUpdate, Tab } from '../shared/presence-update.ts';
import { keyOf, type Room } from './room.ts';

export interface LinkParts {
  readonly from: string;
  readonly clock: Clock;
  readonly random: Random;
  call(update: PresenceUpdate): Promise<PresenceReceipt>;
  /** The other broker has nothing to add to this topic for now. */
  answered(topic: string): void;
}

/** What waits to be sent about one topic. */
interface Pending {
  /** The latest of each tab. */
  readonly tabs: Map<string, Tab>;
  asks: boolean;
  isAll: boolean;
}

type State = 'idle' | 'sending' | 'failed' | 'closed';

/** Tabs and topics in one update. */
const itemsMax = 500;

/** Sends this broker's tabs to one other broker. One update is in flight at a time, and changes are merged while they wait. */
export class Link {
  readonly #parts: LinkParts;
  /** The rooms that the other broker has too, or has yet to be asked about. */
  readonly #shared = new Map<string, Room>();
  readonly #pending = new Map<string, Pending>();
  #run: number;
  #serial = 0;
  #state: State = 'idle';

  constructor(parts: LinkParts) {
    this.#parts = parts;
    this.#run = parts.random.u32();
  }

  /** It stays `failed` until the next {@link beat}. */
  get state(): State {
    return this.#state;
  }

  /** The other broker has, or may have, at least one of this broker's rooms. */
  get sharesRooms(): boolean {
    return this.#shared.size > 0;
  }

  /** Sends all tabs of the room, and then their changes. */
  share(room: Room, asks: boolean): void {
    this.#shared.set(room.topic.full, room);
    const pending = this.#pendingOf(room);
    pending.asks ||= asks;
    pending.isAll = true;
    for (const tab of room.ownTabs) pending.tabs.set(keyOf(tab), tab);
    void this.#send();
  }

  unshare({ topic }: Room): void {
    this.#shared.delete(topic.full);
    if (this.#state === 'failed') this.#pending.delete(topic.full);
  }

  changed(room: Room, tab: Tab): void {
    if (this.#state === 'failed' || !this.#shared.has(room.topic.full)) return;
    this.#pendingOf(room).tabs.set(keyOf(tab), tab);
    void this.#send();
  }

  /** Shows that this broker's tabs are still there, or tries again after a failure. */
  beat(): void {
    if (this.#state === 'failed') {
      this.#state = 'idle';
      this.#beginRun();
    } else if (this.#shared.size > 0) void this.#send();
  }

  close(): void {
    this.#state = 'closed';
  }

  #pendingOf({ topic }: Room): Pending {
    return this.#pending.getOrInsertComputed(topic.full, () => ({ tabs: new Map(), asks: false, isAll: false }));
  }

  /** The other broker drops what the last run has sent and this one does not repeat, after the grace time. */
  #beginRun(): void {
    this.#run = this.#parts.random.u32();
    this.#serial = 0;
    for (const room of this.#shared.values()) this.share(room, true);
  }

  async #send(): Promise<void> {
    if (this.#state !== 'idle') return;
    this.#state = 'sending';
    const { from, clock, call, answered } = this.#parts;
    do {
      await new Promise<void>((resolve) => clock.endOfTurn(resolve));
      const receipt = await call({ from, run: this.#run, serial: this.#serial++, rooms: this.#take() }).catch(() => undefined);
      if (this.state !== 'sending') return;
      if (receipt === undefined) {
        this.#state = 'failed';
        this.#pending.clear();
        for (const topic of this.#shared.keys()) answered(topic);
        return;
      }
      if (receipt === null) this.#beginRun();
      // It may have opened such a room since, and asked.
      for (const topic of receipt?.unknownTopics.filter((one) => !this.#pending.get(one)?.isAll) ?? []) {
        this.#shared.delete(topic);
        this.#pending.delete(topic);
        answered(topic);
      }
    } while (this.#pending.size > 0);
    this.#state = 'idle';
  }

  #take(): RoomUpdate[] {
    const rooms: RoomUpdate[] = [];
    let leftCount = itemsMax;
    for (const [topic, pending] of this.#pending) {
      const tabs: Tab[] = [];
      for (const [key, tab] of pending.tabs) {
        pending.tabs.delete(key);
        if (tabs.push(tab) >= leftCount) break;
      }
      const isDone = pending.tabs.size === 0;
      rooms.push({ topic, tabs, asks: pending.asks, completes: pending.isAll && isDone });
      pending.asks = false;
      // What is left of a large room goes behind the others.
      this.#pending.delete(topic);
      if (!isDone) this.#pending.set(topic, pending);
      leftCount -= tabs.length + 1;
      if (leftCount <= 0) break;
    }
    return rooms;
  }
}
