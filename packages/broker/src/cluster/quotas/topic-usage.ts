import type { TopicName } from '@daybook/proto';
import type { QuotaValues } from '../../common/contract/quotas.ts';
import type { Inflow, Traffic } from '../../common/contract/traffic.ts';

/** A loaded topic of either kind, as quotas see it. */
export interface MeteredTopic {
  readonly name: TopicName;
  readonly inflow: Inflow;
  readonly connectionsCount: number;
  /** Including appends in flight and the compacted view. Undefined for a non-persistent topic, like {@link freeAcknowledged}. */
  readonly meteredBytes?: number;
  /** It keeps messages for a remote cluster that is over a quota. */
  readonly isHeldByRemoteQuota?: boolean;
  listMetered(): readonly { readonly traffic: Traffic; readonly isDurable?: boolean }[];
  freeAcknowledged?(quota: { isReached: boolean }): Promise<void>;
}

export interface MeteredTopics {
  servedOf(tenant: string): readonly MeteredTopic[];
  isLoaded(name: TopicName): boolean;
  load(name: TopicName, options: { create: boolean }): Promise<MeteredTopic>;
  unload(name: TopicName): Promise<void>;
}

/** What loaded topics have that the metadata does not show: connections, readers, and non-persistent topics with their subscriptions. */
export function liveCounts(topics: readonly MeteredTopic[]): { maxConnections: number; maxSubscriptions: number; maxTopics: number } {
  const counts = { maxConnections: 0, maxSubscriptions: 0, maxTopics: 0 };
  for (const topic of topics) {
    counts.maxConnections += topic.connectionsCount;
    for (const { isDurable } of topic.listMetered()) if (!isDurable || topic.name.domain === 'non-persistent') counts.maxSubscriptions++;
    if (topic.name.domain === 'non-persistent' && topic.name.partition === undefined) counts.maxTopics++;
  }
  return counts;
}

export function bytesHeldByRemoteQuotas(topics: readonly MeteredTopic[]): number {
  return topics.reduce((sum, topic) => sum + (topic.isHeldByRemoteQuota ? (topic.meteredBytes ?? 0) : 0), 0);
}

/** Averages over the last minute. */
export function liveRates(topics: readonly MeteredTopic[], nowMs: number): QuotaValues {
  const rates = { publishRateInMsgs: 0, publishRateInBytes: 0, dispatchRateInMsgs: 0, dispatchRateInBytes: 0 };
  for (const topic of topics) {
    const published = topic.inflow.rate(nowMs);
    rates.publishRateInMsgs += published.countPerSecond;
    rates.publishRateInBytes += published.bytesPerSecond;
    for (const { traffic } of topic.listMetered()) {
      const delivered = traffic.outRate.read(nowMs);
      rates.dispatchRateInMsgs += delivered.countPerSecond;
      rates.dispatchRateInBytes += delivered.bytesPerSecond;
    }
  }
  return Object.fromEntries(Object.entries(rates).map(([name, rate]) => [name, Math.round(rate)]));
}
