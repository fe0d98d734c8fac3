import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import { isTransient } from '../../cluster/calls/cluster-calls.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { filterProperty } from '../../common/filters/message-filter.ts';
import type { FilterChange } from '../../features/subscriptions/filter-changes.ts';

interface SiblingFiltersParts {
  readonly cluster: Pick<ClusterCalls, 'atEach'>;
  readonly partitioned: { find(name: TopicName): Promise<PartitionedTopic | undefined> };
}

/** A consumer attaches to each partition separately. Each one asks all the others, so that a refused filter stays on none of them. */
export class SiblingFilters {
  readonly #parts: SiblingFiltersParts;
  /** The partitions of this broker share one check. */
  readonly #running = new Map<string, Promise<void>>();

  constructor(parts: SiblingFiltersParts) {
    this.#parts = parts;
  }

  /** Rejects with `TOPIC_FILTER_DISCARDS`. */
  check(partition: TopicName, subscription: string, change: FilterChange): Promise<void> {
    const name = partitionedTopicOf(partition);
    const key = JSON.stringify([name.full, subscription, change.filter?.text, change.imposed?.text]);
    const running = this.#running.get(key) ?? this.#ask(name, subscription, change).finally(() => this.#running.delete(key));
    this.#running.set(key, running);
    return running;
  }

  async #ask(name: TopicName, subscription: string, { filter, imposed }: FilterChange): Promise<void> {
    const topic = await this.#parts.partitioned.find(name);
    if (topic === undefined || filter === undefined) return;
    const action = { kind: 'annotate', subscription, properties: [[filterProperty, filter.text]], imposedFilter: imposed?.text } as const;
    const outcomes = await this.#parts.cluster.atEach(partitionRefs(name, topic)).call('check', () => ({ action }));
    for (const outcome of outcomes)
      if ('error' in outcome && (topicErrors.FILTER_DISCARDS.is(outcome.error) || isTransient(outcome.error))) throw outcome.error;
  }
}
