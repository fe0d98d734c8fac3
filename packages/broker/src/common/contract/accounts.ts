import type { Watch } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';
import { KeyedSlots, Pacer, recentValues, takeTurn } from '@daybook/runtime/internal';
import { authErrors } from './auth-errors.ts';
import type { Client, UserLimits } from './users.ts';
import { allOf } from './watches.ts';
import type { Work } from './work.ts';

/** A user's connection, which may be dead without the broker knowing. */
export interface UserConnection {
  readonly isEnded: boolean;
  /** Ends it unless its client shows a sign of life soon. */
  probe(): void;
}

/** How much work of each kind one account runs at once, on all topics. Its many readers then weigh as much as one. */
const queueLimits = {
  reads: { slotsMax: 1, holdMaxMs: 50 },
  indexing: { slotsMax: 1, holdMaxMs: 50 },
  historySteps: { slotsMax: 4, holdMaxMs: 5000 },
  pages: { slotsMax: 4, holdMaxMs: 1000 },
  marks: { slotsMax: 16, holdMaxMs: 1000 },
};
type Queues = Record<keyof typeof queueLimits, KeyedSlots>;

/** A user may replace all its connections and sessions in this time, and twice in a burst. */
const turnoverMs = 4000;
/** Low limits of a token do not make it slower than this many in {@link turnoverMs}. */
const turnoverCountMin = 200;
/** Of those that hold no slot. A forgotten one gains a burst. */
const idleAccountsMax = 50_000;

/** What one user holds and causes on this broker. Those who are no users share their tenant's account. */
export class Account implements Work {
  readonly clock: Clock;
  readonly owner: string;
  readonly held = { connections: 0, sessions: 0 };
  /** Those that can be probed, with their slots. */
  connections: readonly (Watch & { readonly connection: UserConnection })[] = [];
  /** New connections, channels and tokens. */
  readonly changes = new Pacer();
  readonly presenceStates = new Pacer();
  readonly #messages = new Pacer();
  readonly #bytes = new Pacer();
  readonly #queues: Queues;

  constructor(clock: Clock, owner: string, queues: Queues) {
    this.clock = clock;
    this.owner = owner;
    this.#queues = queues;
  }

  /** Waits for its share of the CPU. */
  takeTurn(estimatedMs: number): Promise<void> {
    return takeTurn(this.clock, this.owner, estimatedMs);
  }

  inQueue<T>(kind: keyof Queues, work: () => Promise<T>): Promise<T> {
    return this.#queues[kind].run(this.owner, work);
  }

  /** One second's worth passes at once. The message that uses it up is the last one. */
  published(messagesCount: number, bytes: number, { messagesPerSecond, bytesPerSecond }: UserLimits): void {
    const nowMs = this.clock.monoMs();
    const messageMs = 1000 / messagesPerSecond;
    this.#messages.charge(nowMs, messagesCount * messageMs, 1000 - messageMs);
    this.#bytes.charge(nowMs, (1000 * bytes) / bytesPerSecond, 1000);
  }

  /** How long the user's producers have to wait. */
  get publishWaitMs(): number {
    const nowMs = this.clock.monoMs();
    return Math.round(Math.max(this.#messages.debtMs(nowMs), this.#bytes.debtMs(nowMs)));
  }
}

/** The accounts of one broker. Only users have limits on what they hold and change. */
export class Accounts {
  /** By topic. A read of stored messages reserves memory that deliveries share, so few run at once, and one account cannot fill these. */
  readonly topicReads: KeyedSlots;
  readonly #clock: Clock;
  readonly #queues: Queues;
  readonly #holding = new Map<string, Account>();
  readonly #recent = recentValues<Account>(idleAccountsMax);

  constructor(clock: Clock) {
    this.#clock = clock;
    this.topicReads = new KeyedSlots(clock, { slotsMax: 8 });
    this.#queues = Object.fromEntries(Object.entries(queueLimits).map(([kind, limits]) => [kind, new KeyedSlots(clock, limits)])) as Queues;
  }

  /** The account of a tenant, or of another party that is no user. */
  named(owner: string): Account {
    const known = this.#holding.get(owner) ?? this.#recent.get(owner);
    if (known !== undefined) return known;
    const account = new Account(this.#clock, owner, this.#queues);
    this.#recent.set(owner, account);
    return account;
  }

  /** Undefined for a client that is no user. The role tells apart the users of two tenants that have one name. */
  ofUser(client: Client | undefined): Account | undefined {
    return client?.user && this.named(`user ${client.role}`);
  }

  /** Who pays for a client's work on a tenant's topic. */
  of(client: Client, tenant: string): Account {
    return this.ofUser(client) ?? this.named(tenant);
  }

  /** Takes `count` slots or none, until it is stopped. `AUTH_USER_BUSY` also finds the user's dead connections, so that a retry gets their slots. */
  occupy(client: Client, kind: keyof Account['held'], count: number = 1): Watch {
    const { user } = client;
    const account = this.ofUser(client);
    if (user === undefined || account === undefined) return allOf([]);
    const { held, owner } = account;
    if (held[kind] + count > user.limits[kind]) {
      for (const { connection } of account.connections) connection.probe();
      throw authErrors.USER_BUSY(user.name, user.limits[kind], kind);
    }
    held[kind] += count;
    this.#holding.set(owner, account);
    let heldCount = count;
    const stop = (): void => {
      held[kind] -= heldCount;
      if (heldCount > 0 && held.connections + held.sessions === 0 && this.#holding.delete(owner)) this.#recent.set(owner, account);
      heldCount = 0;
    };
    return { stop };
  }

  /** Takes one of the user's connection slots. `AUTH_USER_BUSY`. */
  connect(client: Client, connection: UserConnection): Watch {
    const account = this.ofUser(client);
    if (account === undefined) return allOf([]);
    // A connection that has ended lingers until its client hangs up.
    for (const other of account.connections) if (other.connection.isEnded) other.stop();
    const slot = this.occupy(client, 'connections');
    const stop = (): void => {
      slot.stop();
      account.connections = account.connections.filter((one) => one.connection !== connection);
    };
    account.connections = [...account.connections, { connection, stop }];
    return { stop };
  }

  /** How long the user has to wait before its next change. */
  debtMs(client: Client): number {
    return this.ofUser(client)?.changes.debtMs(this.#clock.monoMs()) ?? 0;
  }

  /** Counts changes, such as a new connection, channel or token, and returns {@link debtMs}. */
  charge(client: Client, count: number = 1): number {
    const { connections = 0, sessions = 0 } = client.user?.limits ?? {};
    const costMs = (count * turnoverMs) / Math.max(turnoverCountMin, connections + sessions);
    return this.ofUser(client)?.changes.charge(this.#clock.monoMs(), costMs, 2 * turnoverMs) ?? 0;
  }
}
