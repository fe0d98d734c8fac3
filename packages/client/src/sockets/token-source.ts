import { ClientError } from '../base/errors.js';
import { within } from '../base/time-limit.js';
import type { ClientOptions } from '../base/types.js';

/** How long the first call of a token function may take. It doubles with each call that takes longer. */
const requestMsMax = 10_000;
const requestMsMin = 1_000;

interface Request {
  readonly token: Promise<string | undefined>;
  readonly deadlineMs: number;
  /** Set once it has succeeded. */
  doneAtMs?: number;
}

/** The client's token. Its function may fail, hang or return something else, and all who connect together share one call. */
export class TokenSource {
  /** Whether the next call may bring another token. */
  readonly isRenewable: boolean;
  readonly #given: ClientOptions['token'];
  readonly #requestMs: number;
  #latest: Request | undefined;
  #timeoutsCount = 0;

  constructor(given: ClientOptions['token'], timeoutMs: number) {
    this.isRenewable = typeof given === 'function';
    this.#given = given;
    this.#requestMs = Math.max(requestMsMin, Math.min(requestMsMax, timeoutMs));
  }

  /** A call of its own, without a time limit. */
  async request(): Promise<string | undefined> {
    const given = this.#given;
    if (typeof given !== 'function') return given;
    const token: unknown = await given();
    if (token === undefined) return undefined;
    if (typeof token === 'string' && /^[ -~]*$/.test(token.trim())) return token.trim();
    throw new ClientError('UNREACHABLE', 'the token function did not return a token');
  }

  /** The token of the call in progress, of one that has ended within `ageMsMax`, or of a new one. Only the function's own `REFUSED` is final. */
  async shared(ageMsMax: number, signal: AbortSignal): Promise<string | undefined> {
    if (!this.isRenewable) return this.#given as string | undefined;
    const nowMs = performance.now();
    const { doneAtMs, deadlineMs = 0 } = this.#latest ?? {};
    if (nowMs >= (doneAtMs === undefined ? deadlineMs : doneAtMs + ageMsMax))
      this.#latest = { token: this.request(), deadlineMs: nowMs + this.#requestMs * 2 ** this.#timeoutsCount };
    const request = this.#latest as Request;
    try {
      const token = await within(request.token, { timeoutMs: Math.max(1, request.deadlineMs - nowMs), signal }, () => 'the token function timed out');
      request.doneAtMs ??= performance.now();
      this.#timeoutsCount = 0;
      return token;
    } catch (cause) {
      const isKnown = cause instanceof ClientError && cause.status === undefined && ['TIMEOUT', 'UNREACHABLE', 'REFUSED'].includes(cause.code);
      if (this.#latest === request) {
        this.#latest = undefined;
        if (isKnown && cause.code === 'TIMEOUT') this.#timeoutsCount = Math.min(4, this.#timeoutsCount + 1);
      }
      throw isKnown ? cause : new ClientError('UNREACHABLE', `the token function failed: ${cause}`, undefined, { cause });
    }
  }
}

/** What a JSON Web Token says, unverified. Other tokens say nothing. */
export function claimsOf(token = ''): Record<string, unknown> {
  try {
    return Object(JSON.parse(atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'))));
  } catch {
    return {};
  }
}
