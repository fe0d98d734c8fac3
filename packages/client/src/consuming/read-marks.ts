import { comparePlaces, type Place, placeOf } from '../messages/message-ids.ts';

/** A `marks` or `change` frame: docs/reference/websocket-extensions.md. */
export interface MarksFrame {
  readonly from: string;
  readonly to: string;
  readonly unread: readonly string[];
  readonly removed?: readonly string[];
  readonly delayed: Readonly<Record<string, number>>;
  readonly count: number | null;
  readonly tokenFilter?: string;
}

/** Between the cursors `from` and `to`, every message but the unread ones is read. A partition without `from` is covered from its start. */
export class ReadMarks {
  /** Undefined if the broker cannot tell. */
  count: number | undefined;
  /** By partition. */
  readonly #ranges = new Map<number, { readonly from: Place | undefined; readonly to: Place }>();
  /** The first `to` of each partition. */
  readonly #firstEnds = new Map<number, Place>();
  /** Whether each is due. */
  readonly #unread = new Map<string, boolean>();
  /** The received messages after `to`. */
  readonly #ahead = new Set<string>();
  /** The messages that were unread under another token, which may be all that hides them now. Each has that token's filter. */
  readonly #hidden = new Map<string, string | undefined>();
  #tokenFilter: string | undefined;

  replace(frame: MarksFrame): void {
    for (const id of [...this.#unread.keys(), ...this.#ahead]) this.#hidden.set(id, this.#tokenFilter);
    this.#tokenFilter = frame.tokenFilter;
    for (const [id, filter] of this.#hidden) if (filter === frame.tokenFilter) this.#hidden.delete(id);
    this.#ranges.clear();
    this.#unread.clear();
    this.apply(frame);
  }

  /** Returns whether the count or a mark may have changed. */
  apply({ from, to, unread, removed = [], delayed, count }: MarksFrame): boolean {
    const countBefore = this.count;
    const aheadCount = this.#ahead.size;
    const starts = new Map(placesIn(from).map((place) => [place.partition, place]));
    for (const end of placesIn(to)) {
      this.#ranges.set(end.partition, { from: starts.get(end.partition), to: end });
      if (!this.#firstEnds.has(end.partition)) this.#firstEnds.set(end.partition, end);
    }
    for (const id of removed) this.#unread.delete(id);
    for (const id of unread) {
      this.#unread.set(id, delayed[id] === undefined);
      this.#hidden.delete(id);
    }
    for (const id of this.#ahead) if (!this.#isAhead(placeOf(id))) this.#ahead.delete(id);
    this.count = count ?? undefined;
    return unread.length + removed.length > 0 || this.count !== countBefore || this.#ahead.size < aheadCount;
  }

  received(id: string): void {
    if (this.#isAhead(placeOf(id))) this.#ahead.add(id);
  }

  /** This device has marked that message, or all. */
  marked(id?: string): void {
    if (id === undefined) this.#hidden.clear();
    else this.#hidden.delete(id);
  }

  isRead(id: string): boolean {
    const place = placeOf(id);
    const from = this.#ranges.get(place.partition)?.from;
    if (this.#isAhead(place) || this.#unread.has(id) || this.#hidden.has(id)) return false;
    return from === undefined || comparePlaces(place, from) >= 0;
  }

  /** True only for an unread message. */
  isDue(id: string): boolean {
    return this.#unread.get(id) === true;
  }

  /** Whether it was stored before the first marks of its partition. */
  isOld(id: string): boolean {
    const place = placeOf(id);
    const end = this.#firstEnds.get(place.partition);
    return end !== undefined && comparePlaces(place, end) < 0;
  }

  #isAhead(place: Place): boolean {
    const range = this.#ranges.get(place.partition);
    return range === undefined || comparePlaces(place, range.to) >= 0;
  }
}

function placesIn(cursors: string): Place[] {
  return cursors === '' ? [] : cursors.split(',').map(placeOf);
}
