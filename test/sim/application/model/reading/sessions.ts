import type { Client, ClientError, ConnectionEvent, Reader } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import type { Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import type { Topic } from '../topics.ts';
import { Accounts, type Revocation, type Token } from './accounts.ts';

const keepsWorking = defineCheck('live-handle-fails', 'client.md', 'The client also survives sleep, hidden tabs, slow links and wrong clocks');

const keepsSocket = defineCheck('lost-false', 'client.md', 'The client calls it when handles connect, and to renew the token after 80% of its time.');
const closesSockets = defineCheck('close-leaves-socket', 'client.md', 'Close the client at sign-out.');

interface Profile {
  /** A service has none. */
  readonly user?: string;
  readonly tokenSeconds?: number;
  readonly isMultiplexed?: boolean;
}

/** The devices that read. A change of a user's rights reaches those with short-lived tokens first. */
export const profiles: Readonly<Record<string, Profile>> = {
  web1: {},
  web2: { isMultiplexed: false },
  tabAnn1: { user: 'ann', tokenSeconds: 900 },
  tabAnn2: { user: 'ann', tokenSeconds: 10 },
  tabBob: { user: 'bob', tokenSeconds: 10, isMultiplexed: false },
  tabCy1: { user: 'cy', tokenSeconds: 60 },
  tabCy2: { user: 'cy', tokenSeconds: 10 },
};

export interface Who {
  readonly tenant: Tenant;
  /** One of the `profiles`. */
  readonly device: string;
}

export interface Notice {
  readonly kind: ConnectionEvent['kind'];
  readonly of: string;
  readonly atMs: number;
}

/** A token that has expired, or has been revoked or replaced, stops working within this time. */
const graceMs = 2000;
/** The effects of a fault last no longer. */
export const aftermathMs: number = 60_000;

/** One client, with the tokens that it was given and the events that it has reported. */
export class Session {
  readonly device: Device;
  readonly tenant: Tenant;
  readonly client: Client;
  /** It serves one stream of server-sent events, whose token is never renewed. */
  readonly isStream: boolean;
  readonly notices: Notice[] = [];
  readonly tokens: Token[] = [];
  /** Who is signed in. */
  user: string | undefined;
  /** When the program began to close the client. */
  closedMs: number | undefined;
  /** The user has closed the tab. */
  hasLeft: boolean = false;
  /** What the token function does instead of its work. */
  trouble: (() => Promise<string>) | undefined;
  /** Its token function may have returned an expired token. */
  #hadTrouble: boolean = false;
  readonly #world: World;
  readonly #profile: Profile;

  constructor(world: World, { tenant, device }: Who, isStream: boolean) {
    this.isStream = isStream;
    this.#world = world;
    this.#profile = profiles[device] ?? {};
    this.device = world.device(device);
    this.tenant = tenant;
    this.user = this.#profile.user;
    this.client = this.device.client({
      token: this.user === undefined ? world.serviceToken(tenant) : ({ topics }) => this.#askedFor(topics),
      isMultiplexed: this.#profile.isMultiplexed ?? true,
      onConnection: ({ kind, of, error }) => this.notice(kind, of, error?.message),
    });
  }

  get isOver(): boolean {
    return this.closedMs !== undefined || !this.device.isAlive;
  }

  /** The users whose tokens it was given. */
  get users(): string[] {
    return [...new Set(this.tokens.map(({ user }) => user))];
  }

  get hasOneUser(): boolean {
    return this.tokens.every(({ user }) => user === this.user);
  }

  get hasSameRights(): boolean {
    return this.hasOneUser && this.tokens.every(({ rights }) => rights === this.tokens[0]?.rights);
  }

  async token(topics: readonly string[]): Promise<string> {
    if (this.user === undefined) return this.#world.serviceToken(this.tenant);
    const own = topics.filter((topic) => topic.includes(`${this.tenant}/shop/`));
    const token = await this.#world.part(Accounts).issue(this.tenant, this.user, own, this.#profile.tokenSeconds ?? 900);
    this.#world.note(`${this.device.name} gets a token of ${token.user} for ${token.rights} of [${topics}]`);
    this.tokens.push(token);
    await this.device.clock.sleep(1);
    return token.text;
  }

  notice(kind: Notice['kind'], of: string, reason: string = ''): void {
    this.#world.note(`${this.device.name}: ${of}: ${kind} ${reason}`);
    this.notices.push({ kind, of, atMs: this.#world.nowMs });
    // A table view reconnects to reread its topic, and an inbox when another tab has newer rights.
    const isUndisturbed =
      !this.isStream &&
      this.#world.isCalm(0) &&
      this.hasSameRights &&
      !this.mayBeRefused(0) &&
      !/^(producer|transaction)|a newer token|^table view .*\(1013\)/.test(`${of} ${reason}`);
    this.#world.check(keepsSocket, kind !== 'lost' || !isUndisturbed, () => `${of} on ${this.device.name} was lost without a fault: ${reason}`);
  }

  /** Whether a broker may have sent it a message with this key at some time since then. */
  mayShow(key: string | undefined, sinceMs: number): boolean {
    const isLockedOut = ({ confirmedMs, liftingMs }: Revocation): boolean =>
      confirmedMs + graceMs < sinceMs && liftingMs > this.#world.nowMs && this.#world.isCalm(confirmedMs - aftermathMs, sinceMs);
    const works = (token: Token): boolean => token.expiresMs + graceMs > sinceMs && !this.#revocationsOf(token).some(isLockedOut);
    return this.user === undefined || this.tokens.some((token) => allows(token, key) && works(token) && !this.#isReplaced(token, sinceMs));
  }

  /** Whether every token that it may have used since then allows the key. */
  mustShow(key: string | undefined, sinceMs: number): boolean {
    return this.#tokensSince(sinceMs).every((token) => allows(token, key));
  }

  /** Whether any token that it may have used since then allows the key. */
  mayCount(key: string | undefined, sinceMs: number): boolean {
    return this.user === undefined || this.#tokensSince(sinceMs).some((token) => allows(token, key));
  }

  mayBeRefused(sinceMs: number): boolean {
    const isRevoked = (token: Token): boolean => this.#revocationsOf(token).some(({ liftedMs }) => liftedMs + aftermathMs > sinceMs);
    return this.#tokensSince(sinceMs).some((token) => token.rights === 'none' || isRevoked(token));
  }

  /** Calls back when the handle is ready. A handle that has ended tells that in its loop. */
  async whenReady(what: string, topic: Topic, handle: Pick<Reader, 'ready'>, ready: () => void): Promise<void> {
    for (let attempt = 0, sinceMs = this.#world.nowMs; attempt < 100; attempt++) {
      const error = await handle.ready({ timeoutMs: Number.POSITIVE_INFINITY }).catch((cause: ClientError) => cause);
      if (error === undefined) return ready();
      if (!['UNREACHABLE', 'INTERRUPTED', 'NO_TOKEN'].includes(error.code) && error.status !== 401 && error.status !== 503) return;
      this.failed(`${what}.ready()`, topic, sinceMs, error);
      await this.device.clock.sleep(1000);
    }
  }

  /** Checks that a call or a handle, which began then, had a reason to fail. */
  failed(what: string, topic: Topic, sinceMs: number, error: unknown): void {
    const { code, status, message } = error as ClientError;
    const wasDeleted = topic.deletionsMs.some((atMs) => atMs > sinceMs - aftermathMs);
    const isExpected =
      (code === 'CLOSED' && (this.closedMs !== undefined || wasDeleted)) ||
      (code === 'REFUSED' && status === 401 && this.#hadTrouble) ||
      (code === 'REFUSED' && (status === 403 ? this.mayBeRefused(sinceMs) : wasDeleted)) ||
      (code === 'NO_TOKEN' && this.#hadTrouble) ||
      (['TIMEOUT', 'UNREACHABLE', 'INTERRUPTED'].includes(code) && !this.#world.isCalm(sinceMs - aftermathMs));
    this.#world.note(`${what} fails with ${code}: ${message}`);
    const holds = isExpected && error instanceof this.device.library.ClientError;
    this.#world.check(keepsWorking, holds, () => `${what} on ${this.device.name} failed with ${code} ${status ?? ''}: ${message}`);
  }

  #askedFor(topics: readonly string[]): Promise<string> {
    this.#hadTrouble ||= this.trouble !== undefined;
    return this.trouble?.() ?? this.token(topics);
  }

  /** The last of the expired ones counts too, because the device may have slept. */
  #tokensSince(sinceMs: number): Token[] {
    return this.tokens.filter(({ expiresMs }, index) => expiresMs + graceMs > sinceMs || index === this.tokens.length - 1);
  }

  /** What another user's token has fetched is dropped, so it matters when that is shown, and not when it was sent. */
  #isReplaced(token: Token, sinceMs: number): boolean {
    const next = this.tokens.find((one) => one.issuedMs > token.issuedMs && (one.rights !== token.rights || one.user !== token.user));
    if (next === undefined || this.isStream || this.#profile.isMultiplexed === false) return false;
    const untilMs = next.user === token.user ? sinceMs : this.#world.nowMs;
    return next.issuedMs + graceMs < untilMs && this.#world.isCalm(next.issuedMs - aftermathMs, next.issuedMs + graceMs);
  }

  #revocationsOf({ user }: Token): Revocation[] {
    return this.#world.part(Accounts).of(this.tenant, user).revocations;
  }
}

function allows({ rights, user }: Token, key: string | undefined): boolean {
  return rights === 'all' || (rights === 'own' && key === user);
}

/** The clients of the devices that read. */
export class Sessions {
  readonly all: Session[] = [];
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get open(): Session[] {
    return this.all.filter(({ isOver }) => !isOver);
  }

  of(who: Who): Session {
    return this.open.find(({ device, tenant, isStream }) => device.name === who.device && tenant === who.tenant && !isStream) ?? this.add(who, false);
  }

  /** Closes all clients. Nothing of theirs may stay connected. */
  async closeAll(): Promise<void> {
    const world = this.#world;
    const close = (session: Session): Promise<unknown> => {
      session.closedMs ??= world.nowMs;
      return world.whileAlive(session.device, session.client.close());
    };
    await Promise.all(this.all.map(close));
    const connected = (): Session | undefined => this.all.find(({ device }) => world.network.socketsOf(device).length > 0);
    await world.until(() => connected() === undefined, aftermathMs);
    world.check(closesSockets, connected() === undefined, () => `${connected()?.device.name} is still connected after close()`);
  }

  add(who: Who, isStream: boolean): Session {
    const session = new Session(this.#world, who, isStream);
    this.all.push(session);
    return session;
  }
}
