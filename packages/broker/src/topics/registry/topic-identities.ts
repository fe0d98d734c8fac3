import { managedLedgerName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { newIncarnation } from '../../cluster/policies/incarnation.ts';
import type { LogIdentity } from '../../common/contract/backups.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { createdKey, incarnationKey } from '../base/log-properties.ts';
import type { ServedTopicsParts } from './served-topics-parts.ts';

/* A partition has the incarnation of its topic. That of a plain topic is among its log's properties. */

type Parts = Pick<ServedTopicsParts, 'clock' | 'ledgers' | 'partitioned' | 'random'>;

/** The properties of a log that may be new. */
export function withIdentity(
  parts: Pick<Parts, 'clock' | 'random'>,
  name: TopicName,
  properties: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const all = new Map(properties).set(createdKey, String(parts.clock.wallMs()));
  return name.partition === undefined ? all.set(incarnationKey, newIncarnation(parts).incarnation) : all;
}

/** Names the topic that exists now, or rejects with `TOPIC_NOT_FOUND`. A plain non-persistent topic has no incarnation. */
export async function refTo({ ledgers, partitioned }: Parts, name: TopicName): Promise<TopicRef> {
  if (name.partition === undefined && name.domain !== 'persistent') return { name };
  const incarnation =
    name.partition === undefined
      ? await ledgers.properties(managedLedgerName(name)).then((all) => all && (all.get(incarnationKey) ?? all.get(createdKey) ?? ''))
      : (await partitioned.find(partitionedTopicOf(name)))?.incarnation;
  if (incarnation === undefined) throw topicErrors.NOT_FOUND(name.full);
  return { name, incarnation };
}

/** Call it while this broker holds the topic, so that the result stays true for as long as it does. */
export async function checkIncarnation(parts: Parts, { name, incarnation }: TopicRef): Promise<void> {
  if (incarnation !== undefined && (await refTo(parts, name)).incarnation !== incarnation) throw topicErrors.NOT_FOUND(name.full);
}

export async function identityOfLog(
  broker: Pick<BrokerCore, 'partitionedTopics' | 'instanceId' | 'clusterName'>,
  { name, log }: { readonly name: TopicName; readonly log: Pick<ManagedLedger, 'properties'> },
): Promise<LogIdentity> {
  const whole = name.partition === undefined ? undefined : await broker.partitionedTopics.find(partitionedTopicOf(name));
  return {
    instanceId: (await broker.instanceId?.()) ?? '',
    clusterName: broker.clusterName,
    incarnation: whole?.incarnation ?? log.properties.get(incarnationKey),
    created: log.properties.get(createdKey),
  };
}
