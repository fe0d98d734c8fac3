import { type BookieMember, type BookieRegistry, paths } from '@daybook/metadata';
import { type ErasurePart, ErasureRecords, type ErasureRequest } from '@daybook/metadata/internal';
import { type BookieId, bookieId } from '@daybook/proto';
import { uuid } from '@daybook/runtime';
import { OneAtATime, within } from '@daybook/runtime/internal';
import type { ErasureStatus, SweepRequest } from '../../common/contract/bookie-operations.ts';
import { holdIn, holdReasons, releaseCommand } from '../../common/rules/deletion-hold.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import type { ClusterBookies } from '../bookies/bookie-operations.ts';
import type { AdminParts } from './admin-parts.ts';
import type { ClusterAdmin } from './cluster-admin.ts';
import { sweepOwnTopics } from './erasure-sweep.ts';

export interface ErasureParts extends AdminParts {
  readonly bookies: ClusterBookies;
  readonly broker: AdminParts['broker'] & { readonly admin: ClusterAdmin };
  readonly registry: BookieRegistry;
  readonly logs: ManagedLedgers;
}

/** Well below the time that a call between brokers may take. */
const sweepWaitMs = 5000;
const renewalMs = 10_000;
/** A broker or a running bookie that has written nothing for so long is not at work. */
const silenceMsMax = 60_000;
const dayMs = 24 * 3_600_000;
const sweepIntervalMs = 7 * dayMs;
const keptSweepsMax = 8;

/** Forces deleted messages off all storage: docs/internals/erasure.md. The brokers delete ledgers and objects, and then each bookie erases them. */
export class ClusterErasure {
  readonly #parts: ErasureParts;
  readonly #records: ErasureRecords;
  readonly #turns = new OneAtATime();
  /** This broker's recent sweeps, by the id of their request. */
  readonly #sweeps = new Map<string, Promise<readonly string[]>>();
  #latestId: string | undefined;
  /** The request's last update, and when this broker first saw it. */
  #seen: { readonly update: string; readonly sinceMs: number } | undefined;

  constructor(parts: ErasureParts) {
    this.#parts = parts;
    this.#records = new ErasureRecords(parts.store);
  }

  /** Replaces any earlier request, and resolves once the new one is stored. */
  async start(): Promise<void> {
    const { clock, random, logger } = this.#parts;
    const nowMs = Math.floor(clock.wallMs());
    const request = { id: uuid(random), startedAtMs: nowMs, updatedAtMs: nowMs };
    await this.#records.begin(request);
    this.#latestId = request.id;
    this.#lead(request).catch((error: unknown) => logger.warn({ error }, 'an erasure was interrupted: run `daybook admin erase` again'));
  }

  /** Of the latest request. */
  async status(): Promise<ErasureStatus> {
    const request = await this.#records.request();
    if (request === undefined) return { state: 'none', parts: [] };
    const isSilent = this.#isSilent(request);
    const first: ErasurePart = isSilent
      ? partOf('brokers', ['the broker that led the erasure has stopped: start it again'])
      : { name: 'brokers', state: 'running', detail: 'deleting ledgers and objects' };
    const members = request.parts === undefined ? [] : await this.#parts.bookies.members();
    const parts = [...(request.parts ?? [first]), ...(await Promise.all(members.map((member) => this.#partOfBookie(member, request.id, isSilent))))];
    const state = (['running', 'failed'] as const).find((wanted) => parts.some((part) => part.state === wanted)) ?? 'confirmed';
    return { state, startedAtMs: request.startedAtMs, parts };
  }

  /** The leader's clock may differ from this broker's, so its time counts only when it is a day old. */
  #isSilent({ id, updatedAtMs }: ErasureRequest): boolean {
    const { clock } = this.#parts;
    const update = `${id} ${updatedAtMs}`;
    if (this.#seen?.update !== update) this.#seen = { update, sinceMs: clock.monoMs() };
    return clock.monoMs() - this.#seen.sinceMs >= silenceMsMax || clock.wallMs() - updatedAtMs > dayMs;
  }

  /** See `BrokerCalls.sweep`. */
  async sweep({ id, isPeriodic = false }: SweepRequest): Promise<readonly string[] | null> {
    const run = (): Promise<string[]> =>
      this.#sweeps.has(id) ? sweepOwnTopics(this.#parts, isPeriodic) : Promise.resolve(['later requests have replaced it']);
    const sweep = this.#sweeps.getOrInsertComputed(id, () =>
      Promise.resolve().then(() => this.#turns.run('sweep', run).catch((error: Error) => [error.message])),
    );
    for (const oldest of [...this.#sweeps.keys()].slice(0, -keptSweepsMax)) this.#sweeps.delete(oldest);
    return (await within(this.#parts.clock, sweepWaitMs, sweep)) ?? null;
  }

  /** For the leader. Only compacted views and key indexes need this, because trimming and bookies have their own schedules. */
  async sweepIfDue(): Promise<void> {
    const { store, clock, random, logger } = this.#parts;
    const stored = await store.get(paths.erasureSweep);
    const nowMs = Math.floor(clock.wallMs());
    if (stored !== undefined && Math.abs(nowMs - Number(stored.value.toString())) < sweepIntervalMs) return;
    const failed =
      stored === undefined ? [] : (await this.#sweepEverywhere({ id: uuid(random), isPeriodic: true })).filter(({ state }) => state === 'failed');
    if (failed.length > 0) logger.warn({ failed }, 'some topics cannot delete what they no longer keep: retrying in a day');
    if (stored !== undefined) await store.dropHistory?.();
    await store.put(paths.erasureSweep, Buffer.from(String(failed.length === 0 ? nowMs : nowMs - sweepIntervalMs + dayMs)), 'any');
  }

  async #lead(request: ErasureRequest): Promise<void> {
    const { clock, stop } = this.#parts;
    const work = this.#turns.run('lead', async () => (this.#latestId === request.id ? this.#deleteAll(request.id) : []));
    for (let parts: ErasurePart[] | undefined; parts === undefined;) {
      parts = await within(clock, renewalMs, work);
      if (stop.aborted || this.#latestId !== request.id) return;
      await this.#records.update({ ...request, updatedAtMs: Math.floor(clock.wallMs()), parts });
    }
  }

  async #deleteAll(id: string): Promise<ErasurePart[]> {
    const { broker, logs, store, stop } = this.#parts;
    if (holdIn(broker.policies) === 'held') return [partOf('brokers', [`${holdReasons.held.text}: run \`${releaseCommand}\` first`])];
    const resume = async (): Promise<string[]> => {
      await broker.admin.operations.completeAll();
      await broker.directory.finishDeletions();
      return logs.deletions();
    };
    const failures: string[] = [];
    const noting = (error: Error): string[] => {
      failures.push(error.message);
      return [];
    };
    const begun = await resume().catch(noting);
    const brokers = await this.#sweepEverywhere({ id }).catch((error: Error) => [partOf('brokers', [error.message])]);
    const unfinished = (await logs.deletions().catch(noting)).filter((log) => begun.includes(log));
    if (unfinished.length > 0) failures.push(`${unfinished.length} deletions are unfinished, such as that of ${unfinished[0]}`);
    await logs.removeUnnamedLedgers(stop, { isComplete: true }).catch(noting);
    await store.dropHistory?.().catch(noting);
    const parts = [...brokers, partOf('ledger metadata', failures)];
    // An owner that is removing the same objects can make the first attempt conflict.
    const objects = await logs.eraseUnlistedObjects().catch(() => logs.eraseUnlistedObjects().catch((error: Error) => [error.message]));
    return objects === undefined ? parts : [...parts, partOf('offload store', objects)];
  }

  async #sweepEverywhere(request: SweepRequest): Promise<ErasurePart[]> {
    const { broker, stop } = this.#parts;
    for (;;) {
      stop.throwIfAborted();
      const outcomes = await broker.cluster.everywhere().call('sweep', request);
      if (outcomes.some((one) => 'result' in one && one.result === null)) continue;
      return outcomes.map((one) => partOf(`broker ${one.brokerId}`, 'error' in one ? [(one.error as Error).message] : (one.result ?? [])));
    }
  }

  async #partOfBookie(member: BookieMember, requestId: string, isSilent: boolean): Promise<ErasurePart> {
    const id: BookieId = bookieId(member.bookieId);
    const name = `bookie ${id}`;
    const registered = this.#parts.registry.get(id);
    if (registered?.isApache) return partOf(name, ['Apache BookKeeper cannot confirm an erasure: it follows its own compaction settings']);
    const stored = await this.#records.reportOf(id);
    const report = stored?.id === requestId ? stored : undefined;
    if (registered === undefined && report?.state !== 'confirmed')
      return partOf(name, [
        member.state === 'left' ? 'it has left the cluster: start it again, or wipe its disks' : 'it is down, and erases when it is back',
      ]);
    if (report !== undefined) return { name, state: report.state, detail: report.detail };
    return isSilent ? partOf(name, ['it has not responded to the request']) : { name, state: 'running', detail: 'it has not begun yet' };
  }
}

function partOf(name: string, obstacles: readonly string[]): ErasurePart {
  return obstacles.length === 0 ? { name, state: 'confirmed' } : { name, state: 'failed', detail: obstacles.join('; ') };
}
