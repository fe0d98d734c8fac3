import type { Clock, Metrics } from '@daybook/runtime';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import type { ServedTopics } from '../registry/topics.ts';
import { totalBacklog } from '../upkeep/idle-backlogs.ts';
import { type LabelledMetricsOptions, type RankedTopic, type Selection, selection } from './metrics-selection.ts';
import { addPulsarMetrics } from './pulsar-metrics.ts';

type Kind = 'computedGauge' | 'computedCounter';

/** Metrics by topic and subscription, for the `topicsMax` topics with the largest backlogs. */
export function addLabelledMetrics(metrics: Metrics, topics: ServedTopics, options: LabelledMetricsOptions): void {
  const select = selection(topics, options);
  metrics.computedGauge({
    name: 'daybook_topic_metrics_omitted',
    help: 'Topics without their own series because this broker has more than topicMetricsMax.',
    collect: (set, scrape) => set(select(scrape).omittedCount, {}),
  });
  const ofTopic = (name: string, help: string, kind: Kind, measure: (topic: RankedTopic) => number | undefined): void => {
    metrics[kind]({
      name: `daybook_topic_${name}`,
      help,
      labels: ['topic'],
      collect: (set, scrape) => {
        for (const one of select(scrape).reported) {
          const value = one.loaded === undefined ? measure(one) : topics.figures.attempt(one.loaded, () => measure(one));
          if (value !== undefined) set(value, { topic: one.topic });
        }
      },
    });
  };
  ofTopic('messages_in_total', 'Messages published since the topic was loaded.', 'computedCounter', ({ loaded }) => loaded?.inflow.messagesCount);
  ofTopic('in_bytes_total', 'Bytes published since the topic was loaded.', 'computedCounter', ({ loaded }) => loaded?.inflow.bytesCount);
  ofTopic('storage_bytes', 'Bytes of stored messages.', 'computedGauge', ({ loaded }) => loaded?.log.totalBytes);
  ofTopic('offloaded_bytes', 'Bytes in tiered storage.', 'computedGauge', ({ loaded }) => loaded?.log.offload.status.offloadedBytes);
  ofTopic('producers', 'Connected producers.', 'computedGauge', ({ loaded }) => loaded?.publishing.producers.count ?? 0);
  addSubscriptionMetrics(metrics, topics, select);
  addBacklogMetrics(metrics, topics, select, options.clock);
  addPulsarMetrics(metrics, topics, select, options);
}

function eachSubscription({ figures }: ServedTopics, topic: RankedTopic['loaded'], visit: (one: ListedSubscription) => void): void {
  if (topic === undefined) return;
  for (const one of topic.subscriptions.listAll()) figures.attempt(topic, () => visit(one), one.name);
}

function addSubscriptionMetrics(metrics: Metrics, topics: ServedTopics, select: Selection): void {
  const add = (name: string, help: string, ofLoaded: (one: ListedSubscription) => number): void => {
    metrics[name.endsWith('_total') ? 'computedCounter' : 'computedGauge']({
      name: `daybook_subscription_${name}`,
      help,
      labels: ['topic', 'subscription'],
      collect: (set, scrape) => {
        for (const { topic, loaded, idle } of select(scrape).reported) {
          eachSubscription(topics, loaded, (one) => set(ofLoaded(one), { topic, subscription: one.name }));
          for (const one of idle) set(0, { topic, subscription: one.name });
        }
      },
    });
  };
  add('messages_out_total', 'Messages delivered since the topic was loaded.', ({ traffic }) => traffic.messagesOutCount);
  add('undeliverable_messages_total', 'Messages that a consumer could not be given, or could not read.', (one) => one.undeliverableCount);
  add('unacknowledged_messages', 'Messages delivered and not yet acknowledged.', ({ unackedCount }) => unackedCount);
  add('consumers', 'Connected consumers.', ({ consumers }) => consumers.length);
}

function addBacklogMetrics(metrics: Metrics, topics: ServedTopics, select: Selection, clock: Clock): void {
  metrics.computedGauge({
    name: 'daybook_topic_backlog_messages',
    help: 'Messages not acknowledged, over all durable subscriptions.',
    labels: ['topic'],
    collect: async (set, scrape) => {
      for (const [topic, subscriptions] of await select(scrape).backlogs()) set(totalBacklog(subscriptions), { topic });
    },
  });
  metrics.computedGauge({
    name: 'daybook_subscription_backlog_messages',
    help: 'Messages not acknowledged.',
    labels: ['topic', 'subscription'],
    collect: async (set, scrape) => {
      const { reported, backlogs } = select(scrape);
      await backlogs();
      for (const { topic, loaded, idle } of reported) {
        eachSubscription(topics, loaded, ({ name, cursor }) => set(cursor.backlogMessages, { topic, subscription: name }));
        for (const { name, backlog } of idle) set(backlog, { topic, subscription: name });
      }
    },
  });
  metrics.computedGauge({
    name: 'daybook_subscription_backlog_age_seconds',
    help: 'Time since the oldest message that a durable subscription has not acknowledged was stored, or was due if it was delayed; 0 if none is due.',
    labels: ['topic', 'subscription'],
    collect: async (set, scrape) => {
      for (const [topic, subscriptions] of await select(scrape).backlogs()) {
        for (const { name: subscription, backlog, oldestMs } of subscriptions) {
          if (backlog === 0) set(0, { topic, subscription });
          else if (oldestMs !== undefined) set(Math.max(0, (clock.wallMs() - oldestMs) / 1000), { topic, subscription });
        }
      }
    },
  });
}
