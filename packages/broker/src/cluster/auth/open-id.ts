import { invariant } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { JSONWebKeySet, JWTVerifyGetKey } from 'jose';
import type { BrokerContext } from '../../common/broker-context.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';

const answerMs = 5000;
const refreshAfterMs = 10 * 60_000;
const refreshWaitMsMax = 1000;
const keysAgeMsMax = 24 * 3_600_000;
/** Between two fetches, so that tokens with unknown keys cannot flood the provider. */
const fetchPauseMs = 1000;
const fetchPauseInOutageMs = 5000;
const fetchPauseWithoutKeysMs = 250;
const otherKey = 'the token was signed with another key';

/**
 * Outside providers whose tokens are taken (OpenID Connect). Each says at a known address where its keys are; they are fetched with the first token, and again when
 * one is signed with a key that is not among them, or they are old.
 */
export class OpenIdIssuers {
  readonly #keys = new Map<string, IssuerKeys>();

  constructor(issuers: readonly string[], parts: BrokerContext) {
    for (const issuer of issuers) this.#keys.set(issuer, new IssuerKeys(issuer, parts));
  }

  /** Whose token it claims to be, if one of these: its keys will tell. */
  async issuerOf(token: string): Promise<string | undefined> {
    if (this.#keys.size === 0) return undefined;
    const { decodeJwt } = await import('jose');
    try {
      const { iss } = decodeJwt(token);
      return iss !== undefined && this.#keys.has(iss) ? iss : undefined;
    } catch {
      return undefined;
    }
  }

  /** The returned function rejects with `AUTH_REFUSED` or `AUTH_ISSUER_UNREACHABLE`. */
  keysOf(issuer: string): JWTVerifyGetKey {
    return this.#named(issuer).find;
  }

  /** The origins that a browser calls to sign in. Only the issuer's own until its discovery document has been read. */
  originsOf(issuer: string): Promise<string[]> {
    return this.#named(issuer).origins();
  }

  #named(issuer: string): IssuerKeys {
    const keys = this.#keys.get(issuer);
    invariant(keys !== undefined, `${issuer} is not a configured issuer`);
    return keys;
  }
}

/** One provider's signing keys. A failed refresh keeps the cached ones, so authentication outlasts an outage. */
class IssuerKeys {
  readonly #issuer: string;
  readonly #parts: BrokerContext;
  #endpoints: Endpoints | undefined;
  #keys: JWTVerifyGetKey | undefined;
  #fetchedAtMs = Number.NEGATIVE_INFINITY;
  #attemptedAtMs = Number.NEGATIVE_INFINITY;
  #fetching: Promise<void> | undefined;
  #fetchesCount = 0;
  /** Why the last fetch failed; undefined after a success. */
  #failure: unknown;

  constructor(issuer: string, parts: BrokerContext) {
    this.#issuer = issuer;
    this.#parts = parts;
  }

  readonly find: JWTVerifyGetKey = async (header, token) => {
    const fetchesBefore = this.#fetchesCount;
    const { errors } = await import('jose');
    const cached = async (): Promise<Awaited<ReturnType<JWTVerifyGetKey>> | undefined> => {
      try {
        return this.#ageMs < keysAgeMsMax ? await this.#keys?.(header, token) : undefined;
      } catch (error) {
        if (error instanceof errors.JWKSNoMatchingKey) return undefined;
        throw error instanceof errors.JOSENotSupported ? authErrors.REFUSED(otherKey) : error;
      }
    };
    if (this.#ageMs >= refreshAfterMs) await this.#refreshBriefly();
    const key = (await cached()) ?? (await this.#refreshAfter(fetchesBefore).then(cached));
    if (key !== undefined) return key;
    // During an outage an unknown key may be a new one, so the client is told to retry.
    throw this.#failure === undefined ? authErrors.REFUSED(otherKey) : authErrors.ISSUER_UNREACHABLE(this.#issuer, { cause: this.#failure });
  };

  async origins(): Promise<string[]> {
    if (this.#ageMs >= refreshAfterMs) await this.#refreshBriefly();
    const urls = [this.#issuer, this.#endpoints?.token_endpoint, this.#endpoints?.revocation_endpoint];
    const origins = urls.flatMap((url) => (typeof url === 'string' && URL.canParse(url) ? new URL(url).origin : []));
    // A host name may contain characters that have a meaning in a Content-Security-Policy.
    return [...new Set(origins)].filter((origin) => /^https?:\/\/[\w.:-]+$/.test(origin));
  }

  get #ageMs(): number {
    return this.#parts.clock.monoMs() - this.#fetchedAtMs;
  }

  /** Waits long enough for a healthy provider to withdraw a key, and not at all for one that is known to be failing. */
  async #refreshBriefly(): Promise<void> {
    const refreshed = this.#refresh();
    if (this.#failure !== undefined) return;
    await within(this.#parts.clock, refreshWaitMsMax, refreshed);
  }

  /** A provider may sign with a key as soon as it is published, so only a fetch that began after a token arrived can refuse it. */
  async #refreshAfter(fetchesBefore: number): Promise<void> {
    await this.#fetching;
    if (this.#fetchesCount > fetchesBefore) return;
    if (this.#failure !== undefined) return await this.#refresh();
    await this.#parts.clock.sleep(Math.max(0, this.#pauseLeftMs));
    await (this.#fetchesCount > fetchesBefore ? this.#fetching : this.#fetchShared());
  }

  get #pauseLeftMs(): number {
    const pauseMs = this.#ageMs >= keysAgeMsMax ? fetchPauseWithoutKeysMs : this.#failure === undefined ? fetchPauseMs : fetchPauseInOutageMs;
    return this.#attemptedAtMs + pauseMs - this.#parts.clock.monoMs();
  }

  async #refresh(): Promise<void> {
    if (this.#pauseLeftMs <= 0) await this.#fetchShared();
  }

  /** Never rejects. */
  #fetchShared(): Promise<void> {
    this.#fetching ??= this.#fetch().finally(() => {
      this.#attemptedAtMs = this.#parts.clock.monoMs();
      this.#fetching = undefined;
    });
    return this.#fetching;
  }

  async #fetch(): Promise<void> {
    const { clock, logger } = this.#parts;
    const issuer = this.#issuer;
    this.#fetchesCount++;
    try {
      const { createLocalJWKSet } = await import('jose');
      const endpoints: Endpoints = await discover(issuer).catch((error: unknown) => this.#endpoints ?? Promise.reject(error));
      this.#endpoints = endpoints;
      this.#keys = createLocalJWKSet((await fetchJson(endpoints.jwks_uri)) as JSONWebKeySet);
      this.#fetchedAtMs = clock.monoMs();
      if (this.#failure !== undefined) logger.info({ issuer }, 'the OpenID provider is available again');
      this.#failure = undefined;
    } catch (error) {
      const reason = reasonOf(error);
      const cachedKeysValidSeconds = Math.max(0, Math.round((keysAgeMsMax - this.#ageMs) / 1000));
      if (reason !== reasonOf(this.#failure)) logger.warn({ issuer, reason, cachedKeysValidSeconds }, "cannot fetch the OpenID provider's keys");
      this.#failure = error;
    }
  }
}

/** From a provider's discovery document. */
interface Endpoints {
  readonly jwks_uri: string;
  readonly token_endpoint?: unknown;
  readonly revocation_endpoint?: unknown;
}

async function discover(issuer: string): Promise<Endpoints> {
  const found = (await fetchJson(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`)) as { issuer?: unknown; jwks_uri?: unknown } | null;
  if (found?.issuer !== issuer) throw new Error(`the discovery document names the issuer ${JSON.stringify(found?.issuer)}`);
  if (typeof found.jwks_uri !== 'string') throw new Error('the discovery document has no jwks_uri');
  return found as Endpoints;
}

async function fetchJson(url: string): Promise<unknown> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(answerMs), redirect: 'error' });
    if (response.ok) return await response.json();
    await response.body?.cancel();
    throw new Error(`HTTP ${response.status}`);
  } catch (cause) {
    throw new Error(`GET ${url}`, { cause });
  }
}

/** `fetch` says only "fetch failed": the refused connection or bad certificate is among the causes. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return '';
  return [error.message || (error as NodeJS.ErrnoException).code, reasonOf(error.cause)].filter(Boolean).join(': ');
}
