import { type LedgerId, ledgerId } from '@daybook/proto';
import { metadataErrors } from '../store/errors.ts';
import { parentOf } from '../store/metadata-path.ts';
import type { MetadataStore } from '../store/metadata-store.ts';
import { paths, sequenceOfPath } from '../store/paths.ts';
import { untilAnswered } from '../store/until-answered.ts';
import { ensure } from './cluster.ts';

/** Ids of the 2-4-4 tree end here. */
const shortIdMax = 2_147_483_646;
const blockIds = 2 ** 32;

/**
 * Ledger ids come in blocks of 2^32. A new block begins when the one before is used up, which takes two thousand million ledgers; or when an operator accepts
 * metadata that is older than the ledgers on the disks: the ids it would give next are taken already.
 */
export function blockOfLedgerId(id: number): number {
  return Math.floor(id / blockIds);
}

export function blockStartOf(id: number): number {
  return blockOfLedgerId(id) * blockIds;
}

/**
 * New ledger ids, made as BookKeeper makes them: the number of an ephemeral sequential key, which is removed at once. The counter is the store's own, so that an
 * id is never handed out twice whatever crashes; an id whose answer was lost is simply skipped. The first block has 31 bits and a counter of its own; the others
 * are keys below `idgen-long`, and the last one of them counts.
 */
export class LedgerIds {
  readonly #store: MetadataStore;

  constructor(store: MetadataStore) {
    this.#store = store;
  }

  async next(): Promise<LedgerId> {
    for (;;) {
      // Looked up each time: another process may have begun a new one.
      const block = await this.#block();
      const number = await this.#draw(prefixOf(block));
      // `Math.trunc` lets V8 store a small id as an integer, without an allocation.
      if (number !== undefined && (block > 0 || number <= shortIdMax)) return ledgerId(Math.trunc(block * blockIds + number));
      await this.#begin(block + 1);
    }
  }

  /** The next id will be this or higher. Takes none. */
  async nextMin(): Promise<number> {
    const counterOf = (block: number) => this.#store.get(parentOf(prefixOf(block)));
    // Most clusters never leave the first block, and concurrent reads share a request.
    const [block, first] = await Promise.all([this.#block(), counterOf(0)]);
    return block * blockIds + ((block === 0 ? first : await counterOf(block))?.nextSequence ?? 0);
  }

  /** From now on ids are above this one, for everybody. */
  async goOnAbove(id: number): Promise<void> {
    await this.#begin(Math.max(blockOfLedgerId(id), await this.#block()) + 1);
  }

  async #block(): Promise<number> {
    return (await blocksOf(this.#store)).at(-1) ?? 0;
  }

  async #begin(block: number): Promise<void> {
    await ensure(this.#store, paths.longLedgerIdsFrom(block), Buffer.alloc(0));
  }

  async #draw(prefix: string): Promise<number | undefined> {
    // The number of a lost answer is never used; another one is as good.
    const { path } = await untilAnswered(attemptsMax, () =>
      this.#store.put(prefix, Buffer.alloc(0), 'absent', { ephemeral: true, sequential: true }),
    );
    // Nobody waits for it: if it fails, the key goes with the session.
    this.#store.delete(path, 'any').catch(() => undefined);
    return sequenceOfPath(path, prefix);
  }
}

/**
 * Makes every id that is requested after this resolves at least `minimum`, in all processes. Idempotent.
 * ZooKeeper's counters cannot be set, so ids continue at the start of a later block.
 */
export async function advanceLedgerIds(store: MetadataStore, minimum: number): Promise<void> {
  if (!Number.isSafeInteger(minimum) || minimum > lastBlockStart)
    throw metadataErrors.BAD_PATH(`ledger ${minimum}`, `ids can be advanced to ${lastBlockStart} at most`);
  if ((await new LedgerIds(store).nextMin()) >= minimum) return;
  await ensure(store, paths.longLedgerIdsFrom(Math.ceil(minimum / blockIds)), advancedMark);
}

/** Whether older metadata was accepted after the counter stood at `before`. That begins a block, like {@link advanceLedgerIds}, but without its mark. */
export async function wasAcceptedBetween(store: MetadataStore, before: number, now: number): Promise<boolean> {
  if (blockOfLedgerId(now) <= blockOfLedgerId(before)) return false;
  for (const block of await blocksOf(store))
    if (block > blockOfLedgerId(before) && (await store.get(paths.longLedgerIdsFrom(block)))?.value.equals(advancedMark) !== true) return true;
  return false;
}

async function blocksOf(store: MetadataStore): Promise<number[]> {
  const names = (await store.children(paths.longLedgerIds)).filter((name) => /^HOB-\d{10}$/.test(name));
  return names.map((name) => Number(name.slice('HOB-'.length)));
}

/** The id that a sequential put at this path has allocated; undefined for any other path. */
export function ledgerIdOfDraw(path: string): number | undefined {
  const block = Number(/\/HOB-(\d{10})\//.exec(path)?.[1] ?? 0);
  const number = sequenceOfPath(path, prefixOf(block));
  return number === undefined ? undefined : block * blockIds + number;
}

export function whyIdsAreOlder(next: number, before: number): string {
  return `the next ledger would get id ${next}, although ids up to ${before - 1} are already allocated`;
}

/** Persisted. */
const advancedMark = Buffer.from('advanced');
const lastBlockStart = 2 ** 53 - blockIds;
const attemptsMax = 3;

function prefixOf(block: number): string {
  return block === 0 ? paths.ledgerIds : `${paths.longLedgerIdsFrom(block)}/ID-`;
}
