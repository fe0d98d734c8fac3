import { comparePositions, parseTopicName, partitionOf } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { backupErrors, type CommittedTransaction, type TransactionCut, type TransactionMark } from '../../common/contract/backups.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { coordinatorOf, coordinatorsTopic, type TransactionId, type Transactions } from '../../common/contract/transactions.ts';
import type { ParticipantRecord } from '../../features/transactions/participant-state.ts';
import { decodeStateEntry } from '../../features/transactions/state-log.ts';
import { precedesTrimmed } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';

/* What the coordinators and a topic tell a backup about transactions. `backup-cut.ts` puts it together. */

const commitWaitMaxMs = 5000;
const everyTransaction = { countMax: Number.MAX_SAFE_INTEGER };

export async function takeCut({ transactions, partitionedTopics }: Pick<BrokerCore, 'transactions' | 'partitionedTopics'>): Promise<TransactionCut> {
  const { partitions: length = 0 } = (await partitionedTopics.find(coordinatorsTopic)) ?? {};
  const ask = (): Promise<TransactionCut> =>
    Promise.all(
      Array.from({ length }, async (_, index) => {
        const report = await transactions.call(partitionOf(coordinatorsTopic, index), 'describe', everyTransaction);
        const uncommitted = report.transactions.flatMap(({ id, outcome }) => (outcome === 'committed' ? [] : id));
        return { nextNumber: report.nextNumber, uncommitted };
      }),
    );
  // The first round loads the coordinators, so that they answer the second at nearly the same moment.
  if (length > 1) await ask();
  return ask();
}

export function transactionMarkOf({ transactions }: PersistentTopic): TransactionMark | undefined {
  const stateLog = transactions.participant?.stateLog;
  return stateLog && { replayAfter: stateLog.replayAfter, end: stateLog.log.lastConfirmed };
}

/** A transaction commits at its coordinator, so a client or another topic may know the outcome before this topic does. */
export async function awaitCommits(topic: PersistentTopic, transactions: Transactions, clock: Clock): Promise<void> {
  const state = topic.transactions.participant?.state;
  if (state === undefined) return;
  const isOpen = (id: TransactionId): boolean => state.published.has(id) || state.pendingAcks.has(id);
  const deadlineMs = clock.monoMs() + commitWaitMaxMs;
  for (const coordinator of new Set([...state.published.keys(), ...state.pendingAcks.keys()].map((id) => coordinatorOf(id).full))) {
    const report = await transactions.call(parseTopicName(coordinator), 'describe', everyTransaction);
    while (report.transactions.some(({ id, outcome }) => outcome === 'committed' && isOpen(id))) {
      if (clock.monoMs() > deadlineMs) throw topicErrors.UNAVAILABLE(topic.name.full, 'a committed transaction has not completed on it yet');
      await clock.sleep(10);
    }
  }
}

/** The transactions that have committed on the topic after `mark`. The backup's hold keeps their records, also if the topic has moved. */
export async function committedSince({ name, transactions }: PersistentTopic, mark: TransactionMark): Promise<CommittedTransaction[]> {
  const stateLog = transactions.participant?.stateLog;
  if (stateLog === undefined) return [];
  if (!stateLog.isDurable) await stateLog.flush();
  const { log } = stateLog;
  // Snapshots repeat the records of open transactions.
  const open = new Map<TransactionId, Map<string, ParticipantRecord>>();
  const committed: CommittedTransaction[] = [];
  for await (const { position, payload } of entriesOf(log, mark.replayAfter, log.lastConfirmed))
    for (const record of decodeStateEntry<ParticipantRecord>(log.name, payload).records) {
      if (record.type === 'published' || record.type === 'acknowledged')
        open.getOrInsertComputed(record.id, () => new Map()).set(JSON.stringify(record.type === 'published' ? record.position : record), record);
      if (record.type !== 'ended') continue;
      const records = open.get(record.id);
      open.delete(record.id);
      if (records !== undefined && record.outcome === 'committed' && comparePositions(position, mark.end) > 0)
        committed.push(transactionOf(record.id, [...records.values()]));
    }
  if (precedesTrimmed(log, mark.replayAfter)) throw backupErrors.TRIMMED(name.full);
  return committed;
}

function transactionOf(id: TransactionId, records: readonly ParticipantRecord[]): CommittedTransaction {
  return {
    id,
    positions: records.flatMap((record) => (record.type === 'published' ? record.position : [])),
    acks: records.flatMap((record) => (record.type === 'acknowledged' ? record : [])),
  };
}
