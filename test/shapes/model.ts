import type { Publish, Settings } from './program.ts';

/* The reference model: one log and its subscriptions. Time is counted in days, one for each `advance`. */

export interface Message extends Publish {
  readonly id: number;
  readonly day: number;
  /** How often partitions had been added. Order holds only between two such changes. */
  readonly growthsCount: number;
  /** Nothing has kept it at some time, so it may be missing from the log, or from the compacted view too. */
  mayBeTrimmed: boolean;
  mayBeLost: boolean;
}

/** What a subscription or reader has not acknowledged. */
export class Backlog {
  readonly needed = new Set<Message>();
  /** These may or may not be in it. */
  readonly possible = new Set<Message>();
  /** Delivered to the application, and not acknowledged. */
  readonly received = new Set<Message>();
  /** A client may hold a further copy of these. */
  readonly copies = new Set<Message>();
  isConnected = false;
  isOrdered = true;
  hasDelays = false;

  /** Starts again with these messages. */
  reset(messages: readonly Message[]): void {
    for (const set of [this.needed, this.possible, this.received]) set.clear();
    for (const message of messages) (message.mayBeTrimmed ? this.possible : this.needed).add(message);
  }

  allowCopies(): void {
    if (this.isConnected) for (const message of [...this.needed, ...this.possible]) this.copies.add(message);
  }

  disconnect(): void {
    this.isConnected = false;
    this.received.clear();
    this.copies.clear();
  }

  /** The messages that must still arrive. */
  awaited(day: number): Message[] {
    return [...this.needed].filter((message) => !this.received.has(message) && !(this.#isDelayed(message) && message.day === day));
  }

  /** Throws if the message must not arrive now. False for a further copy. */
  receive(message: Message, day: number): boolean {
    if (this.received.has(message) || !(this.needed.has(message) || this.possible.has(message))) {
      if (this.copies.has(message)) return false;
      throw new Error(`unexpected message: ${message.id}`);
    }
    if (this.#isDelayed(message) && message.day === day) throw new Error(`a delayed message came early: ${message.id}`);
    const overtaken = this.awaited(day).find(
      (other) => other.id < message.id && other.key === message.key && other.growthsCount === message.growthsCount && !this.#isDelayed(other),
    );
    if (this.isOrdered && overtaken !== undefined) throw new Error(`out of order: ${message.id} before ${overtaken.id}`);
    this.received.add(message);
    return true;
  }

  acknowledge(message: Message): void {
    for (const set of [this.needed, this.possible, this.received]) set.delete(message);
  }

  release(message: Message): void {
    if (this.needed.delete(message)) this.possible.add(message);
  }

  /** The broker acknowledges them, perhaps after it has delivered them. */
  drop(isDropped: (message: Message) => boolean): void {
    for (const message of [...this.needed, ...this.possible].filter(isDropped)) {
      this.acknowledge(message);
      if (this.isConnected) this.copies.add(message);
    }
  }

  #isDelayed({ kind }: Message): boolean {
    return this.hasDelays && kind === 'delayed';
  }
}

export class Model {
  readonly messages: Message[] = [];
  readonly subscriptions = new Map<string, Backlog>();
  readonly readers = new Set<Backlog>();
  day = 0;
  growthsCount = 0;
  isCompacted: boolean;
  /** How many messages existed at the last compaction. */
  compactedCount = 0;
  isTerminated = false;
  readonly #settings: Settings;

  constructor(settings: Settings) {
    this.#settings = settings;
    this.isCompacted = settings.isCompacted === true;
  }

  publish(publish: Publish): Message {
    const message = { ...publish, id: this.messages.length, day: this.day, growthsCount: this.growthsCount, mayBeTrimmed: false, mayBeLost: false };
    this.messages.push(message);
    for (const backlog of [...this.subscriptions.values(), ...this.readers]) backlog.needed.add(message);
    return message;
  }

  /** Creates a subscription unless it exists, or a reader. */
  open(name: string | undefined, start: 'earliest' | 'latest'): Backlog {
    let backlog = this.subscriptions.get(name ?? '');
    if (backlog !== undefined) return backlog;
    backlog = new Backlog();
    backlog.reset(start === 'earliest' ? this.messages : []);
    if (name === undefined) this.readers.add(backlog);
    else this.subscriptions.set(name, backlog);
    return backlog;
  }

  advance(): void {
    this.day++;
    for (const [name, backlog] of this.subscriptions) {
      if (this.#settings.hasSubscriptionExpiry && !backlog.isConnected) this.subscriptions.delete(name);
      if (this.#settings.expiry !== undefined) backlog.drop((message) => this.#isOld(message));
    }
  }

  /** Notes what may be removed by now. Call it after every step. */
  age(): void {
    const { expiry, retention } = this.#settings;
    const subscriptions = [...this.subscriptions.values()];
    for (const message of this.messages) {
      // Old messages that a new subscription or a seek has brought back expire within a minute.
      if (expiry !== undefined && this.#isOld(message)) for (const backlog of subscriptions) backlog.release(message);
      const isRetained = retention === 'unlimited' || (retention === 'limited' && !this.#isOld(message));
      if (isRetained || subscriptions.some(({ needed }) => needed.has(message))) continue;
      message.mayBeTrimmed = true;
      message.mayBeLost ||= !this.isCompacted;
      for (const reader of this.readers) reader.release(message);
    }
  }

  /** Whether the topic must give all of its space back. */
  get isDisposable(): boolean {
    const isUnused = ({ needed, possible }: Backlog): boolean => needed.size + possible.size === 0;
    return !this.isCompacted && this.messages.every(({ mayBeTrimmed }) => mayBeTrimmed) && [...this.subscriptions.values()].every(isUnused);
  }

  /** How a table of message ids by key differs from the right one. A subscription can lose old messages that are not in the view yet. */
  tableFault(idOf: (key: string) => number | undefined, { isSubscription = false } = {}): string | undefined {
    for (const message of new Map(this.messages.map((one) => [one.key, one])).values()) {
      const { key, id, kind, mayBeLost } = message;
      const mayExpire = isSubscription && this.#settings.expiry !== undefined && this.#isOld(message) && id >= this.compactedCount;
      if (mayBeLost || mayExpire || idOf(key) === (kind === 'tombstone' ? undefined : id)) continue;
      return `${kind === 'tombstone' ? 'a deleted key is back' : 'a key lacks its last value'}: ${key} has ${idOf(key)}, and its last message is ${id}`;
    }
    return undefined;
  }

  #isOld({ day }: Message): boolean {
    return this.day - day >= 2;
  }
}
