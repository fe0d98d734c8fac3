import {
  type Expected,
  type MetadataStore,
  metadataErrors,
  type PutResult,
  paths,
  type RepairLock,
  type RepairLocks,
  type Versioned,
  type Watch,
} from '@daybook/metadata';
import { updateKey } from '@daybook/metadata/internal';
import { type BookieId, type LedgerId, ledgerId } from '@daybook/proto';
import { type Clock, type Random, shuffled } from '@daybook/runtime';
import { inGroupsOf } from '@daybook/runtime/internal';
import { repairErrors } from './errors.ts';
import { decodeMark, encodeMark, repairLayout, type UnderReplicatedMark } from './repair-format.ts';

export interface MarkedLedger {
  ledgerId: LedgerId;
  mark: UnderReplicatedMark;
  /** Of the mark; it rises whenever somebody finds something (new) to repair. */
  version: number;
}

/** A marked ledger whose lock is ours. */
export interface RepairWork extends MarkedLedger {
  lock: RepairLock;
}

export interface UnderReplicationOptions {
  store: MetadataStore;
  clock: Clock;
  random: Random;
  locks: RepairLocks;
}

const attemptsMax = 20;
const noBytes = Buffer.alloc(0);

/** The list of ledgers that need a look, shared by all auditors, workers and tools of a cluster. */
export class UnderReplication {
  readonly #store: MetadataStore;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly locks: RepairLocks;

  constructor({ store, clock, random, locks }: UnderReplicationOptions) {
    this.#store = store;
    this.#clock = clock;
    this.#random = random;
    this.locks = locks;
  }

  /** Makes what is needed, once; rejects with `REPAIR_UNKNOWN_LAYOUT` when another kind of list is there. */
  async prepare(): Promise<void> {
    const found = await this.#store.get(paths.underreplicationLayout);
    if (found === undefined) await this.#ensure(paths.underreplicationLayout, Buffer.from(repairLayout));
    else if (found.value.toString() !== repairLayout) throw repairErrors.UNKNOWN_LAYOUT(found.value.toString().replaceAll('\n', ' ').slice(0, 200));
    await this.#ensure(paths.underreplicatedLedgers, noBytes);
    await this.#ensure(paths.replicationLocks, noBytes);
  }

  /**
   * Adds these bookies to the ledger's mark. The mark gets a new version in any case, so that a worker which has just found the ledger whole does not take
   * away what was seen after it looked.
   */
  async mark(
    id: LedgerId,
    bookies: readonly BookieId[],
    why: { isDamaged?: boolean; isMisplaced?: boolean; isIncomplete?: boolean } = {},
  ): Promise<void> {
    const merge = (found: Versioned | undefined): Uint8Array => {
      const before = found && decodeMark(found.value);
      const replicas = [...new Set([...(before?.replicas ?? []), ...bookies])];
      const isDamaged = why.isDamaged === true || before?.isDamaged === true;
      const isMisplaced = why.isMisplaced === true || before?.isMisplaced === true;
      const isIncomplete = why.isIncomplete === true || before?.isIncomplete === true;
      return encodeMark({ replicas, markedAtMs: this.#clock.wallMs(), isDamaged, isMisplaced, isIncomplete });
    };
    for (let attempt = 1; ; attempt++) {
      try {
        await updateKey({ get: (path) => this.#store.get(path), put: this.#putMark.bind(this) }, paths.underreplicatedLedger(id), merge);
        return;
      } catch (error) {
        // A mark that is made twice does no harm.
        if (!metadataErrors.UNAVAILABLE.is(error) || attempt >= attemptsMax) throw error;
        await this.#clock.sleep(retryMs);
      }
    }
  }

  async read(id: LedgerId): Promise<MarkedLedger | undefined> {
    const found = await this.#store.get(paths.underreplicatedLedger(id));
    return found && { ledgerId: id, mark: decodeMark(found.value), version: found.version };
  }

  /** Ids of all marked ledgers, ascending. Complete, or it throws. */
  async *list(): AsyncGenerator<LedgerId> {
    for await (const { ledgerId } of this.marks()) yield ledgerId;
  }

  /** Like {@link list}, with the marks. */
  async *marks(): AsyncGenerator<MarkedLedger> {
    for await (const group of inGroupsOf(marksIn(this.#store), readsAtOnceMax))
      yield* (await Promise.all(group.map((id) => this.read(id)))).filter((marked) => marked !== undefined);
  }

  count(): Promise<number> {
    return countMarkedLedgers(this.#store);
  }

  async isEmpty(): Promise<boolean> {
    return (await this.#store.children(paths.underreplicatedLedgers)).length === 0;
  }

  /** Ids of the marked ledgers, in random order. It removes the empty branches that it finds. */
  async *shuffled(): AsyncGenerator<LedgerId> {
    const order = (names: string[]): string[] => shuffled(this.#random, names);
    yield* marksIn(this.#store, order, (branch) => this.#prune(branch));
  }

  /** Whether a listing would still have this id. */
  async isListed(id: LedgerId): Promise<boolean> {
    return (await this.#store.get(folderOf(id))) !== undefined;
  }

  /** The ledger's mark with its lock; undefined if it is locked or has no mark. */
  async take(id: LedgerId): Promise<RepairWork | undefined> {
    const lock = await this.locks.tryLock(id);
    return lock && this.#underLock(lock);
  }

  /**
   * The ledger was found whole: its mark goes, unless somebody has added to it since it was read (then false, and it stays). The lock is not released.
   */
  async done({ ledgerId: id, version }: MarkedLedger): Promise<boolean> {
    try {
      await this.#store.delete(paths.underreplicatedLedger(id), version);
    } catch (error) {
      if (metadataErrors.BAD_VERSION.is(error)) return false;
      if (!metadataErrors.NOT_FOUND.is(error)) throw error;
    }
    await this.#removeEmpty(folderOf(id));
    return true;
  }

  /** Calls soon after the first mark after none, and at other times. */
  watch(listener: () => void): Watch {
    return this.#store.watch(paths.underreplicatedLedgers, listener);
  }

  /** What was seen before the lock was taken may be old: another worker may have repaired the ledger, and somebody may have marked it again since. */
  async #underLock(lock: RepairLock): Promise<RepairWork | undefined> {
    let marked: MarkedLedger | undefined;
    try {
      marked = await this.read(lock.ledgerId);
      if (marked === undefined) await this.#removeEmpty(folderOf(lock.ledgerId));
    } finally {
      if (marked === undefined) await lock.release();
    }
    return marked && { ...marked, lock };
  }

  /** Removes an empty branch and the empty keys above it; whoever puts another mark there makes them again. */
  async #prune(branch: string): Promise<void> {
    for (let path = branch; path !== paths.underreplicatedLedgers && (await this.#removeEmpty(path));) path = parentOf(path);
  }

  async #removeEmpty(path: string): Promise<boolean> {
    try {
      await this.#store.delete(path, 'any');
      return true;
    } catch (error) {
      const isExpected = [metadataErrors.NOT_EMPTY, metadataErrors.NOT_FOUND, metadataErrors.UNAVAILABLE].some((expected) => expected.is(error));
      if (!isExpected) throw error;
      return false;
    }
  }

  /** Each mark has a parent of its own. A write that misses it would have its whole batch repeated, so the two are created together. */
  async #putMark(path: string, value: Uint8Array, expected: Expected): Promise<PutResult> {
    if (expected !== 'absent') return this.#store.put(path, value, expected);
    // If this fails, the mark's own write makes the parent or reports the cause.
    const parent = this.#store.put(parentOf(path), noBytes, 'absent').catch(() => undefined);
    const [, result] = await Promise.all([parent, this.#store.put(path, value, expected)]);
    return result;
  }

  async #ensure(path: string, value: Buffer): Promise<void> {
    try {
      if ((await this.#store.get(path)) === undefined) await this.#store.put(path, value, 'absent');
    } catch (error) {
      if (!metadataErrors.EXISTS.is(error)) throw error;
    }
  }
}

const retryMs = 100;
const readsAtOnceMax = 64;
const marksReadMax = 256;

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));
const folderOf = (id: LedgerId): string => parentOf(paths.underreplicatedLedger(id));

/** How many ledgers wait for repair, about: a mark that is being removed may count. */
export async function countMarkedLedgers(store: Pick<MetadataStore, 'children'>): Promise<number> {
  let count = 0;
  for await (const _ of marksIn(store)) count++;
  return count;
}

/** The first marked ledger that lacks a replica, or else the first one. It reads a limited number of marks. */
export async function firstMarkedLedger(store: Pick<MetadataStore, 'children' | 'get'>): Promise<MarkedLedger | undefined> {
  const misplaced: MarkedLedger[] = [];
  for await (const id of marksIn(store)) {
    const found = await store.get(paths.underreplicatedLedger(id));
    if (found === undefined) continue;
    const marked = { ledgerId: id, mark: decodeMark(found.value), version: found.version };
    if (!isOnlyMisplaced(marked)) return marked;
    if (misplaced.push(marked) === marksReadMax) break;
  }
  return misplaced[0];
}

/** The keys right above marks. They tell the id already, so that a look at a long list takes one request per 65,536 ids, and not one per ledger. */
async function* marksIn(
  store: Pick<MetadataStore, 'children'>,
  order: (names: string[]) => string[] = (names) => names,
  onEmpty?: (branch: string) => Promise<void>,
): AsyncGenerator<LedgerId> {
  const root = paths.underreplicatedLedgers;
  const below = async (path: string): Promise<string[]> => {
    const names = await store.children(path);
    if (names.length === 0) await onEmpty?.(path);
    return order(names.filter((name) => /^[0-9a-f]{4}$/.test(name)));
  };
  for (const first of await below(root)) {
    for (const second of await below(`${root}/${first}`)) {
      for (const third of await below(`${root}/${first}/${second}`)) {
        for (const fourth of await below(`${root}/${first}/${second}/${third}`)) {
          const id = BigInt(`0x${first}${second}${third}${fourth}`);
          // Daybook has no ledgers beyond 2^53.
          if (id <= BigInt(Number.MAX_SAFE_INTEGER)) yield ledgerId(id);
        }
      }
    }
  }
}

/** The ledger has all its replicas, and is marked only so that they move to other racks or zones. */
export function isOnlyMisplaced({ mark }: MarkedLedger): boolean {
  return mark.isMisplaced === true && !mark.isDamaged && !mark.isIncomplete && !mark.replicas?.length;
}
