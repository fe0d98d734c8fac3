import type { Reason, SubscriptionExplanation, TopicExplanation } from '../../common/contract/explanation.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import { holdIn, holdReasons } from '../../common/rules/deletion-hold.ts';
import { reasonsOf } from '../../features/subscriptions/reasons.ts';
import { explainOffload } from '../parts/topic-offload.ts';
import { beingLoaded, explainPublishing, sealedSegment, segmentWithoutConsumers } from '../publish/explain-publishing.ts';
import type { TopicParts } from './topic-parts.ts';

export function explainTopic(topic: TopicParts): TopicExplanation {
  const { log, publishing, replication } = topic;
  const subscriptions = topic.subscriptions.names.map((name) => [name, topic.explainSubscription(name)]);
  const hold = holdIn(topic.effectivePolicies) === 'held' ? [holdReasons.held] : [];
  return {
    publishing: [
      ...(topic.isSealed ? [sealedSegment] : explainPublishing(log, publishing.control, publishing.producers)),
      ...explainOffload(log),
      ...hold,
    ],
    subscriptions: Object.fromEntries(subscriptions) as TopicExplanation['subscriptions'],
    ...(replication?.replicators.size && { replication: replication.explain() }),
  };
}

/** `layout` is that of the scalable topic to which a segment belongs. */
export function explainSubscription(topic: TopicParts, name: string, layout: Layout | undefined): SubscriptionExplanation {
  const subscription = topic.subscriptions.listed(name);
  const reasons = topic.isLoading ? [beingLoaded(topic.log)] : reasonsOf(subscription.explain());
  const hasParents = layout?.segments.some(({ segmentId, parentIds }) => segmentId === topic.name.partition && parentIds.length > 0);
  const ofSegment = (reason: Reason): Reason => (hasParents && reason.code === 'no-consumers' ? segmentWithoutConsumers : reason);
  return { backlog: subscription.cursor.backlogMessages, reasons: reasons.map(ofSegment) };
}
