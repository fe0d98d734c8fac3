import { type LedgerId, topicNameOfManagedLedger } from '@daybook/proto';
import { coordinatorsTopic, isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { transactionsKey } from '../../features/transactions/participant-recovery.ts';
import type { LedgerRange, ParticipantRecord } from '../../features/transactions/participant-state.ts';
import { decodeStateEntry } from '../../features/transactions/state-log.ts';
import { propertiesOf, withProperties } from '../../storage/chain/ledger-list.ts';
import { ownerOfLedger } from '../../storage/chain/next-ledger.ts';
import { unstamped } from '../../storage/entry-stamp.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { sideLogName } from '../../storage/stored-state.ts';
import type { FoundLedger, LedgerActions } from './ledger-actions.ts';
import { entriesCountOf, readList, surveyAll, updateList } from './reconcile-log.ts';
import { coverPartition } from './reconcile-partitions.ts';

/** A topic's transaction log forgets which entries of trimmed ledgers were aborted. Returns the ledgers that may have such entries. */
export async function ledgersWithLostAborts(
  run: LedgerActions,
  log: string,
  byLog: ReadonlyMap<string, readonly FoundLedger[]>,
): Promise<LedgerId[]> {
  const topic = topicNameOfManagedLedger(log);
  const stateLog = sideLogName(log, 'transactions');
  if (topic === undefined || stateLog === undefined || isCoordinatorTopic(topic)) return [];
  // Without a record, an old ledger may be left from a deleted topic of the same name.
  const ledgers = byLog.get(stateLog)?.filter(({ ledgerId, version }) => version !== undefined || ledgerId >= run.firstPendingId) ?? [];
  for (const ledger of (await surveyAll(run, ledgers)).reverse()) {
    for (let entryId = entriesCountOf(ledger) - 1; entryId >= 0; entryId--) {
      const entry = await ledger.survey.read(entryId);
      if (entry === undefined) continue;
      const { records } = decodeStateEntry<ParticipantRecord>(stateLog, unstamped({ position: beforeAll, payload: entry.payload }).payload);
      const checkpoint = records.findLast((record) => record.type === 'checkpoint');
      if (checkpoint !== undefined) return ledgersIn(checkpoint.forgotten, ledger.ledgerId, byLog.get(log) ?? []);
    }
  }
  return [];
}

/** A restore reuses ledger ids, so a range says nothing about ledgers that were restored after its own ledger was created. */
function ledgersIn(range: LedgerRange | undefined, recordedIn: LedgerId, ledgers: readonly FoundLedger[]): LedgerId[] {
  return ledgers.flatMap(({ ledgerId, record }) => {
    const restoredId = ownerOfLedger(record)?.restoredId;
    if (range === undefined || (restoredId !== undefined && ledgerId > recordedIn)) return [];
    const id = restoredId ?? ledgerId;
    return id >= range[0] && id <= range[1] ? ledgerId : [];
  });
}

/** Makes brokers read the transaction logs. Otherwise aborted messages would be delivered, and open transactions would never time out. */
export async function reconcileTransactions(run: LedgerActions, logs: readonly string[]): Promise<void> {
  const known = new Set(logs);
  for (const log of logs) {
    const topic = topicNameOfManagedLedger(log);
    const stateLog = sideLogName(log, 'transactions');
    if (topic === undefined || stateLog === undefined || !known.has(stateLog)) continue;
    if (isCoordinatorTopic(topic)) await coverPartition(run, coordinatorsTopic, topic.partition ?? 0);
    else await attachStateLog(run, log, stateLog);
  }
}

async function attachStateLog(run: LedgerActions, log: string, stateLog: string): Promise<void> {
  const list = await readList(run, log);
  if (!list.exists || propertiesOf(list.info).has(transactionsKey) || !(await readList(run, stateLog)).exists) return;
  // The checkpoint in the transaction log replaces `since`.
  await updateList(run, list, (info) => withProperties(info, (all) => all.set(transactionsKey, JSON.stringify({ since: beforeAll, epoch: 0 }))));
}
