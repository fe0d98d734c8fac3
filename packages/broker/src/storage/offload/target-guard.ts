import { type MetadataStore, metadataErrors, nameOfPart, paths } from '@daybook/metadata';
import { updateKey } from '@daybook/metadata/internal';
import { type Clock, type Random, uuid } from '@daybook/runtime';
import { managedLedgerErrors } from '../errors.ts';
import { type ObjectStore, objectErrors } from './objects/object-store.ts';
import { type CompleteRecord, ledgerOf, OffloadRecords } from './offload-records.ts';

interface GuardContext {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly random: Random;
  /** The ids in a log's ledger list. */
  listedIn(log: string): Promise<ReadonlySet<number>>;
}

/** Persisted as JSON. */
interface TargetRecord {
  /** Names the marker. */
  readonly id: string;
  /** The target has the marker, and from now on nothing else proves it. */
  readonly isMarked: boolean;
}

/** An object that the cluster's records name and that was found in the target. */
interface Witness {
  readonly key: string;
  readonly isOnlyCopy: boolean;
}

const sampleSize = 16;
/** A target with a few lost objects is still the right one. */
const foundPerLostMin = 3;
/** Every topic retries by itself, and a sample takes many requests. */
const refusalKeptMs = 5_000;

/**
 * Proves that the store is where this cluster's objects are, and not an empty mount point or another bucket. The proof
 * is an empty marker object, which a folder gets at its first use. A target without a marker must have the objects that
 * the records name. Every proof makes a request, because a mount can change at any time.
 */
export class TargetGuard {
  readonly #target: ObjectStore;
  readonly #stop: AbortSignal;
  #witness: Witness | undefined;
  #sampling: Promise<void> | undefined;

  constructor(target: ObjectStore, stop: AbortSignal) {
    this.#target = target;
    this.#stop = stop;
  }

  /** Rejects with `MANAGED_LEDGER_WRONG_OFFLOAD_TARGET`. */
  async prove(context: GuardContext, { isForRelease = false } = {}): Promise<void> {
    const { id, isMarked } = await updateRecord(context.store, (before) => before ?? { id: uuid(context.random), isMarked: false });
    const marker = markerOf(id);
    if (isMarked) {
      if (await this.has(marker)) return;
      throw managedLedgerErrors.WRONG_OFFLOAD_TARGET(this.#target.location, 'its marker is missing', marker);
    }
    // Brokers with different targets may each have made a first copy there. Only one of them may release it.
    const witness = this.#witness;
    const isWitnessed = witness !== undefined && (witness.isOnlyCopy || !isForRelease) && (await this.has(witness.key));
    if (!isWitnessed && (await this.has(marker))) return this.#mark(context, id);
    if (!isWitnessed) await this.#sampleOnce(context, marker);
    if (!this.#target.isFolder) return;
    // With an id of its own, because another broker may be marking a different folder at this moment.
    const ownId = uuid(context.random);
    await this.#target.put(markerOf(ownId), [], this.#stop);
    // The mount may have gone since the sample.
    if (this.#witness !== undefined && !(await this.has(this.#witness.key))) return this.prove(context, { isForRelease });
    await this.#mark(context, ownId);
  }

  has(key: string): Promise<boolean> {
    return this.#target.get(key, { offset: 0, bytes: 1 }, this.#stop).then(
      () => true,
      (error: Error) => (objectErrors.NOT_FOUND.is(error) ? false : Promise.reject(error)),
    );
  }

  async #mark(context: GuardContext, id: string): Promise<void> {
    const stored = await updateRecord(context.store, (before) => (before?.isMarked ? before : { id, isMarked: true }));
    if (stored.id === id) return;
    await this.#target.delete(markerOf(id), this.#stop);
    await this.prove(context);
  }

  #sampleOnce(context: GuardContext, marker: string): Promise<void> {
    const forget = (): void => {
      this.#sampling = undefined;
    };
    if (this.#sampling === undefined) {
      this.#sampling = this.#sample(context, marker);
      this.#sampling.then(forget, (error) =>
        managedLedgerErrors.WRONG_OFFLOAD_TARGET.is(error) ? context.clock.after(refusalKeptMs, forget) : forget(),
      );
    }
    return this.#sampling;
  }

  async #sample(context: GuardContext, marker: string): Promise<void> {
    const found: CompleteRecord[] = [];
    const missing: CompleteRecord[] = [];
    const logs = (await context.store.children(paths.offloadedLogs)).flatMap((part) => nameOfPart(part) ?? []);
    for (const log of logs) {
      if (found.length + missing.length >= sampleSize) break;
      const records = new OffloadRecords(context.store, log);
      await records.load(await context.store.children(paths.offloadedLog(log)));
      const complete = records.all().filter((record): record is CompleteRecord => record.object !== undefined);
      for (const record of spread(
        complete.sort((a, b) => a.atMs - b.atMs),
        Math.max(2, Math.ceil(sampleSize / logs.length)),
      )) {
        if (await this.has(record.object.key)) found.push(record);
        // The object of a trimmed ledger is removed before its record.
        else if ((await context.listedIn(log)).has(ledgerOf(record.id))) missing.push(record);
      }
    }
    const lostCount = missing.filter(isOnlyCopy).length;
    if (missing.length > 0 && found.length < Math.max(1, lostCount * foundPerLostMin)) {
      const why = `${missing.length} of ${found.length + missing.length} sampled objects are missing, such as ${missing[0]?.object.key}`;
      throw managedLedgerErrors.WRONG_OFFLOAD_TARGET(this.#target.location, why, marker);
    }
    const best = found.findLast(isOnlyCopy) ?? found.at(-1);
    this.#witness = best && { key: best.object.key, isOnlyCopy: isOnlyCopy(best) };
  }
}

/** Below `ledgers/`, to which a bucket's policy may be limited. */
function markerOf(id: string): string {
  return `ledgers/target-${id}`;
}

/** Writes nothing if `change` returns its argument. */
async function updateRecord(store: MetadataStore, change: (before: TargetRecord | undefined) => TargetRecord): Promise<TargetRecord> {
  let after: TargetRecord | undefined;
  await updateKey(store, paths.offloadTarget, (stored) => {
    const before = stored && decode(stored.value);
    after = change(before);
    return after === before ? undefined : Buffer.from(JSON.stringify(after));
  });
  return after as TargetRecord;
}

function decode(value: Buffer): TargetRecord {
  try {
    const record = JSON.parse(value.toString('utf8')) as TargetRecord;
    if (/^[\w-]+$/.test(record.id ?? '')) return record;
  } catch (cause) {
    throw metadataErrors.CORRUPT(paths.offloadTarget, 'it is not a JSON object', { cause });
  }
  throw metadataErrors.CORRUPT(paths.offloadTarget, 'it has no id');
}

function isOnlyCopy({ state }: CompleteRecord): boolean {
  return state !== 'copied';
}

/** At most `count` items at even distances, including the first and the last. */
function spread<T>(items: readonly T[], count: number): readonly T[] {
  if (items.length <= count) return items;
  return Array.from({ length: count }, (_, index) => items[Math.round((index * (items.length - 1)) / (count - 1))] as T);
}
