import { deleteKey, metadataErrors, paths } from '@daybook/metadata';
import { type CursorPages, type CursorPosition, decodeCursorPosition } from '@daybook/proto';
import { forEachOf, uuid } from '@daybook/runtime';
import { managedLedgerErrors } from '../errors.ts';
import { type LogContext, retryDelay } from '../settings.ts';
import { ChangeSeries, encodeAsChanges } from './cursor-changes.ts';
import type { NamedCursor } from './cursor-state.ts';

/*
 * A state in the metadata is a row of changes, each with its length in front, of which the first starts from nothing. The bytes are cut
 * into pages, which are never changed, and a short tail in the cursor's record. Pages are written before the record names them, and
 * deleted after it has ceased to. Each whole state has a new random id, so no two owners write the same key.
 */
const lengthBytes = 4;
const pagesAtOnceMax = 8;

/** Writes a state of any size to the metadata, for the time in which no ledger can be made. */
export class PagedState {
  readonly #context: LogContext;
  readonly #log: string;
  readonly #cursor: NamedCursor;
  /** The pages that may exist, apart from those of `#latest`. */
  #otherPaths: Set<string>;
  #latest: CursorPages | undefined;
  /** Undefined after a failed write. */
  #series: ChangeSeries | undefined;

  /** `found` has the cursor's pages as of the log's opening. */
  constructor(context: LogContext, log: string, cursor: NamedCursor, found: readonly string[]) {
    this.#context = context;
    this.#log = log;
    this.#cursor = cursor;
    this.#otherPaths = new Set(found);
  }

  /** False if the next write is of a whole state. */
  get takesChanges(): boolean {
    return this.#series?.isOpen === true;
  }

  get paths(): string[] {
    return [...this.#otherPaths, ...this.#pathsOf(this.#latest)];
  }

  /** Stores the state as of this call. `link` writes the record. */
  async write(stop: AbortSignal, link: (pages: CursorPages) => Promise<void>): Promise<void> {
    const { settings } = this.#context;
    const { series, entry, before } = this.#next();
    const length = Buffer.alloc(lengthBytes);
    length.writeUInt32BE(entry.length);
    let tail = Buffer.concat([before.tail, length, entry]);
    const added: Buffer[] = [];
    for (; tail.length > settings.cursorTailBytesMax; tail = tail.subarray(settings.cursorInlineBytesMax))
      added.push(tail.subarray(0, settings.cursorInlineBytesMax));
    const pages = { id: before.id, count: before.count + added.length, tail: Buffer.from(tail) };
    this.#series = undefined;
    this.#latest = pages;
    await forEachOf(added.entries(), pagesAtOnceMax, ([index, page]) => this.#put(this.#pathOf(pages, before.count + index), page, stop));
    await link(pages);
    this.#series = series;
  }

  /** Takes over the deletion of pages that the record has named. */
  adopt(pages: CursorPages): void {
    for (const path of this.#pathsOf(pages)) this.#otherPaths.add(path);
  }

  /** Call it when the record is known to name only `named`, which is the latest state or none. Never rejects: the next call tries again. */
  async deleteOtherThan(named: CursorPages | undefined): Promise<void> {
    if (named === undefined) this.#retire();
    this.#otherPaths = new Set(await deletePages(this.#context, [...this.#otherPaths]));
  }

  #next(): { series: ChangeSeries; entry: Buffer; before: CursorPages } {
    if (this.#series?.isOpen && this.#latest !== undefined) return { series: this.#series, entry: this.#series.next(), before: this.#latest };
    this.#retire();
    const entry = encodeAsChanges(this.#cursor);
    const before = { id: uuid(this.#context.random), count: 0, tail: new Uint8Array(0) };
    return { series: new ChangeSeries(this.#cursor, entry.length, this.#context.settings), entry, before };
  }

  #retire(): void {
    if (this.#latest !== undefined) this.adopt(this.#latest);
    this.#latest = undefined;
    this.#series = undefined;
  }

  /** Tries until `stop`, because a new attempt at the whole state would add pages to a store that may be short of space. */
  async #put(path: string, page: Buffer, stop: AbortSignal): Promise<void> {
    const delay = retryDelay(this.#context);
    while (!stop.aborted) {
      try {
        await this.#context.store.put(path, page, 'absent');
        return;
      } catch (error) {
        // The response to an earlier attempt was lost.
        if (metadataErrors.EXISTS.is(error)) return;
        if (!metadataErrors.UNAVAILABLE.is(error)) throw error;
        await this.#context.clock.sleep(delay.nextDelayMs(), stop);
      }
    }
    throw managedLedgerErrors.CLOSED(this.#log);
  }

  #pathsOf(pages: CursorPages | undefined): string[] {
    return pages === undefined ? [] : Array.from({ length: pages.count }, (_, index) => this.#pathOf(pages, index));
  }

  #pathOf({ id }: CursorPages, index: number): string {
    return paths.cursorPage(this.#log, this.#cursor.name, id, index);
  }
}

/** Resolves with the pages that could not be deleted. */
export async function deletePages({ store }: Pick<LogContext, 'store'>, pagePaths: readonly string[]): Promise<string[]> {
  const left = new Set(pagePaths);
  await forEachOf(pagePaths, pagesAtOnceMax, async (path) => {
    await deleteKey(store, path);
    left.delete(path);
  }).catch(() => undefined);
  return [...left];
}

/** Rejects with `MANAGED_LEDGER_BAD_CURSOR_STATE` or `PROTO_MANAGED_LEDGER_MALFORMED` if a page is missing or damaged. */
export async function readPages(
  { store }: Pick<LogContext, 'store'>,
  { log, name }: { log: string; name: string },
  { id, count, tail }: CursorPages,
): Promise<CursorPosition[]> {
  const pages = new Array<Uint8Array>(count);
  await forEachOf(pages.keys(), pagesAtOnceMax, async (index) => {
    const found = await store.get(paths.cursorPage(log, name, id, index));
    if (found === undefined) throw managedLedgerErrors.BAD_CURSOR_STATE(`page ${index} of ${count} is missing`);
    pages[index] = found.value;
  });
  const bytes = Buffer.concat([...pages, tail]);
  const entries: CursorPosition[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + lengthBytes;
    at = start <= bytes.length ? start + bytes.readUInt32BE(at) : Number.POSITIVE_INFINITY;
    if (at > bytes.length) throw managedLedgerErrors.BAD_CURSOR_STATE('its pages end in the middle of a change');
    entries.push(decodeCursorPosition(bytes.subarray(start, at)));
  }
  return entries;
}
