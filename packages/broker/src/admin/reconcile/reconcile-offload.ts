import { paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { ledgerOf, OffloadRecords } from '../../storage/offload/offload-records.ts';
import type { FoundLedger, LedgerActions } from './ledger-actions.ts';

/**
 * Keeps a log's owner from deleting objects that have become the only copy since their records were written. Returns the
 * listed ledgers with a complete object, which need no bookie.
 */
export async function reconcileOffloaded(
  run: LedgerActions,
  log: string,
  listed: readonly LedgerId[],
  found: readonly FoundLedger[],
): Promise<Set<LedgerId>> {
  const records = new OffloadRecords(run.store, log);
  await records.load(await run.store.children(paths.offloadedLog(log)));
  const byId = new Map(found.map((ledger) => [ledger.ledgerId, ledger]));
  for (const record of records.all()) {
    const ledger = byId.get(ledgerOf(record.id));
    if (ledger === undefined || (record.state !== 'uploading' && record.state !== 'copied')) continue;
    const survey = await run.survey(ledger);
    if (survey?.record !== undefined || !(await run.beforeWrite())) continue;
    // The owner deletes the object of an unfinished upload, and a damaged object that is only `copied`.
    if (record.state === 'uploading') await records.remove(record.id);
    else if (survey !== undefined) await records.write({ ...record, state: 'releasing' });
  }
  const offloaded = listed.filter((ledgerId) => records.completeOf(ledgerId) !== undefined);
  for (const ledgerId of offloaded) run.result.unchecked.push({ ledgerId, log, why: 'it is in tiered storage' });
  return new Set(offloaded);
}
