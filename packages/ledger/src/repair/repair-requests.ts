import { type MetadataStore, RepairLocks } from '@daybook/metadata';
import type { BookieId, LedgerId } from '@daybook/proto';
import { type Clock, forEachOf, type Logger, type Random } from '@daybook/runtime';
import { UnderReplication } from './under-replication.ts';

/** Trouble comes in numbers: what is found within this time is told once for each ledger. */
const tellAfterMs = 1_000;
/** A bookie that was away may have missed something of every topic there is, and others need the metadata, too. */
const concurrentMarks = 32;

interface Found {
  readonly bookies: Set<BookieId>;
  isDamaged: boolean;
}

/** Tells repair of ledgers that somebody who repairs nothing himself has found to lack copies, or to have damaged ones. */
export class RepairRequests {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #marks: UnderReplication;
  readonly #found = new Map<LedgerId, Found>();

  constructor({ store, clock, random, logger }: { store: MetadataStore; clock: Clock; random: Random; logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#marks = new UnderReplication({ store, clock, random, locks: new RepairLocks({ store, clock, owner: 'repair requests' }) });
  }

  /** Workers read all of a damaged ledger, and write again what cannot be read. */
  add(ledgerId: LedgerId, { bookieId, isDamaged = false }: { bookieId?: BookieId | undefined; isDamaged?: boolean } = {}): void {
    if (this.#found.size === 0) this.#clock.after(tellAfterMs, () => void this.#tellAll());
    const found = this.#found.getOrInsertComputed(ledgerId, () => ({ bookies: new Set(), isDamaged }));
    found.isDamaged ||= isDamaged;
    if (bookieId !== undefined) found.bookies.add(bookieId);
  }

  async #tellAll(): Promise<void> {
    const all = [...this.#found];
    this.#found.clear();
    await forEachOf(all, concurrentMarks, async ([ledgerId, { bookies, isDamaged }]) => {
      try {
        await this.#marks.mark(ledgerId, [...bookies], { isDamaged, isIncomplete: true });
      } catch (error) {
        this.#logger.warn({ ledgerId, error }, 'cannot request repair of missing or damaged replicas: the next check of all ledgers will find them');
      }
    });
  }
}
