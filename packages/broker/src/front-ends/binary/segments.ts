import type { KeyValue, TopicName } from '@daybook/proto';
import { partitionedTopicOf } from '@daybook/proto';
import { scalableNameOf, segmentText } from '@daybook/proto/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { type Layout, managedKey, type Segment } from '../../common/contract/scalable-topics.ts';
import type { NewSubscription } from '../../common/contract/topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { needsLayout } from '../shared/lookups.ts';
import type { Peer } from './peer.ts';
import { ownTopic } from './peer.ts';
import { Rejection } from './server-errors.ts';

/* Segments in the classic commands. */

export interface Attachment {
  /** As the client wrote it. */
  readonly text: string;
  readonly name: TopicName;
  readonly create: boolean;
  /** A producer that follows a layout may use a legacy segment. Any consumer may, because Pulsar's readers carry no mark. */
  readonly as: 'classic producer' | 'layout producer' | 'consumer';
}

/** The subscriptions that this broker is spreading over all segments, by topic and subscription. */
const spreading = new WeakMap<BrokerApi, Map<string, Promise<void>>>();

/** Pulsar 5's client names a segment, or marks what it attaches to an ordinary topic. */
export function followsLayout(name: TopicName, metadata: readonly KeyValue[] = []): boolean {
  return name.isScalable === true || metadata.some(({ key, value }) => key === managedKey && value === 'true');
}

/** Loads the topic of a PRODUCER or SUBSCRIBE. Nobody gets to a segment except by its name in the layout. */
export async function attachedTopic(peer: Peer, attachment: Attachment): Promise<{ topic: Topic; segment: Segment | undefined }> {
  const { name, create } = attachment;
  const { partitionedTopics } = peer.parts.broker;
  if (name.isScalable && name.partition === undefined) throw needsLayout(name);
  const segment = name.partition === undefined ? undefined : await segmentFor(peer.parts.broker, attachment);
  try {
    return { topic: await ownTopic(peer, name, create), segment };
  } catch (error) {
    throw topicErrors.IS_PARTITIONED.is(error) && (await partitionedTopics.find(name))?.layout !== undefined ? needsLayout(name) : error;
  }
}

async function segmentFor({ partitionedTopics }: BrokerApi, { text, name, as }: Attachment): Promise<Segment | undefined> {
  const parent = partitionedTopicOf(name);
  const segmentIn = (layout: Layout | undefined): Segment | undefined => layout?.segments.find(({ segmentId }) => segmentId === name.partition);
  let { layout } = (await partitionedTopics.recent(parent)) ?? {};
  if (name.isScalable && segmentIn(layout) === undefined) layout = (await partitionedTopics.find(parent))?.layout;
  if (layout === undefined && !name.isScalable) return undefined;
  const segment = segmentIn(layout);
  if (!name.isScalable && as !== 'classic producer' && segment?.isLegacy) return segment;
  if (name.isScalable && segment !== undefined && segmentText(parent, segment) === text) return segment;
  if (layout?.pending?.children.some((child) => segmentText(parent, child) === text)) throw topicErrors.UNAVAILABLE(text, 'it is being created');
  const isPruned = segment === undefined && layout?.pending?.children.some(({ segmentId }) => segmentId === name.partition) !== true;
  // On this error, a producer with an old layout waits for the new one.
  if (isPruned && as === 'layout producer' && (name.partition as number) < (layout?.nextSegmentId ?? 0)) throw topicErrors.TERMINATED(text);
  if (!name.isScalable) throw needsLayout(parent);
  throw new Rejection('TopicNotFound', `The layout of ${scalableNameOf(parent)} has no segment ${text}`);
}

/**
 * Gives the other segments a subscription that a consumer has on this one. The client attaches to some of them only
 * later, and at `latest` it would miss what they have stored by then.
 */
export async function spreadSubscription(
  { parts: { broker } }: Peer,
  segment: TopicName,
  { subscription, start, mayBeMissing, ...how }: NewSubscription & { subscription: string; start: 'earliest' | 'latest'; mayBeMissing: boolean },
): Promise<void> {
  const running = spreading.getOrInsertComputed(broker, () => new Map<string, Promise<void>>());
  const parent = partitionedTopicOf(segment);
  const key = JSON.stringify([parent.full, subscription]);
  if (mayBeMissing && !running.has(key))
    running.set(
      key,
      broker.scalableTopics.createSubscription(parent, subscription, start, how).finally(() => running.delete(key)),
    );
  await running.get(key)?.catch((error: unknown) => {
    throw topicErrors.NOT_FOUND.is(error) ? topicErrors.UNAVAILABLE(parent.full, 'a segment is being pruned') : error;
  });
}
