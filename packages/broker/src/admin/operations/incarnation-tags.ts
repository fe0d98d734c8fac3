import { createHash } from 'node:crypto';
import type { TopicName } from '@daybook/proto';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import type { Mark } from '../../common/contract/admin-calls.ts';
import type { Requester, TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import type { BrokerServices } from './admin-parts.ts';
import { settled } from './outcomes.ts';

/*
 * A tag is the opaque form of an incarnation id that REST clients see. A subscription has one id on each partition, so its tag
 * hashes those ids together with the topic's. The suffix of a tag is the number of partitions that it covers.
 */

/** The marks of one subscription, in partition order. */
type Marks = readonly (Mark | null | undefined)[];

function tagOf({ incarnation }: Pick<TopicRef, 'incarnation'>, marks: Marks = []): string {
  const ids = [incarnation, ...marks.map((mark) => mark?.[2])];
  return `${createHash('sha256').update(JSON.stringify(ids)).digest('hex').slice(0, 32)}-${marks.length}`;
}

/** Throws if the request names another incarnation. Partitions that are newer than the tag do not count. */
export function checkTag(tag: string | undefined, name: string, owner: Pick<TopicRef, 'incarnation'>, marks: Marks = []): void {
  if (tag === undefined) return;
  const partitionsCount = Math.max(1, Number(tag.split('-')[1]));
  if (tag !== tagOf(owner, marks.slice(0, partitionsCount))) throw topicErrors.OTHER_INCARNATION(name);
}

/** Throws where tags are unsupported: on a non-persistent topic and on a single partition. */
export function requireTags(name: TopicName): void {
  if (name.domain === 'non-persistent') throw topicErrors.NOT_PERSISTENT('Naming an incarnation');
  // A partition keeps its topic's id when it is deleted and used again.
  if (name.partition !== undefined) throw topicErrors.UNSUPPORTED('Naming an incarnation on a single partition');
}

/** Of a tenant, or of a namespace (`tenant/namespace`). */
export async function directoryTag(broker: BrokerServices, name: string): Promise<string> {
  const incarnation = await broker.directory.incarnationOf(name);
  if (incarnation === undefined) throw directoryErrors.NAMESPACE_NOT_FOUND(name.includes('/') ? 'Namespace' : 'Tenant');
  return tagOf({ incarnation });
}

/** Returns the tag of a topic of any shape, or of one of its subscriptions. */
export async function topicTag(
  broker: BrokerServices,
  name: TopicName,
  subscription: string | undefined,
  requester: Requester = {},
): Promise<string> {
  const { cluster, partitionedTopics, topics } = broker;
  requireTags(name);
  const found = await partitionedTopics.find(name);
  const partitioned = found?.isDeleting === false ? found : undefined;
  const topic = partitioned ?? (await topics.refTo(name));
  if (subscription === undefined) return tagOf(topic);
  const partitions = partitioned === undefined ? [{ name, incarnation: topic.incarnation }] : partitionRefs(name, partitioned);
  const action = { kind: 'unsubscribe', subscription, isForced: true } as const;
  return tagOf(topic, settled(await cluster.atEach(partitions, requester).call('check', () => ({ action }))));
}
