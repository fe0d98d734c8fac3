import type { Position } from '@daybook/proto';
import { transactionOf } from '../../common/contract/transactions.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import type { LogProperty } from '../../storage/stored-state.ts';
import { EntryDelivery } from '../subscriptions/base/decoded-entry.ts';
import type { ParticipantRecord } from './participant-state.ts';
import { fingerprintOf, ParticipantState } from './participant-state.ts';
import type { StateLogParts } from './state-log.ts';
import { StateLog } from './state-log.ts';

/** A property of each topic that transactions have used: a {@link Claim} as JSON. Persisted. */
export const transactionsKey: LogProperty = '#transactions';

interface Claim {
  /** The end of the topic before its first transaction. */
  readonly since: Position;
  readonly epoch: number;
}

export interface RecoveredParticipant {
  readonly state: ParticipantState;
  readonly stateLog: StateLog<ParticipantRecord>;
}

/** Opens or creates a topic's transaction state. If the topic has {@link transactionsKey}, this precedes any use of it. */
export async function recoverParticipant(parts: StateLogParts, log: ManagedLedger): Promise<RecoveredParticipant> {
  const upTo = log.lastConfirmed;
  const { since = upTo, epoch = 0 } = JSON.parse(log.properties.get(transactionsKey) ?? '{}') as Partial<Claim>;
  const state = new ParticipantState(since);
  const stateLog = await StateLog.open(parts, log, state, (all) => all.set(transactionsKey, JSON.stringify({ since, epoch: epoch + 1 })));
  try {
    for await (const entry of entriesOf(log, state.recordedUpTo, upTo)) {
      const metadata = new EntryDelivery(entry).message?.metadata;
      const id = metadata && transactionOf(metadata);
      if (metadata !== undefined && id !== undefined)
        stateLog.add({ type: 'published', id, fingerprint: fingerprintOf(entry.payload, metadata), position: entry.position });
    }
  } catch (error) {
    await stateLog.close(error as Error);
    throw error;
  }
  log.visibility = state;
  return { state, stateLog };
}
