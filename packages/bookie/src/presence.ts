import type { Departure, RegisteredBookie } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { BookieMetadata, Registration } from './bookie-api.ts';
import { bookieErrors } from './errors.ts';

export interface PresenceOptions {
  logger: Logger;
  /** The cluster wants the bookie to leave, and how far that is; undefined: it stays. */
  onDeparture(departure: Departure | undefined): void;
}

/** This bookie's membership: what the cluster is told about it, and whether the cluster still wants it. */
export class Presence {
  readonly #metadata: BookieMetadata | undefined;
  readonly #options: PresenceOptions;
  #registration: Registration | undefined;
  #departure: { stop(): void } | undefined;
  #told = { isWritable: false, isNearlyFull: false };
  /** Counts the questions about the departure: the answer to an earlier one may come later, and is old then. */
  #asked = 0;
  #isClosed = false;

  constructor(metadata: BookieMetadata | undefined, options: PresenceOptions) {
    this.#metadata = metadata;
    this.#options = options;
  }

  /**
   * Before it registers. Who starts a bookie wants it: the mark of a scale-down is taken away, and then this resolves to true. An operator's wish that it leaves
   * holds over starts.
   */
  async stay(bookieId: BookieId): Promise<boolean> {
    const departures = this.#metadata?.departures;
    this.#departure = departures?.watchOne(bookieId, () => void this.#hear(bookieId));
    const asked = ++this.#asked;
    const found = await departures?.read(bookieId);
    const isBack = found?.reason === 'scale-down';
    if (isBack) {
      await departures?.end(found);
      this.#options.logger.info({ state: found.state }, 'decommissioning was cancelled: this bookie accepts entries again');
    }
    if (asked === this.#asked) this.#options.onDeparture(isBack ? undefined : found);
    return isBack;
  }

  /** Rejects with `BOOKIE_COOKIE_REFUSED` when the bookie was decommissioned while it started. */
  async register(bookie: RegisteredBookie): Promise<void> {
    if (this.#metadata === undefined) return;
    this.#registration = await this.#metadata.register(bookie);
    this.#told = { isWritable: bookie.isWritable, isNearlyFull: false };
    // In this order: who deletes a cookie looks for a registration afterwards, so that one of the two notices the other.
    if ((await this.#metadata.cookies.read(bookie.bookieId)) !== undefined) return;
    throw bookieErrors.COOKIE_REFUSED(
      `bookie ${bookie.bookieId} was decommissioned while it started: its cookie is gone`,
      'Restart it to rejoin the cluster',
    );
  }

  /** Others learn of it later than the bookie itself: until then they are refused, or do not choose it. Nothing before it is registered. */
  tell(isWritable: boolean, isNearlyFull: boolean): void {
    if (this.#registration === undefined || (this.#told.isWritable === isWritable && this.#told.isNearlyFull === isNearlyFull)) return;
    this.#told = { isWritable, isNearlyFull };
    this.#registration.setWritable(isWritable, isNearlyFull).catch((error: unknown) => {
      if (!this.#isClosed) this.#options.logger.error({ error, isWritable }, 'cannot register whether this bookie is writable');
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#departure?.stop();
    await this.#registration?.close();
  }

  async #hear(bookieId: BookieId): Promise<void> {
    const asked = ++this.#asked;
    try {
      const found = await this.#metadata?.departures?.read(bookieId);
      if (!this.#isClosed && asked === this.#asked) this.#options.onDeparture(found);
    } catch (error) {
      // The watch calls again when the store is back.
      if (!this.#isClosed) this.#options.logger.warn({ error }, 'cannot check whether this bookie is being decommissioned');
    }
  }
}
