import { LedgerIds, paths } from '@daybook/metadata';
import { type LedgerId, managedLedgerName, partitionedTopicOf, topicNameOfManagedLedger } from '@daybook/proto';
import { DaybookError, forEachOf } from '@daybook/runtime';
import { readHold } from '../../cluster/policies/deletion-hold.ts';
import { changeRecord } from '../../cluster/policies/records.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import { offloadedLogs } from '../../storage/offload/discard.ts';
import { type LedgerDescription, readInstanceId } from '../../storage/offload/ledger-description.ts';
import { EntryObject } from '../../storage/offload/objects/entry-object.ts';
import { type ListedObject, objectErrors } from '../../storage/offload/objects/object-store.ts';
import { ledgerOf, objectKeyOf } from '../../storage/offload/offload-records.ts';
import type { Tier } from '../../storage/offload/tier.ts';
import { Decisions } from './decisions.ts';
import type { MetadataActions } from './ledger-actions.ts';
import { checkLock, lock, unlock } from './reconcile-lock.ts';
import { readList } from './reconcile-log.ts';
import { type FoundPartition, reconcilePartitions } from './reconcile-partitions.ts';
import { describeFindings, type Findings, noFindings } from './reconciliation.ts';
import { dropExpired, type FoundObject, returnObjects } from './returning-objects.ts';

export interface ObjectsParts extends Pick<BrokerContext, 'store' | 'clock' | 'random' | 'logger' | 'stop'> {
  readonly tier: Tier | undefined;
}

const concurrency = 16;
const retryMs = 2000;

/**
 * The last step of a reconciliation, which only a broker can take because only it is sure to reach tiered storage. No broker serves before
 * one has taken it, or subscriptions would pass the ledgers that are missing. Every step can be repeated.
 */
export async function reconcileObjects(parts: ObjectsParts): Promise<void> {
  const { store, clock, logger, stop, tier } = parts;
  let told = '';
  while (tier !== undefined && (await pendingFrom(parts)) !== undefined) {
    try {
      await lock(store);
      const firstNewId = await pendingFrom(parts);
      if (firstNewId !== undefined) await new ObjectsRun(parts, tier, firstNewId).run();
    } catch (error) {
      if (!(error instanceof DaybookError) || store.session === 'lost' || error.code.startsWith('METADATA_')) throw error;
      if (told !== error.message) logger.warn({ error }, 'waiting to compare tiered storage with the reconciled metadata');
      told = error.message;
      await clock.sleep(retryMs, stop);
      stop.throwIfAborted();
    } finally {
      await unlock(store);
    }
  }
}

async function pendingFrom({ store }: ObjectsParts): Promise<number | undefined> {
  const hold = await readHold(store);
  return hold?.releasedAtMs === undefined ? hold?.firstNewId : undefined;
}

class ObjectsRun implements MetadataActions {
  readonly store: ObjectsParts['store'];
  readonly clock: ObjectsParts['clock'];
  readonly random: ObjectsParts['random'];
  readonly firstNewId: number;
  readonly result: Findings = noFindings();
  readonly decisions: Decisions = new Decisions(this);
  readonly #logger: ObjectsParts['logger'];
  readonly #tier: Tier;

  constructor(parts: ObjectsParts, tier: Tier, firstNewId: number) {
    ({ store: this.store, clock: this.clock, random: this.random, logger: this.#logger } = parts);
    this.#tier = tier;
    this.firstNewId = firstNewId;
  }

  async run(): Promise<void> {
    const { store } = this;
    await this.decisions.load();
    const stored = new Map<string, ListedObject>();
    for await (const object of this.#tier.store.list(objectKeyOf(''), this.#tier.stop)) stored.set(object.key.slice(objectKeyOf('').length), object);
    const logs = await offloadedLogs(this);
    const recorded = new Set<string>();
    for (const log of logs) for (const id of await store.children(paths.offloadedLog(log))) recorded.add(id);
    const found = await this.#ownAmong([...stored].filter(([id]) => !recorded.has(id) && Number.isInteger(ledgerOf(id))));
    // An empty mount point must not pass for a target whose objects have all expired. One of this cluster's objects is proof enough.
    if (found.length === 0) await this.#tier.guard.prove({ store, clock: this.clock, random: this.random, listedIn: (log) => this.#listedIn(log) });
    await forEachOf(logs, concurrency, (log) => dropExpired(this, log, (id) => stored.has(id)));
    const byLog = Map.groupBy(found, ({ log }) => log);
    const writes: (() => Promise<void>)[] = [];
    await forEachOf(byLog, concurrency, async ([log, objects]) => void writes.push(await returnObjects(this, log, objects)));
    await this.#placePartitions(byLog);
    // The records come last, because a repeated run looks only at the objects that have none.
    await forEachOf(writes, concurrency, (write) => write());
    await this.beforeWrite();
    await changeRecord(store, paths.rollback.hold, ({ firstNewId: _done, ...hold }) => hold);
    await this.decisions.clear().catch(() => undefined);
    for (const line of describeFindings(this.result)) this.#logger.warn({}, `tiered storage: ${line}`);
  }

  async unusedId(): Promise<LedgerId> {
    return new LedgerIds(this.store).next();
  }

  async beforeWrite(): Promise<boolean> {
    await checkLock(this.store);
    return true;
  }

  async #listedIn(log: string): Promise<Set<number>> {
    return new Set((await (await readList(this, log)).ledgers()).map(({ ledgerId }) => ledgerId));
  }

  async #ownAmong(objects: readonly [id: string, object: ListedObject][]): Promise<FoundObject[]> {
    const { store, stop } = this.#tier;
    const ownId = (await readInstanceId(this.store)) ?? '';
    const found: FoundObject[] = [];
    await forEachOf(objects, concurrency, async ([id, listed]) => {
      const leave = (log: string | undefined, why: string): void => void this.result.unattached.push({ ledgerId: ledgerOf(id), log, why });
      const opened = await EntryObject.open(store, listed, stop).catch((error: Error) =>
        objectErrors.CORRUPT.is(error) || objectErrors.NOT_FOUND.is(error) ? leave(undefined, error.message) : Promise.reject(error),
      );
      if (opened === undefined) return;
      const description = opened.description as LedgerDescription;
      const object = { ...listed, checksum: opened.checksum, entriesCount: description.entries };
      if (description.instanceId === ownId) found.push({ ...description, id, object });
      else if (description.instanceId === undefined) leave(description.log, `its object ${listed.key} does not name its cluster`);
    });
    return found.sort((a, b) => a.ledgerId - b.ledgerId);
  }

  async #placePartitions(byLog: ReadonlyMap<string, readonly FoundObject[]>): Promise<void> {
    const created = [...byLog].flatMap(([log, objects]) => {
      const name = topicNameOfManagedLedger(log);
      if (name?.partition === undefined || !this.decisions.has(log, 'created')) return [];
      const partition: FoundPartition = { segmentId: name.partition, hashRange: objects.at(-1)?.hashRange, isRecreated: true, isUsed: true };
      return { name: partitionedTopicOf(name), partition };
    });
    created.sort((a, b) => a.partition.segmentId - b.partition.segmentId);
    for (const [first, ...others] of Map.groupBy(created, ({ name }) => managedLedgerName(name)).values())
      if (first !== undefined)
        await reconcilePartitions(this, { name: first.name, partitions: [first, ...others].map(({ partition }) => partition) });
  }
}
