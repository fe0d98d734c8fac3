import { comparePositions } from '@daybook/proto';
import { offloadRules } from '../../cluster/policies/offload.ts';
import type { PolicyLevels } from '../../cluster/policies/policy-table.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type { TopicStats } from '../../common/contract/topic-stats.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { OffloadOwner, OffloadStatus } from '../../storage/offload/offload-api.ts';
import { snapshotCursors } from '../../storage/stored-state.ts';
import type { TopicTransactions } from './topic-transactions.ts';

/** The parts of a topic that replay its log when it is loaded. */
interface ReplayingTopic {
  readonly publishing: { takeSnapshots(): Promise<void> };
  readonly transactions: TopicTransactions;
}

export function offloadOwner(topic: ReplayingTopic, log: ManagedLedger, levels: PolicyLevels): OffloadOwner {
  return {
    rules: offloadRules(levels),
    async checkpoint(upTo) {
      await topic.transactions.participant?.checkpointPast(upTo);
      const cursors = snapshotCursors.flatMap((name) => log.cursors.get(name) ?? []);
      const isBehind = (): boolean => cursors.some(({ markDelete }) => comparePositions(markDelete, upTo) < 0);
      if (isBehind()) await topic.publishing.takeSnapshots();
      if (isBehind()) return false;
      for (const cursor of cursors) await cursor.flush();
      return true;
    },
  };
}

export function offloadStats(status: OffloadStatus): Partial<TopicStats> {
  return {
    offloadedStorageSize: status.offloadedBytes,
    lastOffloadLedgerId: status.lastLedgerId,
    lastOffloadSuccessTimeStamp: status.lastSuccessMs,
    lastOffloadFailureTimeStamp: status.lastFailureMs,
  };
}

/** Empty unless offloading is failing. */
export function explainOffload({ offload }: ManagedLedger): Reason[] {
  const { lastError, pendingBytes } = offload.status;
  if (lastError === '' || !offload.isEnabled) return [];
  const text = `offloading fails (${lastError}): publishing continues, and ${pendingBytes} bytes wait on the bookies`;
  return [{ code: 'offload', text, wayOut: "check the bucket or folder and the broker's credentials; the broker keeps retrying", pendingBytes }];
}
