import type { TopicName } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import type { Transactions } from '../../common/contract/transactions.ts';
import type { CoordinatorRules } from './coordinator-state.ts';
import type { StateLogParts } from './state-log.ts';

/** What the coordinators and participants of a broker share. */
export interface TransactionHost extends StateLogParts {
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly transactions: Pick<Transactions, 'call'> & { readonly rules: CoordinatorRules };
}

/** The topic that a coordinator or participant lives and ends with. */
export interface HostingTopic {
  readonly name: TopicName;
  assertOpen(): void;
  lose(error: Error): void;
}
