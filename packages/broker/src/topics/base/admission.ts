import { batchIn, batchMessagesMax, decodeMessage, messageMetadataBytesMax, type TopicName } from '@daybook/proto';
import { bytesBeforePayload } from '@daybook/proto/internal';
import type { Clock } from '@daybook/runtime';
import { checkNewSubscriptionName, isSystemTopic } from '../../cluster/policies/names.ts';
import type { TopicLimits } from '../../cluster/policies/topic-limits.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageFacts, ProducerOptions, SubscribeOptions } from '../../common/contract/topic.ts';
import { propertiesCountFault } from '../../common/rules/message-limits.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import { isBrokersCursor } from '../../storage/stored-state.ts';

// The rules for producers, consumers and messages. Both topic kinds run them, so no front end has its own.

/** Pulsar names the cursors and producers of geo-replication with this prefix. */
const replicatorPrefix = 'pulsar.repl.';

/** Clients reject a frame that exceeds the message size by 10 KiB, and its command needs room too. */
const frameAllowanceBytes = 8 * 1024;

/** A larger batch counts as one payload. The broker forms none. */
const inspectedMessagesMax = 10_000;

/** The producers of a topic of either kind. */
export interface ProducedTopic {
  readonly name: TopicName;
  readonly clock: Clock;
  readonly limits: TopicLimits;
  /** The lower of the topic's and the broker's limit. */
  readonly payloadBytesMax: number;
  /** `schemaValidationEnforced` is set, and the topic has a schema. */
  readonly isSchemaRequired: boolean;
  readonly count: number;
}

/** The options of a producer that its messages are checked against. */
export type ProducerClaims = Pick<ProducerOptions, 'isEncrypted' | 'hasSchema' | 'forwards' | 'limitsEachMessage' | 'replicatesFrom'>;

/** Throws unless the producer may connect. */
export function admitProducer({ name, limits, isSchemaRequired, count }: ProducedTopic, producer: ProducerClaims): void {
  if (producer.forwards === 'restore') return;
  if (isSystemTopic(name)) throw topicErrors.SYSTEM_TOPIC(name.full);
  if (producer.replicatesFrom !== undefined) return;
  if (lacksEncryption(limits, producer)) throw topicErrors.ENCRYPTION_REQUIRED(name.full);
  if (isSchemaRequired && !producer.hasSchema && producer.forwards === undefined) throw schemaErrors.REQUIRED(name.full);
  if (count >= limits.producersMax) throw topicErrors.TOO_MANY_PRODUCERS(name.full, limits.producersMax);
}

/** As in Pulsar, this is the only rule whose change disconnects a client. */
export function lacksEncryption({ isEncryptionRequired }: TopicLimits, { isEncrypted, forwards }: ProducerClaims): boolean {
  return isEncryptionRequired && !isEncrypted && forwards === undefined;
}

/** The error if the topic refuses this message. It runs for every entry, and decodes only entries that exceed a size limit. */
export function checkMessage(topic: ProducedTopic, producer: ProducerClaims, entry: Uint8Array, facts: MessageFacts): Error | undefined {
  const { messagesInBatch = 1, deliverAtMs } = facts;
  if (messagesInBatch < 1 || messagesInBatch > batchMessagesMax) return topicErrors.MESSAGE_INVALID(`a batch has 1 to ${batchMessagesMax} messages`);
  if (producer.forwards === 'restore' || facts.markerType !== undefined) return undefined;
  const { name, limits } = topic;
  if (limits.isEncryptionRequired && !facts.encryptionKeys?.length) return topicErrors.ENCRYPTION_REQUIRED(name.full);
  // The origin has applied its own limits, and a refusal would stop replication for good.
  if (producer.replicatesFrom !== undefined) return undefined;
  if (topic.isSchemaRequired && !producer.hasSchema && !facts.schemaVersion?.length) return schemaErrors.REQUIRED(name.full);
  if (deliverAtMs !== undefined && deliverAtMs - topic.clock.wallMs() > limits.delayMaxMs) return topicErrors.DELAY_TOO_LONG(limits.delayMaxMs);
  if (entry.length <= Math.min(topic.payloadBytesMax, messageMetadataBytesMax)) return undefined;
  return payloadFault(topic, producer, entry, facts) ?? metadataFault(topic, producer, entry, facts);
}

function payloadFault({ payloadBytesMax }: ProducedTopic, producer: ProducerClaims, entry: Uint8Array, facts: MessageFacts): Error | undefined {
  let bytes = entry.length - bytesBeforePayload(entry);
  // As in Pulsar, chunks are exempt: clients cut them to the broker's limit, and do not know the topic's.
  if (bytes <= payloadBytesMax || (facts.chunkId !== undefined && (facts.chunksCount ?? 0) > 1)) return undefined;
  if (producer.limitsEachMessage && facts.messagesInBatch !== undefined && facts.messagesInBatch <= inspectedMessagesMax) {
    const batch = batchIn(decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length)));
    bytes = batch?.reduce((largest, { payload }) => Math.max(largest, payload.length), 0) ?? bytes;
  }
  return bytes > payloadBytesMax ? topicErrors.TOO_LARGE(bytes, payloadBytesMax) : undefined;
}

/** Up to 64 KiB of metadata come on top of the payload limit. Larger metadata shares that limit with the payload. */
function metadataFault({ payloadBytesMax }: ProducedTopic, { forwards }: ProducerClaims, entry: Uint8Array, facts: MessageFacts): Error | undefined {
  if (bytesBeforePayload(entry) <= messageMetadataBytesMax) return undefined;
  // The broker adds properties to these, which must not push an accepted message over a limit.
  const isMoved = forwards === 'dead-letters' || forwards === 'redrive';
  if (entry.length > payloadBytesMax + (isMoved ? messageMetadataBytesMax : frameAllowanceBytes))
    return topicErrors.METADATA_TOO_LARGE(payloadBytesMax);
  // Deduplication and chunk tracking keep these in memory.
  if (facts.producerName.length + (facts.uuid?.length ?? 0) > messageMetadataBytesMax)
    return topicErrors.MESSAGE_INVALID(`its producer name and chunk id have more than ${messageMetadataBytesMax} characters`);
  return isMoved ? undefined : propertiesCountFault(entry);
}

/** The subscriptions of a topic of either kind. */
export interface SubscribedTopic {
  readonly limits: TopicLimits;
  readonly consumersCount: number;
  /** Includes subscriptions that are being created. */
  readonly subscriptionsCount: number;
}

/** Throws unless the consumer may connect. `existing` is undefined if the consumer would create its subscription. */
export function admitConsumer(
  name: TopicName,
  topic: SubscribedTopic,
  { type, subscription }: SubscribeOptions,
  existing: { readonly consumers: readonly unknown[] } | undefined,
): void {
  const { subscriptionTypes, consumersMax, consumersPerSubscriptionMax } = topic.limits;
  if (!subscriptionTypes.includes(type)) throw topicErrors.TYPE_DISABLED(name.full, type, subscriptionTypes.join(', '));
  // Counting consumers visits every subscription.
  if (Number.isFinite(consumersMax) && topic.consumersCount >= consumersMax) throw topicErrors.TOO_MANY_CONSUMERS(consumersMax);
  if (existing === undefined) admitSubscription(name, topic, subscription);
  else if (existing.consumers.length >= consumersPerSubscriptionMax) {
    throw topicErrors.TOO_MANY_CONSUMERS_OF_SUBSCRIPTION(consumersPerSubscriptionMax);
  }
}

/** Throws unless a subscription with this name may be created. */
export function admitSubscription(name: TopicName, { limits, subscriptionsCount }: SubscribedTopic, subscription: string): void {
  checkNewSubscriptionName(subscription);
  if (isBrokersCursor(subscription) || subscription.startsWith(replicatorPrefix)) {
    throw topicErrors.CONSUMER_BUSY(`${subscription} is reserved by the broker: choose another name for the subscription`);
  }
  if (subscriptionsCount >= limits.subscriptionsMax) throw topicErrors.TOO_MANY_SUBSCRIPTIONS(name.full, limits.subscriptionsMax);
}

/** Enforces the `subscribeRate` policy: how often one consumer, identified by its name and host, may connect in a period. */
export class SubscribeRate {
  #untilMs = 0;
  #counts: Map<string, number> | undefined;

  /** Counts one attempt. Unnamed consumers are exempt, as they cannot be told from others on the same host. */
  count(clock: Clock, { subscribeRate: { count, periodMs } }: TopicLimits, options: SubscribeOptions): void {
    if (count === Number.POSITIVE_INFINITY || options.consumerName === undefined) return;
    const nowMs = clock.monoMs();
    if (this.#counts === undefined || nowMs >= this.#untilMs) {
      this.#untilMs = nowMs + periodMs;
      this.#counts = new Map();
    }
    const consumer = `${options.consumerName} at ${options.caller.address.replace(/:\d+$/, '')}`;
    const before = this.#counts.get(consumer) ?? 0;
    if (before >= count) throw topicErrors.SUBSCRIBED_TOO_OFTEN(consumer, count, periodMs / 1000);
    this.#counts.set(consumer, before + 1);
  }
}
