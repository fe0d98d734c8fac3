import { topicHash } from '@daybook/proto';
import type { Clock, Metrics } from '@daybook/runtime';
import type { TopicLoad } from '../../cluster/ownership/bundle-splits.ts';
import { heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import type { ServedTopics } from '../registry/topics.ts';
import type { PersistentTopic } from '../topic/persistent-topic.ts';

/** Totals over the topics served right now, computed when they are scraped. */
export function addTopicMetrics(metrics: Metrics, topics: ServedTopics, clock: Clock): void {
  const eachTopic = (add: (topic: PersistentTopic) => void): void => topics.loaded().forEach(topics.figures.each(add));
  metrics.computedGauge({ name: 'daybook_topics', help: 'Topics served.', collect: (set) => set(topics.loaded().length, {}) });
  metrics.computedGauge({
    name: 'daybook_topic_connections',
    help: 'Connected producers and consumers.',
    labels: ['kind'],
    collect: (set) => {
      let producers = 0;
      let consumers = 0;
      eachTopic((topic) => {
        producers += topic.publishing.producers.count;
        consumers += topic.subscriptions.consumersCount;
      });
      set(producers, { kind: 'producer' });
      set(consumers, { kind: 'consumer' });
    },
  });
  metrics.computedGauge({
    name: 'daybook_messages_per_second',
    help: 'Messages over the last minute.',
    labels: ['direction'],
    collect: (set) => {
      const nowMs = clock.monoMs();
      let into = 0;
      let out = 0;
      eachTopic((topic) => {
        into += topic.inflow.rate(nowMs).countPerSecond;
        for (const subscription of topic.subscriptions.listMetered()) out += subscription.traffic.outRate.read(nowMs).countPerSecond;
      });
      set(into, { direction: 'in' });
      set(out, { direction: 'out' });
    },
  });
  metrics.computedGauge({
    name: 'daybook_backlog_messages',
    help: 'Messages not acknowledged, over all durable subscriptions, also of topics that are not loaded; absent until those have been read after a start.',
    collect: (set) => {
      const loaded = new Set(topics.loaded().map(({ name }) => name.full));
      const idle = topics.idleBacklogs.total((full) => loaded.has(full));
      if (idle === undefined) return;
      let backlog = idle;
      eachTopic((topic) => {
        for (const subscription of topic.subscriptions.listDurable()) backlog += subscription.cursor.backlogMessages;
      });
      set(backlog, {});
    },
  });
}

/**
 * The load of each topic, by bundle: messages in and out and KiB in, per second of the last minute, plus one if it has a client.
 * A topic without clients is not loaded again after a move, so it counts for nothing.
 */
export function bundleLoads(topics: ServedTopics, nowMs: number): Map<string, TopicLoad[]> {
  const loads = new Map<string, TopicLoad[]>();
  for (const topic of topics.served()) {
    const { name, inflow } = topic;
    // The topics of a broker's own health check stay with it.
    if (heartbeatBroker(name) !== undefined) continue;
    const { countPerSecond, bytesPerSecond } = inflow.rate(nowMs);
    let load = countPerSecond + bytesPerSecond / 1024 + Math.min(1, topic.connectionsCount);
    for (const { traffic } of topic.listMetered()) load += traffic.outRate.read(nowMs).countPerSecond;
    const bundle = `${name.namespaceName}/${topics.bundleOf(name)}`;
    const own = { hash: topicHash(name), load };
    loads.getOrInsertComputed(bundle, () => []).push(own);
  }
  return loads;
}
