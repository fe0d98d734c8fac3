import { bookieGroupsEntry, type LedgerClient } from '@daybook/ledger';
import {
  type BookieMember,
  type BookieRacks,
  type BookieRegistry,
  createBookieTopology,
  createCookieRecords,
  createLedgerRecords,
  Departures,
  listBookieMembers,
  RebalancingRecord,
  readBookieRacks,
  updateBookieRacks,
} from '@daybook/metadata';
import { readBookieScaling } from '@daybook/metadata/internal';
import { bookieId as asBookieId, type BookieId } from '@daybook/proto';
import { DaybookError, silentLogger } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { ledgerPlace } from '../../cluster/policies/ledger-place.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import { type BookieReport, bookieOperationErrors, type StorageReport } from '../../common/contract/bookie-operations.ts';
import type { StorageState } from '../../common/contract/broker.ts';
import type { LedgerPlace } from '../../storage/managed-ledger-api.ts';
import { type BookieSurvey, surveyBookies } from './bookie-survey.ts';

export interface BookieOperationsParts extends BrokerContext {
  readonly registry: BookieRegistry;
  readonly ledgers: LedgerClient;
  readonly hasOneBookie?: boolean;
}

/** After a survey, the next waits this many times as long as it took. */
const surveyPauseFactor = 20;
const surveyPauseMsMin = 2000;

/** Loaded on first use, because brokers repair nothing. */
const repair = (): Promise<typeof import('@daybook/ledger/repair')> => import('@daybook/ledger/repair');

/** Requests to autorecovery, which does the work. They are the records that `daybook shell` writes. */
export class ClusterBookies {
  readonly rebalancing: RebalancingRecord;
  readonly #parts: BookieOperationsParts;
  readonly #departures: Departures;
  #survey: BookieSurvey | undefined;
  #surveyError: string | undefined;
  #surveying: Promise<void> | undefined;
  #nextSurveyMs = Number.NEGATIVE_INFINITY;

  constructor(parts: BookieOperationsParts) {
    this.#parts = parts;
    this.#departures = new Departures(parts.store, parts.clock);
    this.rebalancing = new RebalancingRecord(parts.store);
  }

  /** All bookies that have joined the cluster, up or not, and how far those are that leave it. */
  members(): Promise<readonly BookieMember[]> {
    return listBookieMembers(this.#parts);
  }

  /** `change` may run more than once, and ends the update by throwing. */
  updateRacks(change: (racks: BookieRacks) => BookieRacks): Promise<BookieRacks> {
    return updateBookieRacks(this.#parts.store, change);
  }

  racks(): Promise<BookieRacks> {
    return readBookieRacks(this.#parts.store);
  }

  /** Bookies with their disks, and ledgers that wait for repair. A bookie that lets one wait is shown without its disks. */
  async state(waitMaxMs: number): Promise<StorageState> {
    const { store, registry, ledgers, clock } = this.#parts;
    const { countMarkedLedgers } = await repair();
    const isUp = (id: string) => registry.get(asBookieId(id)) !== undefined;
    const spaceOf = (id: string) => within(clock, waitMaxMs, ledgers.diskSpace(asBookieId(id)));
    const members = await this.members();
    const bookies = members.map(async (member) => ({ ...member, ...(isUp(member.bookieId) && (await spaceOf(member.bookieId))) }));
    return { bookies: await Promise.all(bookies), ledgersMissingCopies: await countMarkedLedgers(store) };
  }

  get layout(): { readonly isStandalone: boolean; readonly hasTier: boolean } {
    return { isStandalone: this.#parts.hasOneBookie === true, hasTier: Boolean(this.#parts.config.managedLedgerOffloadDriver) };
  }

  /** Why a topic with these policies could not begin a ledger now. A standalone ignores them, and has only its disk to lack. */
  placementObstacle(policies: Readonly<Policies>): string | undefined {
    const { ledgers, hasOneBookie } = this.#parts;
    if (hasOneBookie) return undefined;
    const { bookieGroups, ...sizes } = { ...this.defaultSizes, ...ledgerPlace(policies) };
    const customMetadata = new Map(bookieGroups && [bookieGroupsEntry(bookieGroups)]);
    return ledgers.placementObstacle({ ...sizes, customMetadata, password: new Uint8Array(0), shrinkToAvailable: true });
  }

  get defaultSizes(): Pick<LedgerPlace, 'ensembleSize' | 'writeQuorumSize' | 'ackQuorumSize'> {
    const { config } = this.#parts;
    return {
      ensembleSize: config.managedLedgerDefaultEnsembleSize,
      writeQuorumSize: config.managedLedgerDefaultWriteQuorum,
      ackQuorumSize: config.managedLedgerDefaultAckQuorum,
    };
  }

  async report(waitMaxMs: number): Promise<StorageReport> {
    const [state, obstacle, departures, rebalance, scaling, zoneOf] = await Promise.all([
      this.state(waitMaxMs),
      this.#obstacle(),
      this.#departures.list(),
      this.rebalancing.read(),
      readBookieScaling(this.#parts.store),
      this.#zones(),
      this.#refreshSurvey(waitMaxMs),
    ]);
    const survey = this.#survey;
    const shortages = await this.#shortages(state.bookies, survey);
    const bookies = state.bookies.map((bookie): BookieReport => {
      const { ledgersCount = 0, dataBytes = 0 } = survey?.holdings.get(bookie.bookieId) ?? {};
      return {
        ...bookie,
        zone: zoneOf(bookie.bookieId as BookieId),
        ...(survey && { ledgersCount, dataBytes }),
        ledgersTotal: departures.find(({ bookieId }) => bookieId === bookie.bookieId)?.progress?.ledgersTotal,
        decommissionRefusal: isDeparting(bookie) ? undefined : (obstacle ?? shortages.get(bookie.bookieId))?.message,
      };
    });
    return {
      ...state,
      bookies,
      rebalance,
      scaling,
      obstacle: obstacle?.message,
      isStandalone: this.#parts.hasOneBookie === true,
      survey: survey && { atMs: survey.atMs, ledgersCount: survey.ledgersCount, unmeasuredCount: survey.unmeasuredCount },
      surveyError: this.#surveyError,
    };
  }

  /** Idempotent. The bookie becomes read-only and its replicas are copied to others; its cookie and disks are not touched. */
  async decommission(bookieId: BookieId): Promise<void> {
    // As in the shell, an operator's request replaces that of a scale-down.
    if (isDeparting(await this.#member(bookieId))) return this.#departures.begin(bookieId, 'operator');
    const obstacle = await this.#obstacle();
    if (obstacle !== undefined) throw obstacle;
    const survey = await surveyBookies(this.#parts, { measuresOpen: false });
    const shortage = async (): Promise<DaybookError | undefined> => (await this.#shortages(await this.members(), survey)).get(bookieId);
    const before = await shortage();
    if (before !== undefined) throw before;
    await this.#departures.begin(bookieId, 'operator');
    // Two requests for different bookies may each have counted on the other's.
    const after = await shortage();
    if (after === undefined) return;
    await this.#departures.cancel(bookieId);
    throw after;
  }

  async cancelDecommission(bookieId: BookieId): Promise<void> {
    if (!isDeparting(await this.#member(bookieId))) throw bookieOperationErrors.NOT_LEAVING(bookieId);
    await this.#departures.cancel(bookieId);
  }

  /** Deletes the cookie of a bookie that has left and is stopped. Its disks are not touched. */
  async remove(bookieId: BookieId): Promise<void> {
    const { store, registry, stop } = this.#parts;
    // After an interrupted removal, the bookie is no member any more, but its departure record remains.
    const departure = await this.#departures.read(bookieId);
    if (departure === undefined) await this.#member(bookieId);
    if (departure?.state !== 'left') throw bookieOperationErrors.NOT_REMOVABLE(bookieId, 'decommission it, and wait until it has left');
    if (registry.get(bookieId) !== undefined) throw bookieOperationErrors.NOT_REMOVABLE(bookieId, 'it is still running, so stop it first');
    const { deleteCookieOf } = await repair();
    const parts = { records: createLedgerRecords(store), cookies: createCookieRecords(store), registry, logger: silentLogger };
    await deleteCookieOf(parts, bookieId, stop).catch((error: unknown) => {
      throw error instanceof DaybookError && error.code.startsWith('REPAIR_') ? bookieOperationErrors.NOT_REMOVABLE(bookieId, error.message) : error;
    });
    await this.#departures.end(departure);
  }

  async #zones(): Promise<(bookieId: BookieId) => string | undefined> {
    const topology = await createBookieTopology(this.#parts.store);
    topology.close();
    return (bookieId) => {
      const [first, rack] = topology.locationOf(bookieId)?.split('/').filter(Boolean) ?? [];
      return first === undefined || rack !== undefined ? first : `/${first}`;
    };
  }

  async rebalance(bytesPerSecond: number): Promise<void> {
    if (this.#parts.hasOneBookie) throw bookieOperationErrors.STANDALONE();
    await this.rebalancing.start(bytesPerSecond);
  }

  async #member(bookieId: BookieId): Promise<BookieMember> {
    if (this.#parts.hasOneBookie) throw bookieOperationErrors.STANDALONE();
    const found = (await this.members()).find((member) => member.bookieId === bookieId);
    if (found === undefined) throw bookieOperationErrors.BOOKIE_UNKNOWN(bookieId);
    return found;
  }

  async #obstacle(): Promise<DaybookError | undefined> {
    const { store, hasOneBookie } = this.#parts;
    if (hasOneBookie) return bookieOperationErrors.STANDALONE();
    const { RepairSettings, readAuditor } = await repair();
    if (!(await new RepairSettings(store).isEnabled()))
      return bookieOperationErrors.NO_AUTORECOVERY('disabled: run daybook shell autorecovery --enable');
    return (await readAuditor(store)) === undefined ? bookieOperationErrors.NO_AUTORECOVERY('not running: start daybook autorecovery') : undefined;
  }

  /** The bookies without which new ledgers, or those that they hold, would lack writable bookies. */
  async #shortages(members: readonly BookieMember[], survey: BookieSurvey | undefined): Promise<Map<string, DaybookError>> {
    const { store, registry, random } = this.#parts;
    const { createRepairPlacement } = await repair();
    const departing = new Set(members.filter(isDeparting).map(({ bookieId }) => bookieId));
    const shortages = new Map<string, DaybookError>();
    const topology = await createBookieTopology(store);
    for (const { bookieId } of members) {
      const staying = registry.list().filter((other) => other.bookieId !== bookieId && !departing.has(other.bookieId));
      const view = { list: () => staying, get: (id: BookieId) => registry.get(id), onChange: () => ({ stop() {} }), close() {} };
      const placement = createRepairPlacement({ registry: view, health: { isQuarantined: () => false }, random, topology });
      const needs = [...(survey?.holdings.get(bookieId)?.samples.values() ?? []), this.defaultSizes];
      const unmet = needs.find((sizes) => placement.writableCount(sizes) < sizes.ensembleSize);
      if (unmet !== undefined)
        shortages.set(bookieId, bookieOperationErrors.TOO_FEW_BOOKIES(bookieId, unmet.ensembleSize, placement.describeWritable(unmet)));
    }
    topology.close();
    return shortages;
  }

  /** Surveys run only while somebody looks, one at a time. A slow one goes on after the request. */
  async #refreshSurvey(waitMaxMs: number): Promise<void> {
    const { clock } = this.#parts;
    const startMs = clock.monoMs();
    if (this.#surveying !== undefined || startMs < this.#nextSurveyMs) return;
    const run = async (): Promise<void> => {
      try {
        this.#survey = await surveyBookies(this.#parts, { measuresOpen: true });
        this.#surveyError = undefined;
      } catch (error) {
        this.#surveyError = (error as Error).message;
      }
      this.#nextSurveyMs = clock.monoMs() + Math.max(surveyPauseMsMin, surveyPauseFactor * (clock.monoMs() - startMs));
      this.#surveying = undefined;
    };
    this.#surveying = run();
    await within(clock, waitMaxMs, this.#surveying);
  }
}

function isDeparting({ state }: BookieMember): boolean {
  return state === 'leaving' || state === 'left';
}
