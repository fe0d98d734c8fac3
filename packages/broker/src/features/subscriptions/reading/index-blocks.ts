import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import { inSlices, partitionPoint } from '@daybook/runtime/internal';
import { isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { Account } from '../../../common/contract/accounts.ts';
import type { Work } from '../../../common/contract/work.ts';
import { eachTerm, type Field } from '../../../common/filters/message-filter.ts';
import { eachBrokerTerm } from '../../../common/payloads/job-ids.ts';
import { eachMessage, readUnpacked } from '../../../common/payloads/unpack.ts';
import { type ManagedLedger, precedesTrimmed, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { messageIn } from '../base/decoded-entry.ts';
import { blockMax, IndexBlock, type PageCache } from './index-block.ts';
import { anyTerm, hashOf } from './index-pages.ts';
import { entryBefore, type IndexStore } from './index-store.ts';

const readLimits = { entriesMax: 1000, bytesMax: 1024 * 1024 };
/** So many entries are indexed without waiting for a turn, or a reader might never reach the end of a busy topic. */
const entriesPerStep = 200;
const entryTermsMax = 64 * 1024;
/** A new block begins at most about this far before the entry that is needed. */
const leadBytesMax = 16 * 1024 * 1024;
/** So many blocks of trimmed ledgers stay while their pages are in memory. They tell whether a reader has missed anything. */
const trimmedMax = 256;

export interface IndexBlocksParts {
  /** The tenant's. */
  readonly work: Account;
  readonly log: ManagedLedger;
  readonly cache: PageCache;
  readonly store: IndexStore | undefined;
  /** For a log whose entries wrap messages. */
  readonly unwrap?: ((stored: StoredEntry) => StoredEntry) | undefined;
}

/** The blocks of one log, which never overlap. Each is built when it is first needed, once for everybody who waits for it. */
export class IndexBlocks {
  /** How many entries have been read for this. */
  indexedCount = 0;
  /** False while it indexes entries that are about to be trimmed. */
  isStoring = true;
  readonly #parts: IndexBlocksParts;
  /** It takes turns with its tenant's other work, and does not queue in front of that. */
  readonly #work: Work;
  /** Ascending. */
  #blocks: IndexBlock[] = [];
  #isClosed = false;

  constructor(parts: IndexBlocksParts) {
    this.#parts = parts;
    this.#work = { clock: parts.work.clock, owner: `index ${parts.work.owner}` };
  }

  adopt(stored: readonly IndexBlock[]): void {
    for (const block of stored) {
      const at = this.#countUpTo(block.first);
      const before = this.#blocks[at - 1];
      const next = this.#blocks[at];
      const overlaps = (before !== undefined && (before.has(block.first) || before.count === 0)) || (next !== undefined && block.has(next.first));
      if (!overlaps) this.#blocks.splice(at, 0, block);
    }
  }

  covering(position: Position): IndexBlock | undefined {
    const block = this.#blocks[this.#countUpTo(position) - 1];
    return block?.has(position) && !block.isLost ? block : undefined;
  }

  /** The block with the entry after this position, as far as the blocks alone can tell. */
  following(position: Position): IndexBlock | undefined {
    const at = this.#countUpTo(position);
    const block = [this.#blocks[at - 1], this.#blocks[at]].find((one) => one !== undefined && comparePositions(one.last, position) > 0);
    return block !== undefined && comparePositions(block.after, position) <= 0 ? block : undefined;
  }

  /** Builds a block that ends at or, usually, after this stored entry. Rejects if the log cannot be read. */
  build(position: Position): Promise<void> {
    const block = this.#openBlockFor(position);
    block.growing ??= this.#grow(block).finally(() => {
      block.growing = undefined;
    });
    return block.growing;
  }

  close(): void {
    this.#isClosed = true;
    for (const block of this.#blocks.splice(0)) this.#parts.cache.evict(block);
  }

  #countUpTo(position: Position): number {
    const blocks = this.#blocks;
    return partitionPoint(0, blocks.length, (at) => comparePositions((blocks[at] as IndexBlock).first, position) <= 0);
  }

  /** Readers at different positions should get few blocks. So a block begins at a round number, which is the rounder the more entries follow. */
  #openBlockFor(position: Position): IndexBlock {
    const { log } = this.#parts;
    const leadMax = Math.min(blockMax.entries, log.countBetween(position, log.lastConfirmed), (leadBytesMax * log.entriesCount) / log.totalBytes);
    const start = position.entryId - (position.entryId % 2 ** Math.floor(Math.log2(Math.max(1, leadMax || 1))));
    const endOf = (block: IndexBlock | undefined): number => (block?.first.ledgerId === position.ledgerId ? block.first.entryId + block.count : -1);
    const near = this.#blocks[this.#countUpTo(position) - 1];
    if (near?.isOpen && (endOf(near) >= start || (endOf(near) >= 0 && near.growing !== undefined))) return near;
    this.#prune();
    const at = this.#countUpTo(position);
    const before = this.#blocks[at - 1];
    const first = { ledgerId: position.ledgerId, entryId: Math.max(start, endOf(before)) as EntryId };
    const block = new IndexBlock(first, entryBefore(log, first));
    this.#blocks.splice(at, 0, block);
    if (before?.isOpen && this.#roomOf(before) === 0) this.#seal(before);
    return block;
  }

  #prune(): void {
    const { log, cache } = this.#parts;
    const keptFrom = this.#countUpTo(log.beforeFirst) - trimmedMax;
    const isUseless = (block: IndexBlock, at: number): boolean =>
      at < keptFrom || block.isLost || (precedesTrimmed(log, block.after) && block.pages.every((page) => page === undefined));
    for (const block of this.#blocks.filter(isUseless)) cache.evict(block);
    this.#blocks = this.#blocks.filter((block, at) => !isUseless(block, at));
  }

  /** How many more entries it may get, including those that have yet to be written. */
  #roomOf({ first, count, isFull }: IndexBlock): number {
    const { log } = this.#parts;
    const next = this.#blocks[this.#countUpTo(first)]?.first;
    const ledger = log.ledger(first.ledgerId);
    if (isFull || ledger === undefined) return 0;
    const ledgerEnd = log.lastConfirmed.ledgerId > first.ledgerId || ledger.closedAtMs > 0 ? ledger.entries : Number.POSITIVE_INFINITY;
    return Math.min(blockMax.entries, (next?.ledgerId === first.ledgerId ? next.entryId : ledgerEnd) - first.entryId) - count;
  }

  async #grow(block: IndexBlock): Promise<void> {
    const { log, work } = this.#parts;
    const end = log.lastConfirmed;
    while (block.isOpen && !this.#isClosed) {
      const room = this.#roomOf(block);
      if (room === 0) return this.#seal(block);
      const leftCount = log.countBetween(block.last, end);
      if (leftCount === 0) return;
      const entriesMax = Math.min(room, leftCount, readLimits.entriesMax);
      const step = (): Promise<void> => this.#addNext(block, entriesMax);
      await (leftCount <= entriesPerStep ? step() : work.inQueue('indexing', step));
    }
  }

  async #addNext(block: IndexBlock, entriesMax: number): Promise<void> {
    const { log, cache } = this.#parts;
    const entries = await log.read(block.at(block.count - 1), { ...readLimits, entriesMax });
    // After a trim, the read continues in a later ledger.
    if (entries[0]?.position.ledgerId !== block.first.ledgerId) return this.#seal(block);
    this.indexedCount += entries.length;
    const isShort = entries.length <= entriesPerStep && entries.reduce((sum, { payload }) => sum + payload.length, 0) <= readLimits.bytesMax / 8;
    for (let at = 0; at < entries.length;) {
      const steps = this.#addSingles(block, entries, at);
      const first = isShort ? steps.next() : undefined;
      at = first?.done ? first.value : await inSlices(this.#work.clock, this.#work.owner, steps);
      const batch = entries[at++];
      if (batch !== undefined && !this.#add(block, batch, await this.#hashesOfBatch(batch))) break;
    }
    if (!this.#isClosed) cache.touch(block);
  }

  /** Returns the place of the next batch. */
  *#addSingles(block: IndexBlock, entries: readonly StoredEntry[], from: number): Generator<void, number> {
    const { unwrap } = this.#parts;
    const hashes: number[] = [];
    const note = (field: Field, value: string): void => void hashes.push(hashOf(field, value));
    for (let at = from; at < entries.length; at++) {
      const entry = entries[at] as StoredEntry;
      const message = messageIn(unwrap?.(entry) ?? entry);
      if (message !== undefined && isPlainBatch(message)) return at;
      hashes.length = 0;
      if (message === undefined || message.metadata.messagesInBatch !== undefined) hashes.push(anyTerm);
      else eachTerm(message.metadata, note);
      if (message !== undefined) eachBrokerTerm(message.metadata, note);
      if (!this.#add(block, entry, hashes)) break;
      if (at % entriesPerStep === entriesPerStep - 1 || hashes.length > entriesPerStep) yield;
    }
    return entries.length;
  }

  async #hashesOfBatch(entry: StoredEntry): Promise<number[]> {
    const hashes = new Set<number>();
    const note = (field: Field, value: string): void => void (hashes.size <= entryTermsMax && hashes.add(hashOf(field, value)));
    const message = messageIn(this.#parts.unwrap?.(entry) ?? entry);
    if (message === undefined) return [anyTerm];
    eachBrokerTerm(message.metadata, note);
    return readUnpacked(this.#work, message, function* (unpacked) {
      if (unpacked?.batch === undefined) return [anyTerm];
      yield* eachMessage(unpacked.batch, ({ metadata }) => eachTerm(metadata, note));
      return [...hashes];
    });
  }

  /** False if the block has ended or was evicted meanwhile. */
  #add(block: IndexBlock, { payload }: StoredEntry, hashes: readonly number[]): boolean {
    if (!block.isOpen || this.#roomOf(block) === 0) return false;
    block.add(hashes.length > entryTermsMax ? [anyTerm] : hashes, payload.length);
    return true;
  }

  #seal(block: IndexBlock): void {
    if (!block.isOpen) return;
    block.isOpen = false;
    for (const page of block.pages) page?.seal();
    this.#parts.cache.touch(block);
    if (this.isStoring) this.#parts.store?.save(block);
  }
}
