import type { BookiePool } from '@daybook/ledger';
import { type LedgerSurvey, readFirstEntry, surveyLedger } from '@daybook/ledger/internal';
import { UnderReplication } from '@daybook/ledger/repair';
import {
  type BookieRegistry,
  createLedgerRecords,
  LedgerIds,
  listBookieMembers,
  type MetadataStore,
  metadataErrors,
  paths,
  RepairLocks,
} from '@daybook/metadata';
import {
  type BookieReport,
  callForReports,
  leaveBlockOf,
  onOneConnection,
  type Rollback,
  readReport,
  readRollback,
  resolveRollback,
} from '@daybook/metadata/internal';
import {
  type BookieId,
  type BookieService,
  decodeLedgerMetadata,
  encodeLedgerMetadata,
  type LedgerId,
  type LedgerMetadata,
  managedLedgerName,
  partitionOf,
  protoErrors,
} from '@daybook/proto';
import { type Clock, forEachOf, type Random } from '@daybook/runtime';
import { holdDeletion } from '../../cluster/policies/deletion-hold.ts';
import { isOwnLedger, noPassword, ownerOfLedger } from '../../storage/chain/next-ledger.ts';
import { logOfCompacted } from '../../storage/stored-state.ts';
import { Decisions } from './decisions.ts';
import { reconcileErrors } from './errors.ts';
import type { FoundLedger, LedgerActions } from './ledger-actions.ts';
import { reconcileCompaction } from './reconcile-compaction.ts';
import { checkLock, lock, unlock } from './reconcile-lock.ts';
import { reconcileLog } from './reconcile-log.ts';
import { partitionedTopicsIn, reconcilePartitions } from './reconcile-partitions.ts';
import { reconcileRevocations, scopeOfCopy } from './reconcile-revocations.ts';
import { ledgersWithLostAborts, reconcileTransactions } from './reconcile-transactions.ts';
import { noFindings, type Reconciliation } from './reconciliation.ts';

export interface ReconcileParts {
  readonly store: MetadataStore;
  readonly registry: BookieRegistry;
  readonly bookies: Pick<BookiePool, 'get'>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface ReconcileRequest {
  readonly isDryRun?: boolean;
  /** Bookies that are lost for good. */
  readonly without?: readonly string[];
}

const concurrency = 16;

/**
 * Makes older metadata describe what the bookies hold, and then releases the cluster. Undefined without a rollback.
 *
 * It deletes no entry: bookies keep whatever ends up without a record. Every step can be repeated, and the marker goes
 * last, so an interrupted run is completed by the next. Rejects with `RECONCILE_BOOKIES_MISSING` until every bookie has
 * reported, and with `RECONCILE_RUNNING` during another run.
 */
export async function reconcile(parts: ReconcileParts, request: ReconcileRequest = {}): Promise<Reconciliation | undefined> {
  if ((await readRollback(parts.store)) === undefined) return undefined;
  try {
    return await onOneConnection(parts.store, (store) => lockAndReconcile({ ...parts, store }, request));
  } finally {
    if (!request.isDryRun) await unlock(parts.store);
  }
}

async function lockAndReconcile(parts: ReconcileParts, request: ReconcileRequest): Promise<Reconciliation | undefined> {
  const { store } = parts;
  const { isDryRun = false } = request;
  const reports = await collectReports(parts, request);
  if (!isDryRun) await lock(store);
  const rollback = await readRollback(store);
  if (rollback === undefined) return undefined;
  const run = new Run(parts, { rollback, reports, isDryRun });
  await run.decisions.load();
  await run.reconcileLedgers();
  if (!(await run.beforeWrite())) return run.result;
  await holdDeletion(parts, run.firstPendingId);
  await resolveRollback(store, run.ledgerIdMax);
  // The next reconciliation removes any decisions that remain.
  await run.decisions.clear().catch(() => undefined);
  return run.result;
}

/** A ledger is only gone if no bookie has it, so all must answer, including those that joined after the copy was taken. */
async function collectReports(parts: ReconcileParts, { isDryRun, without = [] }: ReconcileRequest): Promise<Map<BookieId, BookieReport>> {
  const { store, registry, clock } = parts;
  const registered = registry.list().map(({ bookieId }) => bookieId);
  const reporting = new Set(isDryRun ? registered : await callForReports(store, clock, registered));
  const members = await listBookieMembers(parts);
  const hasLeft = new Set(members.filter(({ state }) => state === 'left').map(({ bookieId }) => bookieId as string));
  const needed = new Set(members.map(({ bookieId }) => bookieId as BookieId));
  const reports = new Map<BookieId, BookieReport>();
  const missing: BookieId[] = [];
  for (const bookieId of needed) {
    if (registry.get(bookieId)?.isApache) continue;
    const report = reporting.has(bookieId) ? await readReport(store, bookieId) : undefined;
    if (report !== undefined) reports.set(bookieId, report);
    else if (!without.includes(bookieId) && !hasLeft.has(bookieId)) missing.push(bookieId);
    for (const named of report === undefined ? [] : bookiesIn(report)) needed.add(named);
  }
  const notLost = (without as readonly BookieId[]).find((bookieId) => !needed.has(bookieId) || registered.includes(bookieId));
  if (missing.length > 0) throw reconcileErrors.BOOKIES_MISSING(missing.join(', '));
  if (notLost !== undefined) throw reconcileErrors.NOT_LOST(notLost);
  if (reports.size === 0 && !registry.list().some(({ isApache }) => isApache)) throw reconcileErrors.NO_BOOKIES();
  return reports;
}

const decoded = (record: string): LedgerMetadata => decodeLedgerMetadata(Buffer.from(record, 'base64'));
const bookiesOf = ({ segments }: LedgerMetadata): BookieId[] => segments.flatMap(({ ensemble }) => ensemble);

function bookiesIn({ members = [], ledgers }: BookieReport): BookieId[] {
  return [...members, ...ledgers.flatMap(({ record }) => (record === undefined ? [] : bookiesOf(decoded(record))))];
}

interface Evidence {
  readonly rollback: Rollback;
  readonly reports: ReadonlyMap<BookieId, BookieReport>;
  readonly isDryRun: boolean;
}

class Run implements LedgerActions {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly firstNewId: number;
  readonly firstPendingId: number;
  readonly result: Reconciliation;
  readonly decisions: Decisions = new Decisions(this);
  readonly ledgerIdMax: number;
  readonly #parts: ReconcileParts;
  readonly #reports: Evidence['reports'];
  /** Ledgers that were deleted in the lost history. */
  readonly #collected: ReadonlySet<LedgerId>;
  readonly #repair: UnderReplication;
  /** The log of each ledger that could not be surveyed. */
  readonly #onApache = new Map<LedgerId, string | undefined>();

  constructor(parts: ReconcileParts, { rollback, reports, isDryRun }: Evidence) {
    ({ store: this.store, clock: this.clock, random: this.random } = parts);
    this.#parts = parts;
    this.#reports = reports;
    this.ledgerIdMax = Math.max(...Array.from(reports.values(), ({ ledgerIdMax }) => ledgerIdMax), 0);
    this.#collected = new Set([...reports.values()].flatMap(({ ledgers }) => ledgers.flatMap((one) => (one.isCollected ? [one.ledgerId] : []))));
    this.#repair = new UnderReplication({ ...parts, locks: new RepairLocks({ ...parts, owner: 'reconcile' }) });
    this.firstNewId = rollback.nextLedgerId;
    this.firstPendingId = rollback.firstPendingId ?? this.firstNewId;
    this.result = { isDryRun, why: rollback.why, ...noFindings() };
  }

  async reconcileLedgers(): Promise<void> {
    const byLog = new Map<string, FoundLedger[]>();
    const others: FoundLedger[] = [];
    const copies: FoundLedger[] = [];
    for (const ledger of await this.#findLedgers()) {
      const owner = isOwnLedger(this, ledger.record) ? ownerOfLedger(ledger.record) : undefined;
      if (isOwnLedger(this, ledger.record) && scopeOfCopy(ledger) !== undefined) copies.push(ledger);
      else if (owner === undefined) others.push(ledger);
      else if (byLog.get(owner.name)?.push({ ...ledger, cursor: owner.cursor }) === undefined)
        byLog.set(owner.name, [{ ...ledger, cursor: owner.cursor }]);
    }
    await reconcileRevocations(this, copies);
    await forEachOf(others, concurrency, (ledger) => this.#reconcileOther(ledger));
    const compacted = new Set(
      [...byLog].flatMap(([log, ledgers]) => (ledgers.some(({ ledgerId }) => ledgerId >= this.firstNewId) ? (logOfCompacted(log) ?? []) : [])),
    );
    for (const log of compacted) byLog.set(log, byLog.get(log) ?? []);
    const trimmed = new Set<LedgerId>();
    await forEachOf([...byLog.keys()], concurrency, async (log) => {
      for (const ledgerId of await ledgersWithLostAborts(this, log, byLog)) trimmed.add(ledgerId);
    });
    // One unreadable record must not keep all other topics from serving.
    const skipUnreadable =
      (log: string) =>
      (error: unknown): void => {
        if (!metadataErrors.CORRUPT.is(error) && !protoErrors.MANAGED_LEDGER_MALFORMED.is(error)) throw error;
        for (const { ledgerId } of byLog.get(log) ?? []) this.result.unchecked.push({ ledgerId, log, why: error.message });
        byLog.delete(log);
      };
    await forEachOf([...byLog], concurrency, ([log, ledgers]) =>
      reconcileLog(this, log, ledgers, { hasNewView: compacted.has(log), trimmed }).catch(skipUnreadable(log)),
    );
    for (const log of new Set([...byLog.keys()].flatMap((name) => logOfCompacted(name) ?? [])))
      await reconcileCompaction(this, log, byLog).catch(skipUnreadable(log));
    await forEachOf(partitionedTopicsIn(this, byLog), concurrency, (topic) =>
      reconcilePartitions(this, topic).catch(skipUnreadable(managedLedgerName(partitionOf(topic.name, topic.partitions.at(-1)?.segmentId ?? 0)))),
    );
    await reconcileTransactions(this, [...byLog.keys()]);
    for (const [ledgerId, log] of this.#onApache) this.result.unchecked.push({ ledgerId, log, why: 'it is on Apache bookies' });
    for (const list of [this.result.reattached, this.result.gone, this.result.unattached, this.result.unchecked])
      list.sort((a, b) => a.ledgerId - b.ledgerId);
  }

  async survey({ ledgerId, record }: FoundLedger): Promise<LedgerSurvey | undefined> {
    const { registry } = this.#parts;
    if (bookiesOf(record).some((bookieId) => registry.get(bookieId)?.isApache)) {
      this.#onApache.set(ledgerId, ownerOfLedger(record)?.name);
      return undefined;
    }
    // A fence would recreate a collected ledger. Its end is unknown, so what other bookies still hold may be a part.
    const isGone = this.#collected.has(ledgerId) && record.state !== 'CLOSED';
    const survey = await surveyLedger(this.#services(), { ledgerId, record, fences: !this.result.isDryRun && !isGone });
    return isGone ? { ...survey, record: undefined } : survey;
  }

  async readFirst(ledgerId: LedgerId): Promise<Uint8Array | undefined> {
    return (await readFirstEntry(this.#services(), ledgerId, { digestType: 'CRC32C', password: noPassword }))?.payload;
  }

  #services(): BookieService[] {
    return [...this.#reports.keys()].map((bookieId) => {
      const service = this.#parts.bookies.get(bookieId)?.service;
      if (service === undefined) throw reconcileErrors.BOOKIES_MISSING(bookieId);
      return service;
    });
  }

  async keep({ ledgerId, record: before, version }: FoundLedger, { record, needsRepair }: LedgerSurvey): Promise<void> {
    if (record === undefined) return;
    const isChanged = record !== before || version === undefined;
    if (isChanged && (await this.beforeWrite()))
      await this.store.put(paths.ledger(ledgerId), encodeLedgerMetadata({ ...record, creationToken: 0n }), version ?? 'absent');
    if (needsRepair && !this.result.isDryRun) await this.#repair.mark(ledgerId, [], { isIncomplete: true });
  }

  async forget({ ledgerId, version }: FoundLedger): Promise<void> {
    if (version !== undefined && (await this.beforeWrite())) await this.store.delete(paths.ledger(ledgerId), version);
  }

  async unusedId(): Promise<LedgerId> {
    if (!(await this.beforeWrite())) return 0 as LedgerId;
    await leaveBlockOf(this.store, this.ledgerIdMax);
    return new LedgerIds(this.store).next();
  }

  async beforeWrite(): Promise<boolean> {
    if (this.result.isDryRun) return false;
    await checkLock(this.store);
    return true;
  }

  /** All ledgers with a record in the metadata or on a bookie, ascending. */
  async #findLedgers(): Promise<FoundLedger[]> {
    const records = createLedgerRecords(this.store);
    const found = new Map<LedgerId, FoundLedger | undefined>();
    for (const { ledgerId, record } of [...this.#reports.values()].flatMap(({ ledgers }) => ledgers))
      found.set(ledgerId, found.get(ledgerId) ?? (record === undefined ? undefined : { ledgerId, record: decoded(record), version: undefined }));
    for (const ledgerId of this.#collected) found.delete(ledgerId);
    const listed: LedgerId[] = [];
    for await (const ledgerId of records.list()) listed.push(ledgerId);
    await forEachOf(listed, concurrency, async (ledgerId) => {
      try {
        const stored = await records.read(ledgerId);
        if (stored !== undefined) found.set(ledgerId, { ledgerId, record: stored.metadata, version: stored.version });
      } catch (error) {
        if (!metadataErrors.CORRUPT.is(error)) throw error;
        this.result.unchecked.push({ ledgerId, log: undefined, why: error.message });
      }
    });
    for (const [ledgerId, ledger] of found)
      if (ledger === undefined && ledgerId >= this.firstPendingId)
        this.result.unattached.push({ ledgerId, log: undefined, why: 'no bookie has a copy of its record' });
    return [...found.values()].filter((ledger) => ledger !== undefined).sort((a, b) => a.ledgerId - b.ledgerId);
  }

  /** A ledger of an application, a named log or a blob. Only its owner can tell whether its record may go. */
  async #reconcileOther(ledger: FoundLedger): Promise<void> {
    const { ledgerId, version } = ledger;
    // It was deleted before the copy was taken.
    if (version === undefined && ledgerId < this.firstPendingId) return;
    const survey = await this.survey(ledger);
    if (survey === undefined) return;
    const { record, heldCount } = survey;
    if (record === undefined) this.reportGone(ledger, heldCount);
    else if (version === undefined && heldCount === 0) return;
    else if (version === undefined) this.result.reattached.push({ ledgerId, log: undefined, entriesCount: record.lastEntryId + 1 });
    await this.keep(ledger, survey);
  }

  reportGone({ ledgerId, record }: FoundLedger, heldCount: number): void {
    const entriesCount = record.state === 'CLOSED' ? record.lastEntryId + 1 : undefined;
    this.result.gone.push({ ledgerId, log: ownerOfLedger(record)?.name, entriesCount, heldCount });
  }
}
