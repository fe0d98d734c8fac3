import { type Clock, isWorthRetrying, type Logger } from '@daybook/runtime';
import { outlastEarlierSession } from '../store/earlier-session.ts';
import { clusterErrors, metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { deleteOwnKey, watchOwnKey } from '../store/own-key.ts';
import { paths } from '../store/paths.ts';
import { encodeBookieRecord, type RegisteredBookie } from './bookie-record.ts';

export interface RegistrationOptions {
  clock: Clock;
  logger?: Pick<Logger, 'info' | 'warn'>;
  /** After a lost session somebody else has taken the bookie's id: the bookie must stop. */
  onFailure?: (error: Error) => void;
}

/** A bookie's presence in the cluster. */
export interface BookieRegistration {
  /** False between a lost session and the new registration. */
  readonly isRegistered: boolean;
  /** Resolves when everybody can see it; goes on trying while the store is away. */
  setWritable(isWritable: boolean, isNearlyFull?: boolean): Promise<void>;
  /** Removes the key (or leaves that to the end of the session when the store is away). */
  close(): Promise<void>;
}

/**
 * Registers `bookie` by an ephemeral key, and again after each lost session. When another session holds its key, waits for as long as that of an earlier
 * process can last, then rejects with `CLUSTER_BOOKIE_ID_TAKEN`.
 */
export async function registerBookie(store: MetadataStore, bookie: RegisteredBookie, options: RegistrationOptions): Promise<BookieRegistration> {
  const registration = new StoredRegistration(store, bookie, options);
  await registration.start();
  return registration;
}

const retryMs = 500;

class StoredRegistration implements BookieRegistration {
  readonly #store: MetadataStore;
  #bookie: RegisteredBookie;
  readonly #options: RegistrationOptions;
  readonly #stop = new AbortController();
  #isRegistered = false;
  /** One change of the keys at a time. */
  #last: Promise<unknown> = Promise.resolve();
  #session: Watch | undefined;
  #key: Watch | undefined;
  #wasLost = false;
  #wasNearlyFull = false;

  constructor(store: MetadataStore, bookie: RegisteredBookie, options: RegistrationOptions) {
    this.#store = store;
    this.#bookie = bookie;
    this.#options = options;
  }

  get isRegistered(): boolean {
    return this.#isRegistered;
  }

  async start(): Promise<void> {
    this.#session = this.#store.onSession((state) => {
      if (state === 'lost') {
        this.#wasLost = true;
        this.#isRegistered = false;
        this.#key?.stop();
      } else if (state === 'connected' && this.#wasLost) {
        this.#wasLost = false;
        this.#registerAgain('registered again after a lost metadata session');
      }
    });
    try {
      await this.#inTurn(() => this.#apply());
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  setWritable(isWritable: boolean, isNearlyFull = false): Promise<void> {
    this.#bookie = { ...this.#bookie, isWritable, isNearlyFull };
    return this.#inTurn(() => this.#applyWithPatience());
  }

  async close(): Promise<void> {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    this.#session?.stop();
    this.#key?.stop();
    await this.#last.catch(() => undefined);
    this.#isRegistered = false;
    try {
      for (const path of this.#paths()) await deleteOwnKey(this.#store, path);
    } catch (error) {
      if (!metadataErrors.UNAVAILABLE.is(error) && !metadataErrors.CLOSED.is(error)) throw error;
    }
  }

  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = this.#last.then(task, task);
    this.#last = done.catch(() => undefined);
    return done;
  }

  #registerAgain(text: string): void {
    this.#inTurn(() => this.#applyWithPatience()).then(
      () => this.#options.logger?.info({ bookieId: this.#bookie.bookieId }, text),
      (error) => {
        if (!this.#stop.signal.aborted) this.#options.onFailure?.(error);
      },
    );
  }

  async #applyWithPatience(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        await this.#apply();
        return;
      } catch (error) {
        if (!isWorthRetrying(error) || clusterErrors.BOOKIE_ID_TAKEN.is(error)) throw error;
        this.#options.logger?.warn({ bookieId: this.#bookie.bookieId, err: error }, 'registration failed; retrying');
        await this.#options.clock.sleep(retryMs, this.#stop.signal);
      }
    }
  }

  /** The new key first, then the old one away: during the switch the bookie is in both lists, never in none. */
  async #apply(): Promise<void> {
    const [wanted, other] = this.#paths();
    await this.#waitForOthers(other);
    await this.#put(wanted);
    this.#key?.stop();
    this.#key = watchOwnKey(this.#store, wanted, () => this.#registerAgain('registered again after the registration was deleted'));
    await deleteOwnKey(this.#store, other);
    this.#isRegistered = true;
    const nearlyFull = paths.nearlyFullBookie(this.#bookie.bookieId);
    if (this.#bookie.isNearlyFull) {
      this.#wasNearlyFull = true;
      await this.#put(nearlyFull);
    } else if (this.#wasNearlyFull) await deleteOwnKey(this.#store, nearlyFull);
  }

  #paths(): [wanted: string, other: string] {
    const { bookieId } = this.#bookie;
    const both: [string, string] = [paths.availableBookie(bookieId), paths.readOnlyBookie(bookieId)];
    return this.#bookie.isWritable ? both : [both[1], both[0]];
  }

  async #put(path: string): Promise<void> {
    const value = encodeBookieRecord(this.#bookie);
    for (;;) {
      try {
        await this.#store.put(path, value, 'absent', { ephemeral: true });
        return;
      } catch (error) {
        if (!metadataErrors.EXISTS.is(error)) throw error;
      }
      const found = await this.#store.get(path);
      if (found?.ownEphemeral && found.value.equals(value)) return;
      if (found?.ownEphemeral) await deleteOwnKey(this.#store, path);
      else await this.#waitForOthers(path);
    }
  }

  async #waitForOthers(path: string): Promise<void> {
    const { clock } = this.#options;
    const beganMs = clock.monoMs();
    if (await outlastEarlierSession(this.#store, path, { clock, stop: this.#stop.signal })) return;
    throw clusterErrors.BOOKIE_ID_TAKEN(this.#bookie.bookieId, Math.round(clock.monoMs() - beganMs));
  }
}
