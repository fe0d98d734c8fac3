import type { Clock, Timer } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { Tab } from '../shared/presence-update.ts';
import { Roster } from './roster.ts';

/** A client's session. */
export interface Watcher {
  readonly user: string;
  /** It may learn nothing about other users. */
  readonly seesOnlyItself: boolean;
  readonly isWritable: boolean;
  send(octets: string): void;
}

const pauseMsMin = 50;
/** What one topic may send on one broker. Changes are collected for as long as that takes, so a crowd's cost is linear. */
const framesPerMs = 2;
const bytesPerMs = 10_000;
const watchersPerStep = 100;

/** Keeps the watchers of one topic on this broker up to date. All of them get the same frames. */
export class Audience {
  readonly roster: Roster = new Roster((user) => this.#changed(user));
  readonly #clock: Clock;
  /** The account that pays for the next round: that of the latest change. */
  #payer = '';
  readonly #watchers = new Set<Watcher>();
  readonly #privateWatchers = new Map<string, Set<Watcher>>();
  /** These have missed a frame, because their clients did not read. Nothing waits for them. */
  readonly #behind = new Set<Watcher>();
  /** A frame on its way to the watchers, and those that it has yet to reach. Nothing newer may overtake it. */
  #round = { frame: '', due: new Set<Watcher>() };
  #isCountChanged = false;
  #lastCount = 0;
  /** Set from a change until the pause after the last frame is over. */
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  put(tab: Tab, source: object, payer: string): void {
    this.#payer = payer;
    this.roster.put(tab, source);
  }

  /** Sends it a snapshot, and then the changes. */
  add(watcher: Watcher): void {
    const { user, seesOnlyItself } = watcher;
    if (seesOnlyItself) this.#privateWatchers.set(user, (this.#privateWatchers.get(user) ?? new Set<Watcher>()).add(watcher));
    else this.#watchers.add(watcher);
    this.#send(watcher, this.#snapshotFor(watcher));
  }

  remove(watcher: Watcher): void {
    const own = this.#privateWatchers.get(watcher.user);
    if (own?.delete(watcher) && own.size === 0) this.#privateWatchers.delete(watcher.user);
    this.#watchers.delete(watcher);
    this.#behind.delete(watcher);
    this.#round.due.delete(watcher);
  }

  /** Its client reads again. */
  catchUp(watcher: Watcher): void {
    if (!this.#behind.delete(watcher)) return;
    this.#round.due.delete(watcher);
    this.#send(watcher, this.#snapshotFor(watcher));
  }

  /** A client sees its own change without the pause. */
  showOwn(watcher: Watcher): void {
    this.#sendRound(watcher);
    if (this.#watchers.has(watcher)) this.#send(watcher, this.roster.entryOf(watcher.user));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #snapshotFor({ user, seesOnlyItself }: Watcher): string {
    return seesOnlyItself ? this.roster.snapshotOf(user) : this.roster.snapshot();
  }

  #send(watcher: Watcher, frame: string): void {
    if (this.#behind.has(watcher)) return;
    if (watcher.isWritable) watcher.send(frame);
    else this.#behind.add(watcher);
  }

  readonly #sendRound = (watcher: Watcher): void => {
    if (this.#round.due.delete(watcher)) this.#send(watcher, this.#round.frame);
  };

  #changed(user: string): void {
    for (const watcher of this.#privateWatchers.get(user) ?? []) this.#send(watcher, this.roster.snapshotOf(user));
    this.#isCountChanged ||= this.roster.count !== this.#lastCount;
    if (!this.#isClosed) this.#timer ??= this.#clock.after(0, () => void this.#flush());
  }

  async #flush(): Promise<void> {
    if (!this.#isCountChanged && !this.roster.isTouched) {
      this.#timer = undefined;
      return;
    }
    this.#isCountChanged = false;
    this.#lastCount = this.roster.count;
    const frame = this.roster.takeChanges();
    const due = new Set(this.#watchers);
    const pauseMs = Math.max(pauseMsMin, due.size / framesPerMs, (due.size * frame.length) / bytesPerMs);
    this.#round = { frame, due };
    await inSlices(this.#clock, this.#payer, eachInSteps(due, watchersPerStep, this.#sendRound));
    if (!this.#isClosed) this.#timer = this.#clock.after(pauseMs, () => void this.#flush());
  }
}
