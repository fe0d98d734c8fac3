import { partitionPoint } from '@daybook/runtime/internal';
import { octets } from '../shared/octet-texts.ts';
import type { Tab } from '../shared/presence-update.ts';
import { presenceLimits } from './limits.ts';

const { listedCount } = presenceLimits;

interface Member {
  readonly tabs: Map<string, { readonly tab: Tab; readonly source: object }>;
  state: string;
  /** As it stands in frames. */
  octets: string;
}

export interface MemberRow {
  readonly user: string;
  readonly state: unknown;
  readonly tabsCount: number;
}

/**
 * The members of one topic on all brokers, and the frames that describe them. Frames list the first members by name, so every broker
 * lists the same ones. They are octet texts: one character for each byte of UTF-8.
 */
export class Roster {
  readonly #members = new Map<string, Member>();
  /** Sorted. */
  readonly #names: string[] = [];
  /** Whose entry in the list may have changed since the last {@link takeChanges}. */
  readonly #touched = new Set<string>();
  readonly #changed: (user: string) => void;
  #listed: string | undefined;

  /** `changed`: the user has joined, left or another state. */
  constructor(changed: (user: string) => void) {
    this.#changed = changed;
  }

  get count(): number {
    return this.#names.length;
  }

  /** Whether the list may have changed since the last {@link takeChanges}. */
  get isTouched(): boolean {
    return this.#touched.size > 0;
  }

  tabOf(user: string, id: string): Tab | undefined {
    return this.#members.get(user)?.tabs.get(id)?.tab;
  }

  tabsCountOf(user: string): number {
    return this.#members.get(user)?.tabs.size ?? 0;
  }

  /** A time that wins over the user's other tabs, whatever the clocks of their brokers say. */
  timeAfter(user: string, nowMs: number): number {
    return Math.max(nowMs, ...Array.from(this.#members.get(user)?.tabs.values() ?? [], ({ tab }) => tab.atMs + 1));
  }

  /** Adds, changes or removes a tab, unless a later connection has taken its place. */
  put(tab: Tab, source: object): void {
    const { user, id, number, state } = tab;
    const member = this.#members.get(user) ?? { tabs: new Map(), state: '', octets: '' };
    if ((member.tabs.get(id)?.tab.number ?? 0) > number) return;
    if (state === undefined) member.tabs.delete(id);
    else member.tabs.set(id, { tab, source });
    this.#update(user, member);
  }

  /** Removes the tabs that were last put by `source`, as a sliced job. */
  *drop(source: object): Generator<void, void> {
    let count = 0;
    for (const [user, member] of this.#members) {
      for (const [id, place] of member.tabs) if (place.source === source) member.tabs.delete(id);
      this.#update(user, member);
      if (++count % 100 === 0) yield;
    }
  }

  snapshot(): string {
    this.#listed ??= this.#octetsOf(this.#names.slice(0, listedCount));
    return `{"count":${this.count},"members":[${this.#listed}]}`;
  }

  /** For a watcher that may see only itself. */
  snapshotOf(user: string): string {
    return `{"count":${Number(this.#members.has(user))},"members":[${this.#octetsOf([user])}]}`;
  }

  /** A frame with one user's state, ahead of the other changes. It has no count, which would not fit the watcher's list. */
  entryOf(user: string): string {
    return `{"changed":[${this.#isListed(user) ? this.#octetsOf([user]) : ''}],"left":[]}`;
  }

  /** One frame for all changes since the last call. It is also right for a watcher with a later snapshot. */
  takeChanges(): string {
    const users = [...this.#touched];
    this.#touched.clear();
    // A member whom another has pushed out of the list has not left.
    if (users.length > listedCount || users.some((user) => this.#members.has(user) && !this.#isListed(user))) return this.snapshot();
    const left = octets(JSON.stringify(users.filter((user) => !this.#isListed(user))));
    return `{"count":${this.count},"changed":[${this.#octetsOf(users.filter((user) => this.#isListed(user)))}],"left":${left}}`;
  }

  /** The members whose names follow `after`. */
  page(after: string | undefined, count: number): MemberRow[] {
    const from = after === undefined ? 0 : this.#indexOf(after) + Number(this.#members.has(after));
    return this.#names.slice(from, from + count).map((user) => {
      const { state, tabs } = this.#members.get(user) as Member;
      return { user, state: JSON.parse(state), tabsCount: tabs.size };
    });
  }

  #update(user: string, member: Member): void {
    let latest: Tab | undefined;
    for (const { tab } of member.tabs.values()) if (latest === undefined || isLater(tab, latest)) latest = tab;
    const state = latest?.state ?? '';
    if (state === member.state) return;
    const index = this.#indexOf(user);
    const isNew = member.state === '';
    member.state = state;
    member.octets = octets(`{"user":${JSON.stringify(user)},"state":${state}}`);
    if (isNew) {
      this.#members.set(user, member);
      this.#names.splice(index, 0, user);
    } else if (latest === undefined) {
      this.#members.delete(user);
      this.#names.splice(index, 1);
    }
    if (index < listedCount) {
      // Another member drops out of the list, or moves into it.
      const other = isNew ? this.#names[listedCount] : latest === undefined ? this.#names[listedCount - 1] : undefined;
      this.#touched.add(user).add(other ?? user);
      this.#listed = undefined;
    }
    this.#changed(user);
  }

  #isListed(user: string): boolean {
    return this.#members.has(user) && user <= (this.#names[listedCount - 1] ?? user);
  }

  #octetsOf(users: readonly string[]): string {
    return users.flatMap((user) => this.#members.get(user)?.octets ?? []).join(',');
  }

  /** Where the name is, or belongs. */
  #indexOf(user: string): number {
    return partitionPoint(0, this.count, (index) => (this.#names[index] as string) < user);
  }
}

/** All brokers must agree, also in a tie. */
function isLater(tab: Tab, other: Tab): boolean {
  return tab.atMs === other.atMs ? tab.id > other.id : tab.atMs > other.atMs;
}
