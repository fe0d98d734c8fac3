import type { Features } from '@daybook/metadata/internal';
import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Action, ExclusiveProducer } from '../../common/contract/admin-calls.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { hasDeadLetterName } from '../../common/payloads/letter-format.ts';
import { activeSegments } from '../../common/rules/segment-layout.ts';
import { epochKey } from '../../topics/base/log-properties.ts';
import { isOnlyOf } from '../../topics/publish/sole-role.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';

/* The conditions under which an exclusive producer terminates its topic: docs/internals/administration.md. */

export function producerOf(action: Action): ExclusiveProducer | undefined {
  return action.kind === 'terminate' ? action.producer : undefined;
}

/** Names the partition or segment that exclusive producers take first. */
export function withLock(action: Action, { layout }: PartitionedTopic): Action {
  const producer = producerOf(action);
  if (producer === undefined) return action;
  return { kind: 'terminate', producer: { ...producer, lock: (layout && activeSegments(layout)[0]?.segmentId) ?? 0 } };
}

export function checkProducer(topic: PersistentTopic, producer: ExclusiveProducer | undefined): void {
  if (producer === undefined) return;
  const { name, log, subscriptions } = topic;
  const { role } = producer;
  if (role !== undefined && (!isOnlyOf(log, role) || topic.isSetUp || subscriptions.listDurable().length > 0 || hasDeadLetterName(name)))
    throw onlyAdmins(role, name);
  checkEpoch(topic, producer);
}

/** The origin and the properties of a partitioned or scalable topic are in its record, where its partitions do not see them. */
export function checkWholeTopic(action: Action, name: TopicName, { properties, isAutomatic }: PartitionedTopic, features: Features): void {
  const isNamed = !isAutomatic && features.supports('automaticTopics');
  const role = producerOf(action)?.role;
  if (role !== undefined && (isNamed || properties.size > 0)) throw onlyAdmins(role, name);
}

function onlyAdmins(role: string, name: TopicName): Error {
  return authErrors.FORBIDDEN(role, `admins of the tenant, because others may use ${partitionedTopicOf(name).full}`);
}

export function checkEpoch({ name, log }: PersistentTopic, { epoch, lock }: ExclusiveProducer): void {
  if (name.partition === lock && log.properties.get(epochKey) !== String(epoch)) throw replaced();
}

export function replaced(): Error {
  return topicErrors.PRODUCER_FENCED('Another producer has taken exclusive access to the topic');
}
