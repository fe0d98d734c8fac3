import { type MetadataStore, paths, type Watch } from '@daybook/metadata';
import { blockStartOf, catchUpIdsMax, type IdShare, isInShare } from '@daybook/metadata/internal';
import type { BookieId } from '@daybook/proto';

/** An id may never get a record, so the next one is watched too. */
const watchedCount = 2;

/** Follows this bookie's share of the new ledger ids. The writable bookies that have a progress key divide the ids among themselves. */
export class KeptIds {
  /** It keeps all ids until it knows better. */
  share: IdShare = { position: 0, count: 1 };
  /** Ids below this have been taken. */
  followedTo: number | undefined;
  readonly #store: MetadataStore;
  readonly #bookieId: BookieId;
  readonly #wake: () => void;
  readonly #watches = new Map<number, Watch>();
  #nextShare = this.share;
  #isShareKnown = false;
  #isClosed = false;

  constructor(store: MetadataStore, bookieId: BookieId, wake: () => void) {
    this.#store = store;
    this.#bookieId = bookieId;
    this.#wake = wake;
  }

  /** Call it when a bookie may have come or gone. */
  forgetShare(): void {
    this.#isShareKnown = false;
  }

  /** Returns whether the share is about to change. */
  async readShare(): Promise<boolean> {
    if (this.#isShareKnown) return false;
    this.#isShareKnown = true;
    try {
      const [writable, following] = await Promise.all([
        this.#store.children(paths.availableBookies),
        this.#store.children(paths.rollback.allProgress),
      ]);
      const followers = new Set(following);
      const keepers = writable.filter((name) => followers.has(name)).map((name) => `${paths.availableBookies}/${name}`);
      this.#nextShare = { position: keepers.indexOf(paths.availableBookie(this.#bookieId)), count: keepers.length };
    } catch (error) {
      this.#isShareKnown = false;
      throw error;
    }
    return this.#nextShare.position !== this.share.position || this.#nextShare.count !== this.share.count;
  }

  /** Its new ids below `nextLedgerId`. When the share changes, both shares count, because the other bookies change theirs at other moments. */
  take(nextLedgerId: number, otherwiseFrom: number): number[] {
    const ids: number[] = [];
    const first = Math.max(this.followedTo ?? otherwiseFrom, nextLedgerId - catchUpIdsMax, blockStartOf(nextLedgerId));
    for (let id = first; id < nextLedgerId; id++) if (isInShare(this.share, id) || isInShare(this.#nextShare, id)) ids.push(id);
    this.followedTo = nextLedgerId;
    this.share = this.#nextShare;
    return ids;
  }

  /** Watches the records of its next ids. The counter itself would wake it for the ids of all bookies. */
  watchNext(): void {
    const from = this.followedTo ?? 0;
    const next: number[] = [];
    for (let id = from; next.length < watchedCount && id <= from + this.share.count + 1; id++) if (isInShare(this.share, id)) next.push(id);
    // That record may have appeared before its watch.
    if (next[0] !== undefined && !this.#watches.has(next[0])) this.#wake();
    this.#watchOnly(this.#isClosed ? [] : next);
  }

  close(): void {
    this.#isClosed = true;
    this.#watchOnly([]);
  }

  #watchOnly(ids: readonly number[]): void {
    for (const [id, watch] of this.#watches) {
      if (ids.includes(id)) continue;
      watch.stop();
      this.#watches.delete(id);
    }
    for (const id of ids) if (!this.#watches.has(id)) this.#watches.set(id, this.#store.watch(paths.ledger(id), this.#wake));
  }
}
