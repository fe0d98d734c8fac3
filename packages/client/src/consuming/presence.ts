import { badArgument, type ClientError, otherUser } from '../base/errors.ts';
import { Handle, type HandleEvents, HandleStatus } from '../base/handle.ts';
import { checkAgainst } from '../base/options.ts';
import { acceptProxies } from '../base/proxies.ts';
import { encoder } from '../base/text.ts';
import { within } from '../base/time-limit.ts';
import type { CallOptions } from '../base/types.ts';
import { queryText, topicPath } from '../base/url.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { Connection } from '../sockets/connection.ts';

export interface PresenceOptions<T> {
  /** What the others see of this user: any JSON value of at most 1,024 bytes. */
  state?: T;
}

/** How `members` and `count` differ from the last time. */
export interface PresenceChange {
  readonly joined: string[];
  readonly left: string[];
  /** Only above 100 users: those who are no longer among the first 100 by name. They may still be present. */
  readonly unlisted?: string[];
  /** The users that have another state. */
  readonly changed: string[];
  readonly count: number;
}

export interface PresenceEvents extends HandleEvents {
  /** `members` or `count` has changed. */
  change: PresenceChange;
  /** The token is for another user, who joins without a state. */
  reset: undefined;
}

type Snapshot = Pick<Presence, 'members' | 'count'>;

type Entries<T> = readonly { user: string; state: T }[];

interface Frame<T> {
  result?: string;
  user?: string;
  settleMs?: number;
  setAtMs?: number;
  count?: number;
  members?: Entries<T>;
  changed?: Entries<T>;
  left?: string[];
}

const stateBytesMax = 1024;
/** After a longer absence, missing members are not taken to be reconnecting. */
const absenceMsMax = 30_000;

/** Makes the token's user a member of a topic, and keeps the list of its members up to date. */
export class Presence<T = unknown> extends Handle<PresenceEvents> {
  readonly topic: string;
  /** This user's name, as the broker knows it. Empty until it is ready. */
  user = '';
  /** The state of each user; null if it has set none. Above 100 users, the first 100 by name. Each change makes a new map. */
  members: ReadonlyMap<string, T | null> = new Map();
  /** The number of all users. */
  count = 0;
  readonly #brokers: Brokers;
  readonly #status: HandleStatus;
  readonly #connection: Connection;
  /** The broker's list and count. */
  #told = new Map<string, T | null>();
  #toldCount = 0;
  /** After a failover: the users that the new broker has not listed yet, and that may still return. */
  #missing = new Set<string>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #lostAtMs = 0;
  /** The broker has named the user on this socket. Another token may have another user. */
  #isNamed = false;
  #state: string | undefined;
  #calledAtMs = performance.now();
  /** When the state was set, by the broker's clock. The device's own clocks miss its sleep, or may jump. */
  #setAtMs: number | undefined;
  /** The calls of {@link set} that wait to be sent, and for the broker's answer. */
  #unsent: Signal | undefined;
  #sent: Signal | undefined;
  #changed = signal();
  #end: ClientError | 'closed' | undefined;

  /** @internal Made by `client.presence()`. */
  constructor(brokers: Brokers, topic: string, options: PresenceOptions<T>) {
    const status = new HandleStatus('change', 'reset');
    super(status);
    const path = topicPath(topic);
    checkAgainst({ state: 'any' }, 'presence', options);
    this.topic = topic;
    this.#brokers = brokers;
    this.#status = status;
    this.#state = options.state === undefined ? undefined : stateText(options.state);
    brokers.receiving.add(this);
    this.#connection = new Connection(brokers, {
      name: `presence of ${topic}`,
      status,
      topics: [topic],
      path: () =>
        `/ws/v2/presence/${path}${queryText({ state: this.#state, ageMs: Math.round(performance.now() - this.#calledAtMs), setAtMs: this.#setAtMs })}`,
      userChanged: () => this.#forgetUser(),
      opened: () => this.#send(),
      isReady: () => this.#isNamed && this.count > 0,
      message: (data) => this.#received(JSON.parse(String(data))),
      lost: () => {
        this.#lostAtMs = performance.now();
        this.#isNamed = false;
        clearTimeout(this.#timer);
        this.#sent?.resolve(this.#nextSend());
        this.#sent = undefined;
        return false;
      },
      unreachable: () => undefined,
      ended: (error) => this.#finish(error),
    });
  }

  /** Resolves once the user has joined, and `members` has its first snapshot. */
  async ready(options?: CallOptions): Promise<void> {
    await this.#connection.ready(options);
  }

  /** Replaces this user's state. Of calls that come faster than the broker takes them, only the last is sent. */
  async set(state: T, options: CallOptions = {}): Promise<void> {
    const caller = this.#connection.caller();
    this.#state = stateText(state);
    this.#calledAtMs = performance.now();
    if (this.#end === undefined) {
      const confirmed = this.#nextSend();
      this.#send();
      await within(confirmed, { timeoutMs: this.#brokers.timeoutMs, ...options }, () => `the state is not set yet${this.#connection.trouble}`);
      if (caller !== this.#connection.caller()) throw otherUser();
    }
    if (typeof this.#end === 'object') throw this.#end;
  }

  /** Yields first all members as `joined`, and then what has changed since the last item, until it is closed. */
  async *changes(): AsyncGenerator<PresenceChange, void, undefined> {
    let before: Snapshot = { members: new Map(), count: 0 };
    while (this.#end === undefined) {
      const change = changeBetween(before, this);
      before = { members: this.members, count: this.count };
      if (change === undefined) await this.#changed.promise;
      else yield change;
    }
    if (this.#end !== 'closed') throw this.#end;
  }

  /** The user leaves at once, unless it has another tab. */
  async close(): Promise<void> {
    this.#finish('closed');
    await this.#connection.close();
  }

  #forgetUser(): void {
    this.#unsent?.resolve();
    this.#state = this.#setAtMs = this.#unsent = undefined;
    this.user = '';
    this.#told.clear();
    this.#toldCount = 0;
    this.#show(true);
    this.#status.notify('reset');
  }

  #nextSend(): Promise<void> {
    this.#unsent ??= signal();
    return this.#unsent.promise;
  }

  #send(): void {
    const { socket } = this.#connection;
    if (socket === undefined || this.#sent !== undefined || this.#unsent === undefined) return;
    this.#sent = this.#unsent;
    this.#unsent = undefined;
    socket.send(`{"state":${this.#state}}`);
  }

  #received({ result, user, settleMs = 0, setAtMs, count = this.#toldCount, members, changed = members ?? [], left = [] }: Frame<T>): void {
    if (this.#end !== undefined) return;
    this.#setAtMs = setAtMs ?? this.#setAtMs;
    if (result !== undefined) {
      this.#sent?.resolve();
      this.#sent = undefined;
      this.#send();
      return;
    }
    if (user !== undefined) {
      this.user = user;
      this.#isNamed = true;
      this.#missing = new Set(settleMs > 0 && performance.now() - this.#lostAtMs < absenceMsMax ? this.members.keys() : []);
      if (this.#missing.size > 0) this.#timer = setTimeout(() => this.#show(true), settleMs);
      this.#connection.release();
      return;
    }
    if (members !== undefined) this.#told.clear();
    for (const name of left) {
      this.#told.delete(name);
      this.#missing.delete(name);
    }
    for (const { user: name, state } of changed) {
      const known = this.members.get(name);
      this.#told.set(name, JSON.stringify(known) === JSON.stringify(state) ? (known as T) : state);
    }
    this.#toldCount = count;
    this.#show(false);
  }

  #show(isSettled: boolean): void {
    const missing = this.#missing;
    const isSample = this.count > this.members.size;
    // A list of only some members is not the same until all are back.
    if (isSettled || (isSample && this.#toldCount >= this.count)) missing.clear();
    if (isSample && missing.size > 0) return;
    const members = new Map(this.#told);
    for (const user of missing) {
      if (members.has(user)) missing.delete(user);
      else members.set(user, this.members.get(user) as T);
    }
    const before = { members: this.members, count: this.count };
    this.members = members;
    this.count = this.#toldCount + missing.size;
    this.#connection.release();
    this.#changed.resolve();
    this.#changed = signal();
    const change = changeBetween(before, this);
    if (change !== undefined) this.#status.emit('change', change);
  }

  #finish(end: ClientError | 'closed'): void {
    this.#end ??= end;
    clearTimeout(this.#timer);
    this.#brokers.receiving.delete(this);
    for (const waiting of [this.#changed, this.#sent, this.#unsent]) waiting?.resolve();
  }
}

acceptProxies(Presence);

function changeBetween({ members: old, count: oldCount }: Snapshot, { members, count }: Snapshot): PresenceChange | undefined {
  const users = [...members.keys()];
  const joined = users.filter((user) => !old.has(user));
  const gone = [...old.keys()].filter((user) => !members.has(user));
  const unlisted = count > users.length ? gone.filter((user) => users.every((listed) => listed < user)) : [];
  const left = gone.filter((user) => !unlisted.includes(user));
  const changed = users.filter((user) => old.has(user) && old.get(user) !== members.get(user));
  if (joined.length + gone.length + changed.length === 0 && count === oldCount) return undefined;
  return { joined, left, changed, count, ...(unlisted.length > 0 && { unlisted }) };
}

interface Signal {
  readonly promise: Promise<void>;
  resolve(after?: Promise<void>): void;
}

function signal(): Signal {
  let resolve: Signal['resolve'] = () => {};
  const promise = new Promise<void>((given) => {
    resolve = given;
  });
  return { promise, resolve };
}

function stateText(state: unknown): string {
  const text = JSON.stringify(state);
  if (text === undefined || encoder.encode(text).length > stateBytesMax)
    throw badArgument(`a state must be a JSON value of at most ${stateBytesMax} bytes`);
  return text;
}
