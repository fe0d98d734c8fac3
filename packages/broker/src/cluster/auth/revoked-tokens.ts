import { paths, type Watch } from '@daybook/metadata';
import type { BrokerContext } from '../../common/broker-context.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { changeRecord, readRecord } from '../policies/records.ts';

/** They are one record, which every broker holds in memory. */
const countMax = 10_000;
/** Up to this many, expired entries stay. */
const keptCount = 1000;
/** The largest `tokenAllowedClockSkewSeconds`. */
const clockSkewMaxS = 3600;
/** No token has this id. Its value is the latest expiry among the dropped entries. Persisted. */
const droppedKey = '';
const retryMs = 500;

type Expiries = Record<string, number>;

/**
 * Tokens that are refused before they expire, as the whole cluster sees them. No revocation depends on a clock: once an
 * entry is dropped, every token that expires no later is refused.
 */
export class RevokedTokens {
  readonly #parts: BrokerContext;
  readonly #changed: () => void;
  /** Only grows, so that a late read or restored metadata revives no token. */
  readonly #ids = new Set<string>();
  #droppedUpToS = Number.NEGATIVE_INFINITY;
  #watch: Watch | undefined;
  #isClosed = false;

  constructor(parts: BrokerContext, changed: () => void) {
    this.#parts = parts;
    this.#changed = changed;
  }

  /** Resolves when they are known: before that nobody may come in. */
  async start(): Promise<void> {
    this.#watch = this.#parts.store.watch(paths.revokedTokens, () => void this.#look());
    this.#learn(await this.#read());
  }

  close(): void {
    this.#isClosed = true;
    this.#watch?.stop();
  }

  has(tokenId: string, expiresAtS = Number.POSITIVE_INFINITY): boolean {
    return this.#ids.has(tokenId) || expiresAtS <= this.#droppedUpToS;
  }

  /** Each with the second since 1970 when it would have expired. */
  async list(): Promise<Readonly<Expiries>> {
    return Object.fromEntries(Object.entries(await this.#read()).filter(([id, expiresAtS]) => id !== droppedKey && !this.#hasExpired(expiresAtS)));
  }

  /** `AUTH_TOO_MANY_REVOKED`. */
  async add(tokenId: string, expiresAtS: number): Promise<void> {
    await changeRecord(this.#parts.store, paths.revokedTokens, (before) => this.#with(before as Expiries, tokenId, expiresAtS), {});
    this.#learn({ [tokenId]: expiresAtS });
  }

  #with({ [droppedKey]: droppedUpToS, ...before }: Expiries, tokenId: string, expiresAtS: number): Expiries {
    const entries = new Map(Object.entries(before));
    entries.set(tokenId, Math.max(expiresAtS, entries.get(tokenId) ?? 0));
    const expired = entries.size <= keptCount ? [] : [...entries].filter(([id, atS]) => id !== tokenId && this.#hasExpired(atS));
    // Two at a time shrink the record, and limit what a clock that is far ahead can refuse.
    const dropped = expired.sort(([, a], [, b]) => a - b).slice(0, 2);
    for (const [id] of dropped) entries.delete(id);
    if (entries.size > countMax) throw authErrors.TOO_MANY_REVOKED(countMax);
    if (dropped.length > 0 || droppedUpToS !== undefined) entries.set(droppedKey, Math.max(droppedUpToS ?? 0, ...dropped.map(([, atS]) => atS)));
    return Object.fromEntries(entries);
  }

  #hasExpired(expiresAtS: number): boolean {
    return expiresAtS + clockSkewMaxS < this.#parts.clock.wallMs() / 1000;
  }

  async #read(): Promise<Expiries> {
    return ((await readRecord(this.#parts.store, paths.revokedTokens))?.record ?? {}) as Expiries;
  }

  #learn({ [droppedKey]: droppedUpToS = Number.NEGATIVE_INFINITY, ...entries }: Expiries): void {
    for (const id of Object.keys(entries)) this.#ids.add(id);
    this.#droppedUpToS = Math.max(this.#droppedUpToS, droppedUpToS);
    this.#changed();
  }

  async #look(): Promise<void> {
    while (!this.#isClosed) {
      try {
        this.#learn(await this.#read());
        return;
      } catch (error) {
        this.#parts.logger.warn({ error }, 'the revoked tokens cannot be read: trying again');
      }
      await this.#parts.clock.sleep(retryMs);
    }
  }
}
