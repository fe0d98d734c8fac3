import { badArgument, ClientError, isTransient } from '../base/errors.ts';
import { within } from '../base/time-limit.ts';
import type { ClientOptions } from '../base/types.ts';

/** How long the first call of a token function may take. It doubles with each call that takes longer. */
const requestMsMax = 10_000;
const requestMsMin = 1_000;

/** What an HTTP header can hold. */
const headerText = /^[ -~]*$/;

interface Request {
  readonly token: Promise<string | undefined>;
  readonly topics: ReadonlySet<string>;
  readonly deadlineMs: number;
  /** Set once it has succeeded. */
  doneAtMs?: number;
}

/** The client's token. Its function may fail, hang or return something else, and all who connect together share one call. */
export class TokenSource {
  /** Whether the next call may bring another token. */
  readonly isRenewable: boolean;
  /** The topics of each connection. */
  readonly uses = new Set<readonly string[]>();
  readonly #given: ClientOptions['token'];
  readonly #requestMs: number;
  readonly #userSeen: (user: string) => void;
  #latest: Request | undefined;
  #timeoutsCount = 0;
  /** The function has returned a user token without a promise, so it is cheap to ask. */
  #isImmediate = false;

  /** `userSeen` is called for each user token that the function returns. */
  constructor(given: ClientOptions['token'], timeoutMs: number, userSeen: (user: string) => void) {
    this.#userSeen = userSeen;
    this.isRenewable = typeof given === 'function';
    this.#given = typeof given === 'function' ? given : fixedToken(given);
    this.#requestMs = Math.max(requestMsMin, Math.min(requestMsMax, timeoutMs));
  }

  /** A call of its own, without a time limit. */
  async request(): Promise<string | undefined> {
    const given = this.#given;
    if (typeof given !== 'function') return given;
    let token: unknown;
    try {
      token = given({ topics: [...this.#topics()] });
      this.#isImmediate = this.#noteUser(token);
      token = await token;
      if (!this.#isImmediate) this.#noteUser(token);
    } catch (cause) {
      const isKnown = cause instanceof ClientError && cause.status === undefined && (cause.code === 'REFUSED' || isTransient(cause));
      throw isKnown ? cause : new ClientError('NO_TOKEN', `the token function failed: ${cause}`, undefined, { cause });
    }
    if (token === undefined) return undefined;
    if (typeof token === 'string' && headerText.test(token.trim())) return token.trim();
    throw new ClientError('NO_TOKEN', 'the token function did not return a token');
  }

  /** Before a call in a user's name: finds out whether the user has changed, if that takes no waiting. */
  checkUser(): void {
    if (this.#isImmediate) this.request().catch(() => {});
  }

  /** A retry must not reuse the former user's token. */
  forget(): void {
    this.#latest = undefined;
  }

  /** Returns whether it is a user token. */
  #noteUser(token: unknown): boolean {
    const user = typeof token === 'string' ? userOf(token.trim()) : undefined;
    if (user !== undefined) this.#userSeen(user);
    return user !== undefined;
  }

  #topics(): Set<string> {
    return new Set([...this.uses].flat());
  }

  /** The token of the call in progress, of one that has ended within `ageMsMax`, or of a new one. Only the function's own `REFUSED` is final. */
  async shared(ageMsMax: number, signal: AbortSignal, topics: readonly string[] = []): Promise<string | undefined> {
    if (!this.isRenewable) return this.#given as string | undefined;
    const nowMs = performance.now();
    const covers = (request: Request | undefined): boolean => topics.every((topic) => request?.topics.has(topic));
    const { doneAtMs, deadlineMs = 0 } = this.#latest ?? {};
    if (doneAtMs === undefined ? nowMs >= deadlineMs : nowMs >= doneAtMs + ageMsMax || !covers(this.#latest))
      this.#latest = { token: this.request(), topics: this.#topics(), deadlineMs: nowMs + this.#requestMs * 2 ** this.#timeoutsCount };
    const request = this.#latest as Request;
    try {
      const token = await within(request.token, { timeoutMs: Math.max(1, request.deadlineMs - nowMs), signal }, () => 'the token function timed out');
      request.doneAtMs ??= performance.now();
      this.#timeoutsCount = 0;
      if (covers(request)) return token;
    } catch (cause) {
      if (this.#latest === request) {
        this.#latest = undefined;
        if ((cause as ClientError).code === 'TIMEOUT') this.#timeoutsCount = Math.min(4, this.#timeoutsCount + 1);
      }
      throw cause;
    }
    // Calls follow each other, so that a late token cannot replace one that grants more.
    return await this.shared(ageMsMax, signal, topics);
  }
}

/** A token from a file ends with a newline, and may be a `Buffer`. The error does not quote it, because it is a secret. */
function fixedToken(given: unknown): string | undefined {
  if (given === undefined || given === null) return undefined;
  const token = String(given).trim();
  if (headerText.test(token) && !token.startsWith('[object ')) return token;
  throw badArgument('the token must be one line of ASCII text, or a function that returns one');
}

/** All channels of a connection ask for the same token's claims. */
let decoded: { readonly token: string; readonly claims: Record<string, unknown> } | undefined;

/** Undefined for anything but a user token. */
export function userOf(token: string | undefined): string | undefined {
  const { daybook, iss, sub } = claimsOf(token);
  return daybook === undefined ? undefined : JSON.stringify([iss, sub]);
}

/** What a JSON Web Token says, unverified. Other tokens say nothing. */
export function claimsOf(token = ''): Record<string, unknown> {
  try {
    if (decoded?.token !== token)
      decoded = { token, claims: Object(JSON.parse(atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/')))) };
    return decoded.claims;
  } catch {
    return {};
  }
}
