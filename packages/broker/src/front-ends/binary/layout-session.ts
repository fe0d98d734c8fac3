import type { Command, TopicName } from '@daybook/proto';
import { partitionOf } from '@daybook/proto';
import { scalableNameOf } from '@daybook/proto/internal';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { bucketSplits, clientLayout } from '../../common/rules/segment-layout.ts';
import { isPassing } from '../shared/locate-topic.ts';
import { checkNamespace } from '../shared/lookups.ts';
import { partitionsForClient } from '../shared/partitions-for-client.ts';
import { layoutForClient } from '../shared/scalable-for-client.ts';
import type { Peer } from './peer.ts';
import { authorized } from './peer.ts';
import { PushedSession, revocation } from './pushed-session.ts';
import { Rejection } from './server-errors.ts';

/** The record of the topic that a layout command names; undefined for a plain topic, which may not exist yet. */
export async function topicWithLayout(
  { parts: { broker }, caller }: Peer,
  name: TopicName,
  mayCreate: boolean,
): Promise<PartitionedTopic | undefined> {
  if (name.domain !== 'persistent' || name.partition !== undefined || isCoordinatorTopic(name))
    throw new Rejection('NotAllowedError', `Only a whole persistent or scalable topic has a layout, not ${name.full}`);
  await checkNamespace(broker, name.namespaceName);
  if (!name.isScalable) await partitionsForClient(broker, name, { mayCreate, caller });
  else if (mayCreate) await layoutForClient(broker, name, caller);
  const topic = await broker.partitionedTopics.find(name);
  if (topic?.isDeleting || (name.isScalable && topic?.layout === undefined)) throw topicErrors.NOT_FOUND(name.full);
  return topic;
}

/** Commands 70 to 72: sends a topic's layout, and again after each change. */
export class LayoutSession extends PushedSession<Command<'SCALABLE_TOPIC_LOOKUP'>> {
  async open(): Promise<void> {
    const { peer } = this;
    const { sessionId, topic: text, createIfMissing = true } = this.command;
    try {
      const target = await authorized(peer, 'topic user', text);
      this.#follow(target.topic, await topicWithLayout(peer, target.topic, createIfMissing));
      this.requires('topic user', target, () => peer.send('SCALABLE_TOPIC_UPDATE', { sessionId, ...revocation }));
    } catch (error) {
      if (topicErrors.RECENTLY_DELETED.is(error)) throw new Rejection('TopicNotFound', error.message);
      if (!isPassing(error, { withPlaces: false }) || topicErrors.UPGRADE_PENDING.is(error)) throw error;
      // After an error, a client that was reconnecting would never ask again.
      peer.disconnect();
    }
  }

  #follow(name: TopicName, first: PartitionedTopic | undefined): void {
    let shown = { epoch: -1, lastId: -1, createdAtMs: -1 };
    const show = (topic: PartitionedTopic | undefined): void => {
      const { epoch, segments } = clientLayout(topic);
      const { segmentId: lastId = 0, createdAtMs = 0 } = segments.at(-1) ?? {};
      // A record can be older than the first one. A topic that was created again has a low epoch, but newer segments.
      if (epoch <= shown.epoch && lastId <= shown.lastId && createdAtMs <= shown.createdAtMs) return;
      shown = { epoch, lastId, createdAtMs };
      const { sessionId } = this.command;
      this.push(() => this.peer.send('SCALABLE_TOPIC_UPDATE', { sessionId, dag: dagOf(name, topic), resolvedTopicName: scalableNameOf(name) }));
    };
    show(first);
    this.keep(this.peer.parts.broker.partitionedTopics.follow(name, (topic) => topic && show(topic)));
  }
}

/** It names no controller: every broker passes a registration on, so the client can use its service URL, with TLS and behind a proxy. */
function dagOf(name: TopicName, topic: PartitionedTopic | undefined): Command<'SCALABLE_TOPIC_UPDATE'>['dag'] {
  const { epoch, segments } = clientLayout(topic);
  return {
    epoch,
    segments: segments.map((segment) => ({
      ...segment,
      hashStart: segment.hashRange.start,
      hashEnd: segment.hashRange.end,
      legacyTopicName: segment.isLegacy ? (topic === undefined ? name : partitionOf(name, segment.segmentId)).full : undefined,
      entryBucketSplits: bucketSplits(segment),
    })),
  };
}
