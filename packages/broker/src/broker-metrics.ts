import type { Clock, Logger, Metrics } from '@daybook/runtime';
import type { ClusterBackups } from './backup/cluster-backups.js';
import type { BrokerConfig } from './config.js';
import type { BrokerApi } from './contract/broker.js';
import type { Tier } from './managed-ledger/offload/tier.js';
import { addQuotaMetrics } from './quotas/quota-metrics.js';
import type { TenantQuotas } from './quotas/tenant-quotas.js';
import { addLabelledMetrics } from './topic/labelled-metrics.js';
import { addOffloadMetrics } from './topic/offload-metrics.js';
import { addTopicMetrics } from './topic/topic-metrics.js';
import type { ServedTopics } from './topic/topics.js';

export function addBrokerMetrics(
  metrics: Metrics,
  broker: Pick<BrokerApi, 'cutOff' | 'memory'> & { topics: ServedTopics; quotas: TenantQuotas; backups: ClusterBackups },
  { clock, logger, config, tier }: { clock: Clock; logger: Logger; config: BrokerConfig; tier: Tier | undefined },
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
