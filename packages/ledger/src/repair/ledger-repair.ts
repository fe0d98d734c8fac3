import { type BookieRegistry, type LedgerRecords, metadataErrors, type VersionedLedger } from '@daybook/metadata';
import { type BookieId, type LedgerId, masterKey } from '@daybook/proto';
import { type Clock, DaybookError, type Logger, type Random } from '@daybook/runtime';
import type { RateLimit } from '@daybook/runtime/internal';
import type { LedgerClient } from '../base/ledger-api.ts';
import type { BookiePool } from '../bookies/bookie-pool.ts';
import { type EntryRun, OwnEntries } from './entry-runs.ts';
import { repairErrors } from './errors.ts';
import { copyEntries } from './fragment-copy.ts';
import { badMembers, checkLedger, type FragmentHealth, type LedgerHealth, type MemberHealth, missingOnSpare, type Presence } from './ledger-check.ts';
import { mayCloseForPlacement, type RepairPlacement } from './repair-placement.ts';
import { ReplicaReader } from './replica-reader.ts';
import { storeMemberSwap } from './swap-member.ts';

export interface LedgerRepairDependencies {
  clock: Clock;
  random: Random;
  records: LedgerRecords;
  registry: BookieRegistry;
  bookies: BookiePool;
  placement: RepairPlacement;
  /** Closes open ledgers. */
  ledgers: Pick<LedgerClient, 'openWithRecovery'>;
  rate: RateLimit;
  logger: Logger;
}

export interface RepairRequest {
  ledgerId: LedgerId;
  /** Whether a bookie's copies are to be replaced although, or because, ... `gone`: yes; `away`: not registered, but nobody has said that it is lost. */
  presence: (bookieId: BookieId) => Presence;
  /** Never chosen for copies. */
  isAvoided: (bookieId: BookieId) => boolean;
  /** Whether a ledger that is still open, with a bookie gone from its last segment, is closed (its writer is fenced); else the outcome is `open`. */
  closesOpen: boolean;
  readPercent?: number | undefined;
  /** Copies that lie in too few racks or regions are moved, once nothing is missing. */
  movesMisplaced?: boolean;
  /** For a move that is optional: only targets that keep the spread over racks and regions are used. */
  keepsSpread?: boolean;
  /** Nothing is changed any more once it aborts. */
  stop: AbortSignal;
  onCopied?: ((copied: { entries: number; bytes: number }) => void) | undefined;
  /** Where copies went before, by place: a repair that begins again goes on there. */
  targets?: Map<string, BookieId>;
}

export type RepairOutcome =
  /** Every copy is where it should be; `isChanged`: thanks to this repair. */
  | { outcome: 'whole'; isChanged: boolean }
  | { outcome: 'deleted' }
  /** Closed parts are whole; bookies are missing from the part that is still written, or may have forgotten it. */
  | { outcome: 'open'; missing: readonly BookieId[]; closingHelps: boolean; problem: DaybookError }
  | { outcome: 'failed'; problems: readonly DaybookError[] };

/** Who may take the place of a member, the best first; not who is `taken` for another one. */
interface MemberPlan {
  readonly member: MemberHealth;
  readonly targets: readonly BookieId[];
  readonly taken: Set<BookieId>;
}

/** A repair may uncover what could not be seen before: a copy that is damaged again, a record that others changed. */
const passesMax = 6;
const readBytesMax = 1024 * 1024;
const entriesPerReadMax = 1_000;

/** Brings every closed part of a ledger back to its number of copies, and rewrites damaged entries of the open part. The caller holds the ledger's lock. */
export async function repairLedger(dependencies: LedgerRepairDependencies, request: RepairRequest): Promise<RepairOutcome> {
  return new LedgerRepair(dependencies, request).run();
}

class LedgerRepair {
  readonly #d: LedgerRepairDependencies;
  readonly #request: RepairRequest;
  /** Places that were filled up where they are, in vain or not: the next time a spare is preferred. */
  readonly #filledUp = new Set<string>();
  readonly #targets: Map<string, BookieId>;
  #isChanged = false;

  constructor(dependencies: LedgerRepairDependencies, request: RepairRequest) {
    this.#d = dependencies;
    this.#request = request;
    this.#targets = request.targets ?? new Map();
  }

  async run(): Promise<RepairOutcome> {
    const { ledgerId } = this.#request;
    for (let pass = 1; ; pass++) {
      this.#checkStopped();
      const stored = await this.#d.records.read(ledgerId);
      if (stored === undefined) return { outcome: 'deleted' };
      const health = await checkLedger(
        this.#d,
        { ledgerId, stored },
        { ...this.#request, unlistedReadPercent: 100, readsOpen: this.#request.readPercent === 100 },
      );
      const bad = health.fragments.filter((fragment) => badMembers(fragment).length > 0 && (fragment.isClosed || isOnlyDamaged(fragment)));
      if (bad.length === 0) {
        const moved = this.#request.movesMisplaced === true ? await this.#moveMisplaced(health) : [];
        if (moved !== 'again' && moved.length > 0) return { outcome: 'failed', problems: moved };
        const rest = moved === 'again' ? moved : await this.#restOf(health);
        if (rest !== 'again') return rest;
      } else {
        const problems = await this.#repairFragments(health, bad);
        if (problems.length > 0) return { outcome: 'failed', problems };
      }
      if (pass === passesMax) return { outcome: 'failed', problems: [repairErrors.STILL_BAD(ledgerId, describe(health))] };
    }
  }

  /** The closed parts have no hole that is known of. */
  async #restOf(health: LedgerHealth): Promise<RepairOutcome | 'again'> {
    const { ledgerId, closesOpen } = this.#request;
    const unknown = health.fragments.flatMap(({ members }) => members.filter(({ state }) => state === 'unknown'));
    const open = health.fragments.find(({ isClosed }) => !isClosed);
    const bad = open === undefined ? [] : badMembers(open);
    const [first] = bad;
    if (open !== undefined && first !== undefined) {
      // A bookie that may have forgotten the ledger takes nothing from its writer any more. Once it is closed, it is filled up, and needs nobody to take its place.
      const closingHelps = bad.every(({ state }) => state === 'in-limbo') || this.#spares(health.stored, open.ensemble, first.index).length > 0;
      const missing = bad.map(({ bookieId }) => bookieId);
      if (!closesOpen || !closingHelps)
        return { outcome: 'open', missing, closingHelps, problem: this.#openProblem(health.stored, missing, closingHelps) };
      await this.#close(health.stored);
      return 'again';
    }
    if (open !== undefined && this.#isWorthClosing(health.stored, open)) {
      if (!closesOpen) return { outcome: 'open', missing: [], closingHelps: true, problem: repairErrors.LEDGER_MISPLACED(ledgerId) };
      await this.#close(health.stored);
      return 'again';
    }
    // A bookie that is away is the auditor's business; one that is up and does not tell is asked again later.
    const silent = unknown.filter(({ bookieId }) => this.#request.presence(bookieId) === 'up');
    if (silent.length === 0) return { outcome: 'whole', isChanged: this.#isChanged };
    return { outcome: 'failed', problems: silent.map(({ bookieId, code }) => repairErrors.MEMBER_UNKNOWN(ledgerId, bookieId, code ?? '')) };
  }

  /** An idle writer, such as a cursor, would keep a misplaced ledger open for hours. */
  #isWorthClosing({ metadata }: VersionedLedger, { ensemble }: FragmentHealth): boolean {
    if (this.#request.movesMisplaced !== true || !mayCloseForPlacement(metadata)) return false;
    return this.#d.placement.improvements({ sizes: metadata, ensemble, avoided: this.#avoided() }).length > 0;
  }

  #openProblem({ metadata }: VersionedLedger, missing: readonly BookieId[], closingHelps: boolean): DaybookError {
    const { ledgerId } = this.#request;
    const names = missing.join(', ');
    if (closingHelps) return repairErrors.LEDGER_OPEN(ledgerId, names);
    return repairErrors.NO_TARGET(ledgerId, names, this.#d.placement.describeWritable(metadata));
  }

  async #close({ metadata }: VersionedLedger): Promise<void> {
    const { ledgerId } = this.#request;
    if (metadata.namesNoDigest === true) throw repairErrors.NEEDS_PASSWORD(ledgerId);
    this.#d.logger.info({ ledgerId }, 'the writer of an open ledger has not replaced a lost or misplaced bookie: recovering and closing the ledger');
    const reader = await this.#d.ledgers.openWithRecovery(ledgerId, { password: metadata.password });
    await reader.close();
    this.#isChanged = true;
  }

  /** Parts one after the other; the places of one part side by side, on different spares. */
  async #repairFragments({ stored }: LedgerHealth, bad: readonly FragmentHealth[]): Promise<DaybookError[]> {
    const problems: DaybookError[] = [];
    for (const fragment of bad) {
      let { ensemble } = fragment;
      const plans = badMembers(fragment).map((member) => {
        const targets = this.#candidates(stored, { ...fragment, ensemble }, member);
        ensemble = ensemble.with(member.index, targets[0] ?? member.bookieId);
        return { member, targets };
      });
      const taken = new Set<BookieId>();
      problems.push(...(await sideBySide(plans.map((plan) => this.#repairMember(stored, fragment, { ...plan, taken })))));
    }
    return problems;
  }

  async #repairMember(stored: VersionedLedger, fragment: FragmentHealth, plan: MemberPlan): Promise<void> {
    const { ledgerId } = this.#request;
    const { member, targets, taken } = plan;
    if (stored.metadata.namesNoDigest === true) throw repairErrors.NEEDS_PASSWORD(ledgerId);
    let failure: DaybookError = repairErrors.NO_TARGET(ledgerId, member.bookieId, this.#d.placement.describeWritable(stored.metadata));
    for (const target of targets) {
      if (taken.has(target)) continue;
      taken.add(target);
      try {
        await this.#moveTo(target, stored, fragment, member);
        return;
      } catch (error) {
        if (!repairErrors.TARGET_FAILED.is(error)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  /** Copies of whole parts that could span more racks or regions go there; their former places keep them until they are collected. */
  async #moveMisplaced({ stored, fragments }: LedgerHealth): Promise<DaybookError[] | 'again'> {
    const { metadata } = stored;
    if (metadata.namesNoDigest === true) return [];
    let isMoved = false;
    const problems: DaybookError[] = [];
    for (const fragment of fragments) {
      if (!fragment.isClosed || fragment.members.some(({ state }) => state !== 'whole')) continue;
      const moves = this.#d.placement.improvements({ sizes: metadata, ensemble: fragment.ensemble, avoided: this.#avoided() });
      const tasks = moves.map(({ index, to }) => this.#moveTo(to, stored, fragment, fragment.members[index] as MemberHealth));
      problems.push(...(await sideBySide(tasks)));
      isMoved ||= moves.length > 0;
    }
    return isMoved && problems.length === 0 ? 'again' : problems;
  }

  /**
   * A bookie that is there is filled up where it is: that copies least, changes no record, and needs no spare (rule "filled up where it is"). Only when that did not help, or it is
   * gone, others take the place.
   */
  #candidates(stored: VersionedLedger, fragment: FragmentHealth, member: MemberHealth): BookieId[] {
    // Only its writer may change the ensemble of an open fragment.
    if (!fragment.isClosed) return [member.bookieId];
    const place = placeOf(fragment, member);
    const known = this.#targets.get(place);
    const spares = this.#spares(stored, fragment.ensemble, member.index);
    // What a repair that was broken off has copied already is not copied to yet another bookie.
    if (known !== undefined && this.#isUsable(known) && !fragment.ensemble.includes(known)) spares.unshift(known);
    const unique = [...new Set(spares)];
    if (member.state === 'gone' || !(this.#isUsable(member.bookieId) || this.#isFillable(member))) return unique;
    return this.#filledUp.has(place) ? [...unique, member.bookieId] : [member.bookieId, ...unique];
  }

  /** In limbo a bookie takes copies although it may take nothing else. */
  #isFillable({ isInLimbo, bookieId }: MemberHealth): boolean {
    return isInLimbo && !this.#request.isAvoided(bookieId);
  }

  #isUsable(bookieId: BookieId): boolean {
    return this.#d.registry.get(bookieId)?.isWritable === true && !this.#request.isAvoided(bookieId);
  }

  #spares({ metadata }: VersionedLedger, ensemble: readonly BookieId[], index: number): BookieId[] {
    const { placement } = this.#d;
    const spares = placement.spares({ sizes: metadata, ensemble, index, avoided: this.#avoided() });
    return spares.filter((to) => !this.#request.keepsSpread || placement.keepsSpread?.(metadata, ensemble, { index, to }) !== false);
  }

  #avoided(): BookieId[] {
    return this.#d.registry.list().flatMap(({ bookieId }) => (this.#request.isAvoided(bookieId) ? [bookieId] : []));
  }

  async #moveTo(target: BookieId, stored: VersionedLedger, fragment: FragmentHealth, member: MemberHealth): Promise<void> {
    const { ledgerId } = this.#request;
    const isInPlace = target === member.bookieId;
    const place = placeOf(fragment, member);
    const bookie = this.#d.bookies.get(target);
    if (bookie === undefined) throw repairErrors.TARGET_FAILED(ledgerId, target, 'it is gone');
    if (isInPlace) this.#filledUp.add(place);
    else this.#targets.set(place, target);
    const missing = isInPlace
      ? member.missing
      : await missingOnSpare(this.#d, { ledgerId, stored }, fragment, { index: member.index, bookieId: target });
    await this.#copy(bookie, stored, fragment, member, missing);
    this.#checkStopped();
    if (isInPlace) return;
    const swap = { ledgerId, firstEntryId: fragment.firstEntryId, index: member.index, from: member.bookieId, to: target };
    const outcome = await storeMemberSwap(this.#d.records, swap, () => {
      this.#checkStopped();
      // A new incarnation has other disks, without the copies.
      if (this.#d.registry.get(target)?.incarnation !== bookie.incarnation) throw repairErrors.TARGET_FAILED(ledgerId, target, 'it was replaced');
      // A decommission does not wait for copies that no record lists yet.
      if (!this.#isUsable(target)) throw repairErrors.TARGET_FAILED(ledgerId, target, 'it is no longer writable');
    });
    if (outcome !== 'stored') return;
    this.#isChanged = true;
    this.#d.logger.info({ ...swap }, 'ledger re-replicated to another bookie');
  }

  async #copy(
    target: NonNullable<ReturnType<BookiePool['get']>>,
    { metadata }: VersionedLedger,
    fragment: FragmentHealth,
    member: MemberHealth,
    missing: readonly EntryRun[],
  ): Promise<void> {
    const { ledgerId, stop, onCopied } = this.#request;
    const source = {
      ledgerId,
      metadata,
      ensemble: fragment.ensemble,
      // A bookie that has to go, or was said to be lost, may still give what it has.
      missing: fragment.members.map(({ state, missing: runs }) => (state === 'gone' ? [] : runs)),
      bytesMax: readBytesMax,
    };
    await copyEntries(this.#d, {
      ledgerId,
      masterKey: masterKey(metadata.password),
      entries: new OwnEntries(metadata, member.index, missing),
      reader: new ReplicaReader(this.#d.bookies, source),
      target,
      entriesPerRead: entriesPerRead(metadata),
      stop,
      onCopied: (copied) => {
        this.#isChanged = true;
        onCopied?.(copied);
      },
    });
  }

  #checkStopped(): void {
    if (this.#request.stop.aborted) throw repairErrors.STOPPED();
  }
}

/** What went wrong with single places; rejects, once all have ended, with what says nothing about the ledger. */
async function sideBySide(tasks: readonly Promise<void>[]): Promise<DaybookError[]> {
  const results = await Promise.allSettled(tasks);
  const errors = results.flatMap((result): unknown[] => (result.status === 'rejected' ? [result.reason] : []));
  const isOfLedger = (error: unknown): error is DaybookError =>
    error instanceof DaybookError && !repairErrors.STOPPED.is(error) && !metadataErrors.UNAVAILABLE.is(error);
  const other = errors.find((error) => !isOfLedger(error));
  if (other !== undefined) throw other;
  return errors.filter(isOfLedger);
}

/** Rewriting an entry that a bookie already lists does not disturb the writer. */
function isOnlyDamaged(fragment: FragmentHealth): boolean {
  return badMembers(fragment).every(({ state }) => state === 'damaged');
}

function entriesPerRead({ length, lastEntryId }: VersionedLedger['metadata']): number {
  if (lastEntryId < 0 || length === 0) return entriesPerReadMax;
  return Math.max(1, Math.min(entriesPerReadMax, Math.ceil((readBytesMax * (lastEntryId + 1)) / length)));
}

function placeOf({ firstEntryId }: FragmentHealth, { index, bookieId }: MemberHealth): string {
  return `${firstEntryId}:${index}:${bookieId}`;
}

function describe({ fragments }: LedgerHealth): string {
  return fragments
    .flatMap((fragment) => badMembers(fragment).map(({ bookieId, state }) => `${bookieId} is ${state} from entry ${fragment.firstEntryId}`))
    .join(', ');
}
