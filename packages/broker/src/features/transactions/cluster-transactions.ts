import type { TopicName } from '@daybook/proto';
import { parseTopicName } from '@daybook/proto';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { TenantQuotas } from '../../cluster/quotas/tenant-quotas.ts';
import type { BrokerConfig } from '../../common/config/config.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import { type CallRequest, dispatch } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { LoadedTopic } from '../../common/contract/topic.ts';
import type {
  CoordinatorCalls,
  ParticipantCalls,
  TransactionCallBody,
  TransactionCalls,
  TransactionId,
  Transactions,
} from '../../common/contract/transactions.ts';
import { checkParticipant, coordinatorsTopic, transactionErrors } from '../../common/contract/transactions.ts';
import type { CoordinatorRules } from './coordinator-state.ts';

export interface ClusterTransactionsParts {
  readonly config: BrokerConfig;
  readonly broker: Pick<BrokerCore, 'partitionedTopics' | 'topics'> & {
    readonly cluster: ClusterCalls;
    readonly quotas: Pick<TenantQuotas, 'account'>;
  };
}

/** Every persistent topic is one. */
type TransactionalTopic = LoadedTopic & { readonly transactions: ParticipantCalls & { coordinator(): Promise<CoordinatorCalls> } };

/** Routes calls to coordinators and participants, on this broker or another. */
export class ClusterTransactions implements Transactions {
  readonly rules: CoordinatorRules;
  readonly #parts: ClusterTransactionsParts;

  constructor(parts: ClusterTransactionsParts) {
    const { config } = parts;
    this.#parts = parts;
    this.rules = {
      openMax: config.maxActiveTransactionsPerCoordinator || Number.POSITIVE_INFINITY,
      timeoutMaxMs: config.transactionMaxTimeoutMs,
      isSuperuser: (role) => !config.authenticationEnabled || (role !== undefined && config.superUserRoles.includes(role)),
      tenantRefusal: (tenant, openCount) => {
        const account = parts.broker.quotas.account(tenant);
        const max = account?.quotas.maxOpenTransactions;
        return max && openCount >= max ? transactionErrors.QUOTA_REACHED(account.refuse('maxOpenTransactions')) : undefined;
      },
    };
  }

  async coordinatorsCount(): Promise<number> {
    const { partitionedTopics } = this.#parts.broker;
    this.#checkEnabled();
    const found = await partitionedTopics.find(coordinatorsTopic);
    if (found !== undefined) return found.partitions;
    await partitionedTopics.create(coordinatorsTopic, 1, new Map(), { role: undefined, address: '' }).catch((error: unknown) => {
      if (!topicErrors.EXISTS.is(error)) throw error;
    });
    return 1;
  }

  call<N extends keyof TransactionCalls>(topic: TopicName, name: N, body: TransactionCallBody<N>): ReturnType<TransactionCalls[N]> {
    return this.#parts.broker.cluster.at({ name: topic }).call('transaction', name, body as never) as ReturnType<TransactionCalls[N]>;
  }

  async serve({ name, body, topic: full }: Omit<CallRequest<'transaction'>, 'service'>, topic: TopicName = parseTopicName(full)): Promise<unknown> {
    if (name === 'acknowledge' || name === 'complete' || name === 'inspect') {
      checkParticipant(topic);
      return dispatch(await this.#load(topic), { name, body });
    }
    // Transactions that have begun can always end.
    if (name === 'begin') this.#checkEnabled();
    const hosting = await this.#load(topic).catch((error: unknown) => {
      const { id } = body as { id?: TransactionId };
      throw id !== undefined && topicErrors.NOT_FOUND.is(error) ? transactionErrors.NOT_FOUND(id) : error;
    });
    return dispatch(await hosting.coordinator(), { name, body });
  }

  async #load(name: TopicName): Promise<TransactionalTopic['transactions']> {
    return ((await this.#parts.broker.topics.load(name, { create: false })) as TransactionalTopic).transactions;
  }

  #checkEnabled(): void {
    if (!this.#parts.config.transactionCoordinatorEnabled) throw transactionErrors.DISABLED();
  }
}
