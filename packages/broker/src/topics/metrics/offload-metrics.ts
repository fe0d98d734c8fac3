import type { Metrics } from '@daybook/runtime';
import type { Tier } from '../../storage/offload/tier.ts';
import type { ServedTopics } from '../registry/topics.ts';

export function addOffloadMetrics(metrics: Metrics, topics: ServedTopics, tier: Tier | undefined): void {
  const sum = (field: 'bookieBytes' | 'offloadedBytes' | 'pendingBytes'): number =>
    topics.loaded().reduce((total, topic) => total + (topics.figures.attempt(topic, () => topic.log.offload.status[field]) ?? 0), 0);
  metrics.computedGauge({
    name: 'daybook_storage_tier_bytes',
    help: 'Bytes of the loaded topics in each tier, without replicas.',
    labels: ['tier'],
    collect: (set) => {
      set(sum('bookieBytes'), { tier: 'bookies' });
      set(sum('offloadedBytes'), { tier: 'offloaded' });
    },
  });
  metrics.computedGauge({
    name: 'daybook_offload_pending_bytes',
    help: 'Bytes that are due for offloading.',
    collect: (set) => set(sum('pendingBytes'), {}),
  });
  metrics.computedCounter({
    name: 'daybook_offload_bytes_total',
    help: 'Bytes uploaded to tiered storage, and fetched from it for readers.',
    labels: ['operation'],
    collect: (set) => {
      set(tier?.totals.uploadedBytes ?? 0, { operation: 'write' });
      set(tier?.reads.totals.fetchedBytes ?? 0, { operation: 'read' });
    },
  });
  metrics.computedCounter({
    name: 'daybook_offload_failures_total',
    help: 'Failed offload steps and failed reads of offloaded ledgers.',
    labels: ['operation'],
    collect: (set) => {
      set(tier?.totals.failures ?? 0, { operation: 'write' });
      set(tier?.reads.totals.failures ?? 0, { operation: 'read' });
    },
  });
}
