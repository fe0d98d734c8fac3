import { asNumbers, asText } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { SegmentCalls, SegmentReport } from '../../common/contract/scalable-topics.ts';
import { clusterOfCursor } from '../../features/replication/replicator-cursor.ts';
import { userMark } from '../../features/subscriptions/base/subscription-id.ts';
import { awaitsView, baselineOf, withBaseline } from '../../features/subscriptions/reading/view-position.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { epochKey, loadedKey, loadingKey } from '../../topics/base/log-properties.ts';
import { inheritedCursorProperties, inheritedLogProperties } from '../../topics/partitions/inherited-state.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { delaysPruning } from '../../topics/topic/state-in-use.ts';

/** The calls on a segment that this broker serves. */
export function segmentService(topic: PersistentTopic): Omit<SegmentCalls, 'remove' | 'evaluate'> {
  const inspect = async (): Promise<SegmentReport> => {
    await topic.policiesApplied();
    await topic.replication?.ready();
    const { inflow } = topic;
    const isSealed = topic.log.terminatedAt !== undefined;
    const { holder } = topic.publishing.access;
    const epoch = topic.log.properties.get(epochKey);
    const out = topic.subscriptions.outTotals();
    return {
      isTerminated: isSealed,
      properties: [...inheritedLogProperties([topic.log.properties])],
      isCompacted: topic.compaction.isWanted(0),
      producerEpoch: epoch === undefined ? undefined : Number(epoch),
      // Pulsar 5's producers have another name in each segment.
      exclusiveProducer: holder?.caller.protocol === 'websocket' ? holder.producerName : undefined,
      isJustRestored: topic.isHeld && topic.log.properties.has(loadedKey),
      totals: { MsgRateIn: inflow.messagesCount, BytesRateIn: inflow.bytesCount, MsgRateOut: out.messages, BytesRateOut: out.bytes },
      // Only ordinary retention deletes messages. A sealed segment stays empty, so no later subscription or seek can make it needed again.
      isPrunable: isSealed && topic.log.entriesCount === 0 && !delaysPruning(topic),
      trimmed: { lastTrimmed: topic.log.lastTrimmed, publishTimeMaxMs: topic.log.trimmedPublishTimeMs },
      unreplicatedTo: topic.replication?.cursors.flatMap(({ name, backlog }) => (backlog > 0 ? clusterOfCursor(name) : [])) ?? [],
      subscriptions: topic.subscriptions.listDurable().map((one) => reportOf(topic, one)),
    };
  };
  return {
    inspect,
    async prepare({ subscriptions, ...inheritance }) {
      const missing = subscriptions.filter(({ name }) => !topic.subscriptionNames.includes(name));
      await topic.policiesApplied();
      await topic.inherit(inheritance);
      await Promise.all(
        missing.map(async ({ name, notes, isOfUser, properties = isOfUser ? [[userMark, '1']] : [] }) => {
          await topic.subscriptions.inherit(name, asNumbers(properties)).catch(unlessItExists);
          if (notes.length > 0) await topic.storage.setNotes(name, { properties: new Map(notes) });
        }),
      );
    },
    keysWithValues: ({ keys }) => topic.compaction.keysWithValues(keys),
    storedKeys: ({ from }) => topic.compaction.storedKeys(from),
    isFirst: ({ subscription, isUsersFilter }) => topic.subscriptions.starts.isFirst(subscription, isUsersFilter),
    async subscribe({ subscription, initial, isCompacted, ...how }) {
      await topic.createSubscription(subscription, initial, undefined, how).catch(unlessItExists);
      const { view } = topic.compaction;
      if (!isCompacted || view === undefined) return;
      const { cursor } = topic.subscriptions.get(subscription);
      if (baselineOf(cursor) === undefined) cursor.setProperties(withBaseline(cursor.properties, view.upTo));
    },
    lastSequenceId: async ({ producerName }) => (await topic.storage.lastSequenceIds()).get(producerName)?.toString() ?? null,
    async seal() {
      // An import that has just begun could never end.
      if (topic.log.properties.has(loadingKey)) throw topicErrors.BEING_LOADED(topic.name.full);
      await topic.terminate();
      // The new layout may take a faster connection, and makes a client resend whatever has no receipt yet.
      await Promise.all(topic.publishing.producers.list().map(({ session }) => session.receiptsHandled?.()));
      return inspect();
    },
  };
}

function reportOf({ subscriptions, compaction, log }: PersistentTopic, subscription: Subscription): SegmentReport['subscriptions'][number] {
  const { cursor } = subscription;
  const { name, notes } = cursor;
  const backlog = cursor.backlog + Number(compaction.view !== undefined && awaitsView(log, cursor));
  const hasPendingAcks = subscriptions.transactions?.reserved.has(name) === true;
  return {
    name,
    notes: [...notes],
    isOfUser: cursor.properties.has(userMark),
    properties: asText(inheritedCursorProperties(cursor)),
    backlog,
    hasConsumers: subscription.consumers.length > 0,
    isStalled: isStalled(subscription),
    hasPendingAcks,
  };
}

function isStalled(subscription: Subscription): boolean {
  const [consumer] = subscription.consumers;
  if (consumer === undefined || subscription.type !== 'Exclusive') return false;
  return consumer.traffic.entriesOutCount > 0 && consumer.traffic.acknowledgedCount === 0 && subscription.isAtEnd(consumer);
}

function unlessItExists(error: unknown): void {
  if (!topicErrors.SUBSCRIPTION_EXISTS.is(error)) throw error;
}
