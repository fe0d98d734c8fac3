import type { TopicName } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import { inSlices } from '@daybook/runtime/internal';
import { Refused } from '../shared/error-mapping.ts';
import type { Tab } from '../shared/presence-update.ts';
import { Audience, type Watcher } from './audience.ts';
import { presenceLimits } from './limits.ts';

/** The session of a tab that is connected to this broker. */
export interface PresenceSession extends Watcher {
  /** The owner of the account that pays for telling the watchers of its changes. */
  readonly payer: string;
  /** A later connection of the tab has taken its place. It has to end, and to {@link Room.leave}. */
  replaced(): void;
}

/** What the other brokers are told. */
export interface RoomListener {
  changed(room: Room, tab: Tab): void;
  closed(room: Room): void;
}

/** A tab of this broker. It has a session, or a timer for the end of its grace time. */
interface Seat {
  tab: Tab;
  readonly session: PresenceSession;
  timer?: Timer;
}

export const replacedReason = 'a newer connection of this client has replaced this one';

export function keyOf({ user, id }: Pick<Tab, 'user' | 'id'>): string {
  return `${id} ${user}`;
}

/** The presence of one topic on this broker. It exists for as long as it has a tab of its own, or is held. */
export class Room {
  readonly topic: TopicName;
  readonly audience: Audience;
  readonly #clock: Clock;
  readonly #listener: RoomListener;
  readonly #seats = new Map<string, Seat>();
  readonly #openedAtMs: number;
  /** Those that have sent tabs. */
  readonly #sources = new Set<object>();
  #holdsCount = 0;

  constructor(topic: TopicName, clock: Clock, listener: RoomListener) {
    this.topic = topic;
    this.audience = new Audience(clock);
    this.#clock = clock;
    this.#listener = listener;
    this.#openedAtMs = clock.monoMs();
  }

  get ownTabs(): Tab[] {
    return Array.from(this.#seats.values(), ({ tab }) => tab);
  }

  /** A new room knows nothing of a broker that has just failed. The tabs of that one may still return for so long. */
  get settleMs(): number {
    return Math.max(0, Math.ceil(this.#openedAtMs + presenceLimits.brokerGraceMs - this.#clock.monoMs()));
  }

  hold(): void {
    this.#holdsCount++;
  }

  release(): void {
    this.#holdsCount--;
    this.#closeIfUnused();
  }

  /** Throws {@link Refused}. The session is not yet part of the audience. */
  join(tab: Tab, session: PresenceSession): void {
    const { roster } = this.audience;
    const { tabsCount, membersCount } = presenceLimits;
    const known = roster.tabOf(tab.user, tab.id);
    const earlier = this.#seats.get(keyOf(tab));
    const count = roster.tabsCountOf(tab.user);
    if (Math.max(known?.number ?? 0, earlier?.tab.number ?? 0) > tab.number) throw new Refused(409, replacedReason);
    if (known === undefined && count >= tabsCount) throw new Refused(429, `a user may have at most ${tabsCount} connections to a topic's presence`);
    if (count === 0 && roster.count >= membersCount) throw new Refused(429, `a topic's presence may have at most ${membersCount} members`);
    // A tab that returns must not overtake the user's other tabs.
    const seat: Seat = { tab: known !== undefined && known.state === tab.state ? { ...tab, atMs: known.atMs } : tab, session };
    this.#seats.set(keyOf(tab), seat);
    earlier?.timer?.cancel();
    earlier?.session.replaced();
    this.#publish(seat.tab, session);
  }

  set(key: string, session: PresenceSession, state: string): void {
    const seat = this.#seats.get(key);
    if (seat?.session !== session) return;
    seat.tab = { ...seat.tab, state, atMs: this.audience.roster.timeAfter(seat.tab.user, this.#clock.wallMs()) };
    this.#publish(seat.tab, session);
    this.audience.showOwn(session);
  }

  /** When the state of a tab was set. The tab names this time when it returns. */
  setAtMs(key: string): number {
    return this.#seats.get(key)?.tab.atMs ?? 0;
  }

  /** Unless `isForGood`, the tab stays for the grace time. */
  leave(key: string, session: PresenceSession, isForGood: boolean): void {
    this.audience.remove(session);
    const seat = this.#seats.get(key);
    if (seat?.session !== session) return;
    const vacate = (): void => {
      this.#seats.delete(key);
      this.#publish({ ...seat.tab, state: undefined }, session);
      this.#closeIfUnused();
    };
    if (isForGood) vacate();
    else seat.timer = this.#clock.after(presenceLimits.tabGraceMs, vacate);
  }

  /** From another broker, which has the user's account. The user gets a share of its own here too. */
  received(tab: Tab, source: object): void {
    const seat = this.#seats.get(keyOf(tab));
    this.#sources.add(source);
    this.audience.put(tab, source, `member ${this.topic.tenant} ${tab.user}`);
    if (seat !== undefined && seat.tab.number <= tab.number) seat.session.replaced();
  }

  /** Removes the tabs of a broker that has gone silent. */
  drop(source: object): void {
    if (this.#sources.delete(source)) void inSlices(this.#clock, this.topic.tenant, this.audience.roster.drop(source));
  }

  /** Tells nobody. */
  close(): void {
    for (const { timer } of this.#seats.values()) timer?.cancel();
    this.#seats.clear();
    this.audience.close();
  }

  #publish(tab: Tab, { payer }: PresenceSession): void {
    this.audience.put(tab, this, payer);
    this.#listener.changed(this, tab);
  }

  #closeIfUnused(): void {
    if (this.#holdsCount > 0 || this.#seats.size > 0) return;
    this.close();
    this.#listener.closed(this);
  }
}
