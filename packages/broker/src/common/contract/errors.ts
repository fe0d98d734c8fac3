import { quotaErrors } from './quotas.ts';
import { defineRequestErrors } from './request-errors.ts';

export const topicErrors = defineRequestErrors('TOPIC', {
  NOT_FOUND: { status: 404, retry: 'never', text: (topic: string) => `Topic ${topic} not found` },
  EXISTS: { status: 409, retry: 'never', text: () => 'This topic already exists' },
  NAMESPACE_NOT_FOUND: {
    status: 404,
    retry: 'never',
    text: (isBeingDeleted: boolean = false) => `Namespace not found${isBeingDeleted ? ': it is being deleted' : ''}`,
  },
  OTHER_INCARNATION: { status: 404, retry: 'never', text: (name: string) => `${name} exists, but is not the given incarnation: nothing was deleted` },
  RECENTLY_DELETED: {
    status: 409,
    retry: 'later',
    text: (topic: string) => `${topic} was just deleted and cannot be auto-created yet: create it, or wait a few seconds`,
  },
  IN_USE: { status: 412, retry: 'never', text: (count: number) => `Topic has ${count} connected producers/consumers` },
  PRODUCER_BUSY: {
    status: 409,
    retry: 'later',
    text: (name: string, topic?: string) => `Producer with name '${name}' is already connected to topic${topic === undefined ? '' : ` '${topic}'`}`,
  },
  TAKEN: { status: 409, retry: 'later', text: (holder: string) => holder },
  PRODUCER_FENCED: { status: 409, retry: 'never', text: (detail: string) => detail },
  ENCRYPTION_REQUIRED: {
    status: 403,
    retry: 'never',
    text: (topic: string) => `Encryption is required in ${topic}: connect with encryptionKeys and encrypt every message (policy encryptionRequired)`,
  },
  FILTER_INVALID: { status: 400, retry: 'never', text: (cause: string) => `Invalid filter: ${cause}` },
  FILTER_DISCARDS: {
    status: 412,
    retry: 'never',
    text: (subscription: string, count: number) =>
      `The new filter would discard at least ${count} unconsumed messages of subscription ${subscription}: check it, or consume them first. To discard them, set daybook.filter with PUT .../subscription/NAME/properties?discard=true`,
  },
  UNCONSUMED: {
    status: 412,
    retry: 'never',
    text: (subject: string, count: number) => `${subject} has ${count} unconsumed messages: nothing was deleted`,
  },
  CONSUMER_BUSY: { status: 409, retry: 'later', text: (detail: string) => detail },
  QUOTA_EXCEEDED: {
    status: 503,
    retry: 'later',
    text: (topic: string, detail: string) =>
      `The backlog quota of the topic ${topic} is exceeded: ${detail}. Consume or expire the backlog, or raise the policy backlogQuota`,
  },
  PRODUCER_OVER_QUOTA: {
    status: 503,
    retry: 'later',
    text: (detail: string) =>
      `Cannot create producer on topic with backlog quota exceeded: ${detail}. Consume or expire the backlog, or raise the policy backlogQuota`,
  },
  POLICIES_CHANGED: {
    status: 412,
    retry: 'never',
    text: () => "The topic's policies have been changed elsewhere, so nothing was saved: read them again",
  },
  UPGRADE_PENDING: {
    status: 412,
    retry: 'later',
    text: (feature: string, needed: number, member: string, level: number) =>
      `The feature ${feature} needs feature level ${needed} on every member of the cluster, but ${member} has level ${level}. Finish the rolling upgrade first`,
  },
  TOO_MANY_PRODUCERS: {
    status: 409,
    retry: 'later',
    text: (topic: string, max: number) => `Topic '${topic}' reached max producers limit: ${max} may be connected (policy maxProducersPerTopic)`,
  },
  TOO_MANY_CONSUMERS: {
    status: 409,
    retry: 'later',
    text: (max: number) => `Topic reached max consumers limit: ${max} may be connected (policy maxConsumersPerTopic)`,
  },
  TOO_MANY_CONSUMERS_OF_SUBSCRIPTION: {
    status: 409,
    retry: 'later',
    text: (max: number) => `Subscription reached max consumers limit: ${max} may be connected (policy maxConsumersPerSubscription)`,
  },
  SUBSCRIBED_TOO_OFTEN: {
    status: 409,
    retry: 'later',
    text: (consumer: string, times: number, seconds: number) =>
      `Subscribe limited by subscribe rate limit per consumer: ${consumer} may connect ${times} times in ${seconds} s (policy subscribeRate)`,
  },
  TOO_MANY_SUBSCRIPTIONS: {
    status: 409,
    retry: 'later',
    text: (topic: string, max: number) =>
      `Exceed the maximum number of subscriptions of the topic: ${topic}, which may have ${max} (policy maxSubscriptionsPerTopic)`,
  },
  TOO_MANY_TOPICS: {
    status: 412,
    retry: 'later',
    text: (max: number) => `Exceed maximum number of topics in namespace: ${max} (policy maxTopicsPerNamespace)`,
  },
  TYPE_DISABLED: {
    status: 403,
    retry: 'never',
    text: (topic: string, type: string, enabled: string) =>
      `Topic ${topic} doesn't support ${type} sub type: ${enabled} may be used (policy subscriptionTypesEnabled)`,
  },
  SUBSCRIPTION_EXISTS: { status: 409, retry: 'never', text: () => 'Subscription already exists for topic' },
  SUBSCRIPTION_NOT_FOUND: {
    status: 404,
    retry: 'never',
    text: (subscription: string, topic: string) => `Subscription ${subscription} not found for topic ${topic}`,
  },
  CUMULATIVE_REFUSED: {
    status: 412,
    retry: 'never',
    text: () => 'Cumulative acknowledgement is not allowed on a Shared or Key_Shared subscription: other consumers may hold earlier messages',
  },
  FOREIGN_MESSAGE_ID: {
    status: 409,
    retry: 'never',
    text: (id: string, topic: string) => `Message id ${id} does not belong to ${topic}: check the topic and the partition`,
  },
  NOT_ONE_MESSAGE: { status: 400, retry: 'never', text: (id: string, cause: string) => `Message id ${id} does not name one message: ${cause}` },
  NOT_REDRIVEN: { status: 409, retry: 'never', text: (id: string, cause: string) => `The dead job ${id} was not redriven: ${cause}` },
  NOTHING_TO_EXPIRE: {
    status: 409,
    retry: 'later',
    text: (subscription: string, topic: string) =>
      `Expire message by timestamp not issued on topic ${topic} for subscription ${subscription}: it has no unacknowledged message`,
  },
  SUBSCRIPTION_IN_USE: { status: 412, retry: 'never', text: () => 'Subscription has active connected consumers' },
  NOT_CREATED: {
    status: 404,
    retry: 'never',
    text: (topic: string) => `Topic ${topic} not found: create it first, as automatic topic creation is disabled`,
  },
  NOT_PARTITIONED: { status: 409, retry: 'never', text: (topic: string) => `Topic ${topic} is not the partitioned topic.` },
  IS_PARTITIONED: {
    status: 409,
    retry: 'never',
    text: (topic: string) => `${topic} is a partitioned topic: use one of its partitions for this operation`,
  },
  LIST_TOO_LARGE: {
    status: 422,
    retry: 'never',
    text: (mebibytes: number) => `The names of these topics and partitions exceed ${mebibytes} MiB: use a narrower pattern, or several namespaces`,
  },
  PARTITIONS_INVALID: { status: 406, retry: 'never', text: (range: string) => `Number of partitions should be ${range}` },
  FEWER_PARTITIONS: {
    status: 422,
    retry: 'never',
    text: (asked: number, current: number) => `Desired partitions ${asked} can't be less than the current partitions ${current}.`,
  },
  REDRIVE_RUNNING: {
    status: 409,
    retry: 'later',
    text: (topic: string) => `Another redrive of ${topic} is in progress: wait for it to finish, or cancel it`,
  },
  NO_DEAD_LETTERS: {
    status: 412,
    retry: 'never',
    text: (topic: string) => `${topic} is not a dead-letter topic. Name the dead-letter topic, by default TOPIC-SUBSCRIPTION-DLQ`,
  },
  SCHEMA_GONE: { status: 409, retry: 'never', text: (topic: string) => `${topic} no longer has the schema of these dead letters: upload it again` },
  COMPACTION_RUNNING: { status: 409, retry: 'later', text: () => 'Compaction already in progress' },
  NOT_PERSISTENT: { status: 405, retry: 'never', text: (what: string) => `${what} on a non-persistent topic is not allowed` },
  ONLY_BY_CLIENTS: { status: 400, retry: 'never', text: () => 'Create subscription on non-persistent topic can only be done through client' },
  TERMINATED: { status: 503, retry: 'never', text: (topic: string) => `${topic} was terminated: it accepts no more messages` },
  MIGRATING: { status: 503, retry: 'later', text: (topic: string, why: string) => `${topic} accepts no messages: ${why}` },
  MIGRATED: { status: 503, retry: 'never', text: (topic: string, addresses: string) => `${topic} has moved to another cluster: ${addresses}` },
  UNSUPPORTED: { status: 405, retry: 'never', text: (what: string) => `${what} is not supported by this version of Daybook` },
  UNAVAILABLE: { status: 503, retry: 'later', text: (topic: string, why: string) => `${topic} cannot be served right now: ${why}` },
  BROKER_CUT_OFF: {
    status: 503,
    retry: 'later',
    text: (broker: string, what: string) => `broker ${broker} cannot reach ${what}: connect to another broker, and check this one's network`,
  },
  BEING_LOADED: {
    status: 409,
    retry: 'later',
    text: (topic: string) =>
      `${topic} is closed until a restore or import into it has finished, or a migration ends with daybook migrate --cut-over or --abort`,
  },
  OWNED_ELSEWHERE: { status: 503, retry: 'later', text: (topic: string, broker: string) => `${topic} is served by broker ${broker}` },
  DELAY_TOO_LONG: {
    status: 412,
    retry: 'never',
    text: (maxMs: number) => `Exceeds max allowed delivery delay of ${maxMs} milliseconds (policy delayedDelivery)`,
  },
  TOO_LARGE: { status: 413, retry: 'never', text: (bytes: number, max: number) => `Message size ${bytes} is larger than the limit of ${max} bytes` },
  FRAME_TOO_LARGE: {
    status: 413,
    retry: 'never',
    text: (bytes: number, max: number) => `A frame of ${bytes} bytes is larger than any message: a payload has at most ${max} bytes, split it`,
  },
  METADATA_TOO_LARGE: {
    status: 413,
    retry: 'never',
    text: (max: number) => `Key, properties and payload of a message are together limited to ${max} bytes`,
  },
  MESSAGE_INVALID: { status: 400, retry: 'never', text: (why: string) => `The message cannot be published: ${why}` },
  SYSTEM_TOPIC: { status: 403, retry: 'never', text: (topic: string) => `${topic} is a system topic: clients cannot create it or publish to it` },
  INITIAL_SUBSCRIPTION_REFUSED: {
    status: 412,
    retry: 'never',
    text: (subscription: string, topic: string) =>
      `The initial subscription ${subscription} of ${topic} cannot be created automatically: create it first (policy autoSubscriptionCreation)`,
  },
  DEAD_LETTERS_TAKEN: {
    status: 409,
    retry: 'never',
    text: (topic: string, subscription: string, source: string) =>
      `${topic} holds the dead letters of subscription ${subscription} of ${source}: name another dead-letter topic`,
  },
});

/** The cause of a `TOPIC_CONSUMER_BUSY` that is about Key_Shared hash ranges. */
export const keyRangesConflict = 'key-ranges';

/** The topic was not at this broker. Nothing has been done, so any call may be made again. */
export function isChangingHands(error: unknown): boolean {
  return topicErrors.OWNED_ELSEWHERE.is(error) || topicErrors.UNAVAILABLE.is(error);
}

/** A limit is reached, or another client has the name or place. That may last, so the caller is told at once. */
export function isLimitReached(error: unknown): boolean {
  return [
    topicErrors.PRODUCER_BUSY,
    topicErrors.TAKEN,
    topicErrors.CONSUMER_BUSY,
    topicErrors.PRODUCER_OVER_QUOTA,
    topicErrors.TOO_MANY_PRODUCERS,
    topicErrors.TOO_MANY_CONSUMERS,
    topicErrors.TOO_MANY_CONSUMERS_OF_SUBSCRIPTION,
    topicErrors.SUBSCRIBED_TOO_OFTEN,
    topicErrors.TOO_MANY_SUBSCRIPTIONS,
    topicErrors.TOO_MANY_TOPICS,
    quotaErrors.QUOTA_REACHED,
    quotaErrors.STORAGE_QUOTA_REACHED,
  ].some((limit) => limit.is(error));
}
