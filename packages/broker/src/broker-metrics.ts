import type { Metrics } from '@daybook/runtime';
import type { BrokerApi } from './admin/broker-api.ts';
import { addQuotaMetrics } from './cluster/quotas/quota-metrics.ts';
import type { BrokerContext } from './common/broker-context.ts';
import type { Tier } from './storage/offload/tier.ts';
import { addLabelledMetrics } from './topics/metrics/labelled-metrics.ts';
import { addOffloadMetrics } from './topics/metrics/offload-metrics.ts';
import { addTopicMetrics } from './topics/metrics/topic-metrics.ts';

export function addBrokerMetrics(
  metrics: Metrics,
  broker: BrokerApi,
  { clock, logger, config, tier }: BrokerContext & { tier: Tier | undefined },
): void {
  addTopicMetrics(metrics, broker.topics, clock);
  addLabelledMetrics(metrics, broker.topics, { clock, logger, topicsMax: config.topicMetricsMax, clusterName: config.clusterName });
  addQuotaMetrics(metrics, broker.quotas, clock);
  addOffloadMetrics(metrics, broker.topics, tier);
  broker.backups.history.addMetrics(metrics);
  broker.memory.addMetrics(metrics);
  metrics.computedGauge({
    name: 'daybook_broker_cut_off',
    help: '1 while this broker serves no clients because it alone cannot reach the metadata store or the bookies.',
    collect: (set) => set(Number(broker.cutOff !== undefined), {}),
  });
}
