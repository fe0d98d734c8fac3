import { paths } from '@daybook/metadata';
import { listedIn, offloadedLogs, type TierContext } from './discard.ts';
import type { ScannedObject, ScanRequest } from './offload-api.ts';
import { ledgerOf, OffloadRecords, objectKeyOf } from './offload-records.ts';

/** Compares the store's objects with the offload records and ledger lists. It changes nothing and loads no topic. */
export async function scanObjects(context: TierContext, { logPrefix, withUnknown }: ScanRequest): Promise<ScannedObject[]> {
  const before = await logsById(context, withUnknown ? '' : logPrefix);
  const complete = await completeIds(context, before, logPrefix);
  const sizes = await sizesById(context, (id) => before.get(id)?.startsWith(logPrefix) ?? withUnknown);
  // A record is written before its object and removed after it, so only a second look can tell that either is absent.
  const after = await logsById(context, withUnknown ? '' : logPrefix);
  const completeAfter = await completeIds(context, after, logPrefix);
  const listed = new Map<string, Set<number>>();
  const objects: ScannedObject[] = [];
  for (const id of new Set([...sizes.keys(), ...complete.keys()])) {
    const log = after.get(id);
    const object = { name: objectKeyOf(id), uri: `${context.tier.store.location}/${objectKeyOf(id)}`, size: sizes.get(id) };
    if (log === undefined && !before.has(id)) objects.push({ ...object, status: 'UNKNOWN' });
    if (!log?.startsWith(logPrefix)) continue;
    if (!listed.has(log)) listed.set(log, await listedIn(context, log));
    const ledger = ledgerOf(id);
    const numEntries = completeAfter.get(id);
    const offloaded = numEntries !== undefined;
    const status = !listed.get(log)?.has(ledger) ? 'NOT-FOUND' : !offloaded ? 'NOT-OFFLOADED' : sizes.has(id) ? 'OK' : 'MISSING';
    if (sizes.has(id) || status === 'MISSING')
      objects.push({ ...object, status, ledger, uuid: id.slice(id.indexOf('-') + 1), managedLedgerName: log, numEntries, offloaded });
  }
  return objects;
}

async function sizesById({ tier }: TierContext, isWanted: (id: string) => boolean): Promise<Map<string, number>> {
  const sizes = new Map<string, number>();
  for await (const { key, bytes } of tier.store.list(objectKeyOf(''), tier.stop)) {
    const id = key.slice(objectKeyOf('').length);
    if (!id.startsWith('target-') && isWanted(id)) sizes.set(id, bytes);
  }
  return sizes;
}

async function logsById(context: TierContext, logPrefix: string): Promise<Map<string, string>> {
  const logs = new Map<string, string>();
  for (const log of await offloadedLogs(context))
    if (log.startsWith(logPrefix)) for (const id of await context.store.children(paths.offloadedLog(log))) logs.set(id, log);
  return logs;
}

/** The number of entries of each verified object. */
async function completeIds({ store }: TierContext, logs: ReadonlyMap<string, string>, logPrefix: string): Promise<Map<string, number>> {
  const idsByLog = new Map<string, string[]>();
  for (const [id, log] of logs) if (log.startsWith(logPrefix) && idsByLog.get(log)?.push(id) === undefined) idsByLog.set(log, [id]);
  const counts = new Map<string, number>();
  for (const [log, ids] of idsByLog) {
    const records = new OffloadRecords(store, log);
    await records.load(ids);
    for (const { id, object } of records.all()) if (object !== undefined) counts.set(id, object.entriesCount);
  }
  return counts;
}
