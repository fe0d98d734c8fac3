import { nameOfPart, paths } from '@daybook/metadata';
import { deleteEmptyKey } from '@daybook/metadata/internal';
import { LedgerList } from '../chain/ledger-list.ts';
import type { LogContext } from '../settings.ts';
import { purgeObject } from './objects/object-store.ts';
import { ledgerOf, type OffloadRecord, OffloadRecords, objectKeyOf } from './offload-records.ts';
import type { Tier } from './tier.ts';

export type TierContext = LogContext & { readonly tier: Tier };

export function hasTier(context: LogContext): context is TierContext {
  return context.tier !== undefined;
}

/** Rejects unless the store is this cluster's offload target. */
export function proveTarget(context: TierContext, options?: { isForRelease: boolean }): Promise<void> {
  return context.tier.guard.prove({ ...context, listedIn: (log) => listedIn(context, log) }, options);
}

export async function listedIn(context: LogContext, log: string): Promise<Set<number>> {
  const list = await LedgerList.read(context, log);
  return new Set((list.exists ? await list.ledgers() : []).map(({ ledgerId }) => ledgerId));
}

/** A former owner or a delayed request may still create an abandoned object, so it is purged again after this long. */
export const abandonedKeptMs = 10 * 60_000;

/** Removes the object of an unfinished attempt, or of a ledger that has left its log. Safe to repeat, on any broker. */
export async function discard(context: TierContext, records: OffloadRecords, { id, state, atMs, object }: OffloadRecord): Promise<void> {
  const { tier, clock } = context;
  const isFinal = object !== undefined || (state === 'abandoned' && clock.wallMs() >= atMs + abandonedKeptMs);
  if (state === 'uploading') await records.write({ id, state: 'abandoned', atMs: clock.wallMs() });
  await proveTarget(context);
  await purgeObject(tier.store, objectKeyOf(id), tier.stop);
  if (!isFinal) return;
  // A purge of the wrong target succeeds too, and without its record the object would stay forever.
  await proveTarget(context);
  if (!(await tier.guard.has(objectKeyOf(id)))) await records.remove(id);
}

/**
 * Discards the objects of trimmed ledgers, or all objects of a deleted log. It needs no ownership: a record is created
 * only for a listed ledger, the list is read after the records, and a ledger never returns to it.
 * The present owner may not know a former owner's attempts, so this also discards an abandoned attempt beside another one, and an
 * unfinished attempt beside a complete one. If that upload is still running, its compare-and-set fails and deletes no bookie copy.
 */
export async function discardUnlisted(context: TierContext, log: string): Promise<void> {
  const ids = await context.store.children(paths.offloadedLog(log));
  const listed = await listedIn(context, log);
  const records = new OffloadRecords(context.store, log);
  const attempts = new Map<number, number>();
  for (const id of ids) attempts.set(ledgerOf(id), (attempts.get(ledgerOf(id)) ?? 0) + 1);
  await records.load(ids.filter((id) => !listed.has(ledgerOf(id)) || attempts.get(ledgerOf(id)) !== 1));
  const isSuperseded = ({ id, state }: OffloadRecord): boolean =>
    state === 'abandoned' || (state === 'uploading' && records.completeOf(ledgerOf(id)) !== undefined);
  const unwanted = records.all().filter((record) => !listed.has(ledgerOf(record.id)) || isSuperseded(record));
  // Complete objects go first, because an uploading record may conflict with its uploader.
  for (const record of unwanted.sort((a, b) => Number(!a.object) - Number(!b.object))) await discard(context, records, record);
  if (ids.some((id) => listed.has(ledgerOf(id)))) return;
  await deleteEmptyKey(context.store, paths.offloadedLog(log));
}

/** The logs that have offload records, including deleted logs. */
export async function offloadedLogs({ store }: Pick<LogContext, 'store'>): Promise<string[]> {
  return (await store.children(paths.offloadedLogs)).map(nameOfPart).filter((name) => name !== undefined);
}

/** Finishes what a crash or an outage of the bucket has interrupted. A log that fails does not stop the others. */
export async function discardAllUnlisted(context: TierContext): Promise<void> {
  let failure: unknown;
  for (const log of await offloadedLogs(context)) {
    if (context.tier.stop.aborted) return;
    await discardUnlisted(context, log).catch((error: unknown) => {
      failure ??= error;
    });
  }
  if (failure !== undefined) throw failure;
}

/** Discards the objects of trimmed ledgers and deleted logs, and resolves with what is left of them. Undefined without a tier and records. */
export async function eraseUnlisted(context: LogContext): Promise<string[] | undefined> {
  const before = await unlistedIds(context);
  if (!hasTier(context)) return before.length === 0 ? undefined : [`${before.length} objects are left, and this broker has no offload driver`];
  await discardAllUnlisted(context);
  const wanted = new Set(before);
  const left = (await unlistedIds(context)).filter((id) => wanted.has(id));
  const why = `an interrupted upload is purged again after ${abandonedKeptMs / 60_000} minutes`;
  const obstacles = left.length === 0 ? [] : [`${left.length} objects may be left, such as ${objectKeyOf(left[0] as string)}: ${why}`];
  return obstacles.concat((await eraseVersions(context)) ?? []);
}

/** Also covers what was deleted long ago. An object that a log still has keeps its versions, which can undo a deletion by mistake. */
async function eraseVersions(context: TierContext): Promise<string | undefined> {
  const { store, tier } = context;
  // A cluster that has never used the bucket has nothing there.
  if (tier.store.eraseVersions === undefined || (await store.get(paths.offloadTarget)) === undefined) return undefined;
  await proveTarget(context);
  const recorded = new Set<string>();
  for (const log of await offloadedLogs(context)) for (const id of await store.children(paths.offloadedLog(log))) recorded.add(objectKeyOf(id));
  const prefix = objectKeyOf('');
  const isUnwanted = (key: string): boolean => Number.isInteger(ledgerOf(key.slice(prefix.length))) && !recorded.has(key);
  return tier.store.eraseVersions(prefix, isUnwanted, tier.stop);
}

/** A record goes only after its object was seen to be gone. */
async function unlistedIds(context: LogContext): Promise<string[]> {
  const unlisted: string[] = [];
  for (const log of await offloadedLogs(context)) {
    const ids = await context.store.children(paths.offloadedLog(log));
    const listed = await listedIn(context, log);
    for (const id of ids) if (!listed.has(ledgerOf(id))) unlisted.push(id);
  }
  return unlisted;
}
