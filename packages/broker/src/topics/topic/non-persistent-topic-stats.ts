import { noSubscriptionStats, noTopicStats, type SubscriptionStats, type TopicStats } from '../../common/contract/topic-stats.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { NonPersistentSubscription } from '../../features/subscriptions/non-persistent-subscription.ts';
import { nowhere } from '../../features/subscriptions/non-persistent-subscription.ts';
import { consumerStats, trafficStats } from '../../features/subscriptions/subscription-stats.ts';
import type { ManagedLedgerStats } from '../../storage/managed-ledger-api.ts';
import type { Producers } from '../publish/producers.ts';
import { inflowStats, publisherStats } from './persistent-topic-stats.ts';

/** What the figures are made from. */
export interface MeasuredNonPersistentTopic {
  readonly subscriptions: readonly NonPersistentSubscription[];
  readonly producers: Pick<Producers, 'list'>;
  readonly inflow: Inflow;
  readonly brokerId: string;
}

/** Of a non-persistent topic; `monoMs`: now. */
export function nonPersistentTopicStats(topic: MeasuredNonPersistentTopic, monoMs: number): TopicStats {
  const all = topic.subscriptions.map((subscription) => [subscription.name, subscriptionStats(subscription, monoMs)] as const);
  const sum = (field: 'msgRateOut' | 'msgThroughputOut' | 'bytesOutCounter' | 'msgOutCounter' | 'msgDropRate') =>
    all.reduce((total, [, stats]) => total + (stats[field] ?? 0), 0);
  return {
    ...noTopicStats,
    ...inflowStats(topic.inflow, monoMs),
    msgRateOut: sum('msgRateOut'),
    msgThroughputOut: sum('msgThroughputOut'),
    bytesInCounter: topic.inflow.bytesCount,
    msgInCounter: topic.inflow.messagesCount,
    bytesOutCounter: sum('bytesOutCounter'),
    msgOutCounter: sum('msgOutCounter'),
    publishers: topic.producers.list().map((producer) => publisherStats(producer, monoMs)),
    // `__proto__` is a legal subscription name.
    subscriptions: Object.fromEntries(all),
    ownerBroker: topic.brokerId,
    msgDropRate: sum('msgDropRate'),
  };
}

function subscriptionStats(subscription: NonPersistentSubscription, monoMs: number): SubscriptionStats {
  const { consumers, isDurable } = subscription;
  return {
    ...noSubscriptionStats,
    ...trafficStats(subscription.traffic, monoMs),
    type: consumers.length === 0 ? 'None' : subscription.type,
    activeConsumerName: subscription.activeConsumer?.consumerName,
    unackedMessages: consumers.reduce((total, { heldCount }) => total + heldCount, 0),
    consumers: consumers.map((consumer) => consumerStats(consumer, monoMs)),
    isDurable,
    durable: isDurable,
    msgDropRate: subscription.dropRate.read(monoMs).countPerSecond,
  };
}

/** There is no log. */
export const noLog: ManagedLedgerStats = {
  entriesAddedCounter: 0,
  numberOfEntries: 0,
  totalBytes: 0,
  currentLedgerEntries: 0,
  currentLedgerBytes: 0,
  lastLedgerCreatedMs: 0,
  lastLedgerCreationFailureMs: undefined,
  waitingCursorsCount: 0,
  pendingAppendsCount: 0,
  writeFailure: undefined,
  lastConfirmed: nowhere,
  state: 'Closed',
  ledgers: [],
  cursors: new Map(),
  ensemble: { size: 0, configured: 0 },
};
