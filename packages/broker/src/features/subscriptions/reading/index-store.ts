import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import { AwaitedAppends } from '../../../storage/append/awaited-appends.ts';
import { beforeAll, type ManagedLedger } from '../../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../../storage/stored-state.ts';
import { sideLogName } from '../../../storage/stored-state.ts';
import { IndexBlock } from './index-block.ts';
import { Page } from './index-pages.ts';

/** A property of a topic's log: it has a stored index. Persisted. */
export const indexKey: LogProperty = '#index';
/** The property of the index's log that lists its blocks, as JSON. Another format takes another name. Persisted. */
const blocksKey = 'blocks.2';

/** The list has to fit into the properties of a log. */
const blocksMax = 3000;
/** Building a smaller block again costs about as much as reading a page. */
const blockMin = { entries: 1000, bytes: 256 * 1024 };
const waitingMax = 8;
const retryDelayMs = 60_000;

type BlockRecord = [storageId: number, firstEntryId: number, count: number, pagesCount: number, hasAnyTerm: 0 | 1, ledgerId: number, entryId: number];

export interface IndexStoreParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  readonly log: ManagedLedger;
}

/**
 * Keeps the finished blocks of a topic's index in a log beside its own, one entry for each page, until their ledgers are trimmed.
 * A block says only what confirmed entries contain, so it holds whoever has written it. Any failure here costs only time.
 */
export class IndexStore {
  readonly #parts: IndexStoreParts;
  readonly #name: string;
  readonly #tasks = new OneAtATime();
  /** In the order of their pages. */
  #blocks: IndexBlock[] = [];
  #side: AwaitedAppends | undefined;
  readonly #reads = new Map<string, Promise<Page | undefined>>();
  #waitingCount = 0;
  #notBeforeMs = 0;
  #isClosed = false;

  constructor(parts: IndexStoreParts) {
    this.#parts = parts;
    this.#name = sideLogName(parts.log.name, 'keyIndex') as string;
  }

  /** The blocks that earlier owners have stored, without their pages. An index that has none left is deleted. */
  async load(): Promise<readonly IndexBlock[]> {
    const { log } = this.#parts;
    await this.#run(async () => {
      const { log: side } = await this.#open();
      if (this.#blocks.length > 0) return;
      this.#side = undefined;
      await side.delete();
      await log.setProperties((all) => all.delete(indexKey));
    });
    return this.#blocks;
  }

  /** Stores a finished block in the background, if that is worth it. The index never outgrows the entries. */
  save(block: IndexBlock): void {
    const isSmall = block.count < blockMin.entries && block.entryBytes < blockMin.bytes;
    if (isSmall || this.#waitingCount >= waitingMax) return;
    const pages = block.pages.map((page, number) => Buffer.concat([Buffer.from(this.#headerOf(block, number)), (page as Page).encode()]));
    if (pages.reduce((sum, { length }) => sum + length, 0) > block.entryBytes) return;
    this.#waitingCount++;
    void this.#run(() => this.#write(block, pages)).then(() => this.#waitingCount--);
  }

  /** Undefined if it cannot be read. The block is then no longer stored. */
  page(block: IndexBlock, number: number): Promise<Page | undefined> {
    const header = this.#headerOf(block, number);
    const read = this.#reads.get(header) ?? this.#read(block, number).finally(() => this.#reads.delete(header));
    this.#reads.set(header, read);
    return read;
  }

  async #read(block: IndexBlock, number: number): Promise<Page | undefined> {
    try {
      const { log: side } = this.#side as AwaitedAppends;
      let position = block.storedAt as Position;
      for (let left = number; left > 0; left--) position = side.next(position);
      const header = Buffer.from(this.#headerOf(block, number));
      const payload = (await side.readOne(position))?.payload;
      if (payload?.subarray(0, header.length).equals(header)) return Page.decode(payload.subarray(header.length));
    } catch {
      // The block is built again.
    }
    block.storedAt = undefined;
    return undefined;
  }

  /** Removes the pages of trimmed ledgers now. They share ledgers with other pages, which are written again. Rejects if that fails. */
  dropTrimmed(): Promise<void> {
    return this.#tasks.run('', async () => {
      if (this.#isClosed || !this.#parts.log.properties.has(indexKey)) return;
      const { log: side } = await this.#open();
      const live = this.#live();
      if (side.entriesCount <= live.reduce((sum, { pages }) => sum + pages.length, 0)) return;
      const { ledgerId } = side.lastConfirmed;
      await side.roll();
      for (const block of live) {
        const pages: Buffer[] = [];
        for (let number = 0; number < block.pages.length; number++) {
          const page = await this.page(block, number);
          if (page !== undefined) pages.push(Buffer.concat([Buffer.from(this.#headerOf(block, number)), page.encode()]));
        }
        if (pages.length === block.pages.length) await this.#write(block, pages);
      }
      await side.trim();
      if (side.ledger(ledgerId) !== undefined) throw new Error('its stored index is being written');
    });
  }

  /** Never rejects. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#side?.giveUp();
    return this.#tasks.run('', async () => this.#side?.log.close()).catch(() => undefined);
  }

  #run(task: () => Promise<void>): Promise<void> {
    const { clock, logger, log } = this.#parts;
    return this.#tasks.run('', async () => {
      if (this.#isClosed || clock.monoMs() < this.#notBeforeMs) return;
      await task().catch((error: unknown) => {
        this.#notBeforeMs = clock.monoMs() + retryDelayMs;
        if (!this.#isClosed) logger.warn({ log: log.name, error }, 'cannot use the stored index of a topic; it is built from the messages');
      });
    });
  }

  async #open(): Promise<AwaitedAppends> {
    const { log } = this.#parts;
    if (this.#side !== undefined) return this.#side;
    if (!log.properties.has(indexKey)) await log.setProperties((all) => all.set(indexKey, ''));
    const side = await log.sideLogs.open(this.#name, { ...log.options, bytesPerLedgerMax: 16 * 1024 * 1024, rolloverTimeMinMs: 0 });
    this.#side = new AwaitedAppends(side, () => (this.#side = undefined));
    this.#blocks = this.#blocksIn(side.properties.get(blocksKey));
    // Pages that are being written are not listed yet.
    side.keepAfter = () => {
      const oldest = this.#live()[0]?.storedAt;
      return oldest === undefined ? (this.#waitingCount > 0 ? side.beforeFirst : undefined) : side.previous(oldest);
    };
    return this.#side;
  }

  async #write(block: IndexBlock, pages: readonly Buffer[]): Promise<void> {
    const side = await this.#open();
    if ((this.#live().length >= blocksMax && block.storedAt === undefined) || this.#isClosed) return;
    [block.storedAt] = await Promise.all(pages.map((page) => side.append(page)));
    this.#blocks = [...this.#live().filter((other) => !other.has(block.first) && !block.has(other.first)), block];
    await side.log.setProperties((all) => all.set(blocksKey, JSON.stringify(this.#live().map((one) => this.#recordOf(one)))));
  }

  #live(): IndexBlock[] {
    return this.#blocks.filter(({ first, storedAt }) => storedAt !== undefined && this.#parts.log.ledger(first.ledgerId) !== undefined);
  }

  /** A restored ledger's own id is not unique. */
  #storageIdOf({ first: { ledgerId } }: IndexBlock): number {
    return this.#parts.log.ledger(ledgerId)?.storedIn ?? ledgerId;
  }

  #headerOf(block: IndexBlock, number: number): string {
    return `${[this.#storageIdOf(block), block.first.entryId, block.count, block.pages.length, number]}\n`;
  }

  #recordOf(block: IndexBlock): BlockRecord {
    const { ledgerId, entryId } = block.storedAt as Position;
    return [this.#storageIdOf(block), block.first.entryId, block.count, block.pages.length, block.hasAnyTerm ? 1 : 0, ledgerId, entryId];
  }

  #blocksIn(text = '[]'): IndexBlock[] {
    const { log } = this.#parts;
    const ledgers = new Map<number, LedgerId>(log.ledgers().map(({ ledgerId, storedIn }) => [storedIn ?? ledgerId, ledgerId]));
    try {
      return (JSON.parse(text) as BlockRecord[]).flatMap(([storageId, firstEntryId, count, pagesCount, hasAnyTerm, ledgerId, entryId]) => {
        const own = ledgers.get(storageId);
        if (own === undefined || !(firstEntryId + count <= (log.ledger(own)?.entries ?? 0))) return [];
        const first = { ledgerId: own, entryId: firstEntryId as EntryId };
        const stored = { count, pages: Array.from({ length: pagesCount }), hasAnyTerm: hasAnyTerm === 1, storedAt: { ledgerId, entryId } };
        return Object.assign(new IndexBlock(first, entryBefore(log, first)), stored, { isOpen: false });
      });
    } catch {
      return [];
    }
  }
}

/** The entry before a stored one, even if that has been trimmed. */
export function entryBefore(log: ManagedLedger, position: Position): Position {
  const previous = log.previous(position);
  return comparePositions(previous, log.beforeFirst) > 0 ? previous : (log.lastTrimmed ?? beforeAll);
}
