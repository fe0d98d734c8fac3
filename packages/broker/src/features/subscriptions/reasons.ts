import { levelTexts } from '../../cluster/policies/message-rate.ts';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type { Obstacle } from './base/explain.ts';

/** Nothing waits: as it should be. */
const quiet: readonly Obstacle['kind'][] = ['nothing-to-deliver', 'began-at-end', 'all-delivered', 'pending-acknowledgement', 'skipped-messages'];

/** For people: why messages wait that could be delivered; undefined when none does. */
export function reasonOf(obstacles: readonly Obstacle[]): string | undefined {
  const texts = obstacles.filter(({ kind }) => !quiet.includes(kind)).map((obstacle) => wordsOf(obstacle)[0]);
  return texts.length === 0 ? undefined : texts.join('; ');
}

/** All of them, with the way out; without any, messages are on their way. */
export function reasonsOf(obstacles: readonly Obstacle[]): Reason[] {
  if (obstacles.length === 0) return [{ code: 'moving', text: 'messages are delivered as fast as consumers accept them', wayOut: undefined }];
  return obstacles.map((obstacle) => {
    const { kind, ...numbers } = obstacle;
    const [text, wayOut] = wordsOf(obstacle);
    return { code: kind, text, wayOut, ...numbers };
  });
}

const jobWords = {
  'worker-away': (count: number) => [`${count} workers have lost their connection, and have a few seconds to return for their jobs`] as const,
  'worker-unstored': (count: number) =>
    [`${count} new workers get no jobs until the subscription has stored them`, 'check the bookies and the metadata store'] as const,
  'key-retrying': (count: number) => [`the messages of ${count} keys wait behind one that has failed`, 'cancel that job to let them pass'] as const,
  'key-limit': (count: number) => [`${count} keys have as many running jobs as they may`, "raise the consumers' concurrencyPerKey"] as const,
};

/** What it is, and what to do about it. */
function wordsOf(obstacle: Obstacle): readonly [text: string, wayOut?: string] {
  switch (obstacle.kind) {
    case 'nothing-to-deliver':
      return ['every message of the topic is acknowledged: the backlog is empty'];
    case 'began-at-end':
      return [
        `the subscription started at the end of the topic, after ${obstacle.earlierCount} messages, and nothing was published since`,
        'to receive the earlier messages, reset the subscription: POST .../resetcursor/0',
      ];
    case 'all-delivered':
      if (obstacle.isWork) return ['every unfinished job is with a worker'];
      return [`all ${obstacle.heldCount} unacknowledged messages are held by consumers`, 'acknowledge the messages, or close their consumers'];
    case 'no-consumers':
      return ['no consumer is connected', 'connect a consumer'];
    case 'no-permits':
      return [
        `consumer ${obstacle.consumer} has no permits, or its receiver queue is full`,
        'disconnect it to redeliver its messages, or make it acknowledge them or, in pull mode, send a permit',
      ];
    case 'workers-busy':
      return [obstacle.heldCount > 0 ? 'all workers are busy' : 'all workers are paused, or busy with other topics or partitions'];
    case 'not-reading':
      return [`consumer ${obstacle.consumer} is not reading from its connection`, 'check for a stuck process or a slow network'];
    case 'handing-over':
      return [`the active consumer changed: the new one waits for the ${obstacle.heldCount} messages that consumer ${obstacle.consumer} holds`];
    case 'key-waits':
      return [
        `${obstacle.messagesCount} messages wait for consumer ${obstacle.consumer}, which owns their keys, since ${isoTime(obstacle.sinceMs)}`,
        'acknowledge its messages, or close it to reassign its keys',
      ];
    case 'consumer-unacked-limit':
      return [
        `consumer ${obstacle.consumer} holds ${obstacle.heldCount} unacknowledged messages; the limit is ${obstacle.unackedMax}`,
        'acknowledge messages, or raise the policy maxUnackedMessagesPerConsumer',
      ];
    case 'subscription-unacked-limit':
      return [
        `${obstacle.unackedCount} delivered messages are unacknowledged; the limit is ${obstacle.unackedMax}`,
        'acknowledge messages, or raise the policy maxUnackedMessagesPerSubscription',
      ];
    case 'waiting-for-redelivery':
      return [`${obstacle.count} messages wait for their redelivery time, the first one for ${Math.ceil(obstacle.nextDueInMs)} ms`];
    case 'delayed':
      return [`${obstacle.count} messages are delayed by their producer, the first one until ${isoTime(obstacle.untilMs)} at least`];
    case 'worker-away':
    case 'worker-unstored':
    case 'key-retrying':
    case 'key-limit':
      return jobWords[obstacle.kind](obstacle.count);
    case 'rate-limit':
      return rateWords(obstacle);
    case 'dead-letters':
      return [
        `${obstacle.count} messages that exceeded the redelivery limit cannot be moved to the dead-letter topic (${obstacle.detail}); the broker keeps retrying`,
        'check why the dead-letter topic rejects messages',
      ];
    case 'open-transaction':
    case 'pending-acknowledgement':
      return transactionWords(obstacle);
    case 'memory':
      return [
        "slow clients have filled the tenant's share of the memory for outgoing messages (inFlightMaxSizeMB)",
        'find the consumers that are not reading, or raise that setting',
      ];
    case 'storage':
      return [
        `message ${obstacle.position} cannot be read (${obstacle.detail}); the broker retries until it succeeds or the message is skipped`,
        `${obstacle.isOffloaded ? 'make its object in tiered storage readable' : 'start the bookies that store it'}; only if it is lost for good, skip it: daybook admin subscriptions skip TOPIC SUBSCRIPTION ${obstacle.position}`,
      ];
    default:
      return undeliveredWords(obstacle);
  }
}

function rateWords({ level, waitMs, quota }: Extract<Obstacle, { kind: 'rate-limit' }>): readonly [text: string, wayOut: string] {
  if (quota !== undefined)
    return [`the tenant's quota ${quota} blocks delivery for another ${waitMs} ms`, 'to go faster, ask a superuser to raise the quota'];
  return [
    `the dispatch rate limit of the ${levelTexts[level]} blocks delivery for another ${waitMs} ms`,
    'to go faster, raise the policy dispatchRate or subscriptionDispatchRate, the rates of the resource group, or the setting dispatchThrottlingRateInMsg of the broker',
  ];
}

type Undelivered = Extract<Obstacle, { kind: 'undeliverable' | 'skipped-messages' | 'outside-key-ranges' }>;

function undeliveredWords(obstacle: Undelivered): readonly [text: string, wayOut?: string] {
  switch (obstacle.kind) {
    case 'undeliverable':
      return [
        `${obstacle.count} messages cannot be delivered and stay in the backlog, such as ${obstacle.position}: ${obstacle.detail}`,
        `consume them with a Pulsar client, or skip them: daybook admin subscriptions skip TOPIC SUBSCRIPTION ${obstacle.position}`,
      ];
    case 'skipped-messages':
      return [`${obstacle.count} unreadable messages were skipped, the last at ${obstacle.position}: ${obstacle.detail}`];
    case 'outside-key-ranges':
      return [
        `${obstacle.count} entries are outside the key ranges of consumer ${obstacle.consumer} and stay in the backlog`,
        'read them with a consumer for the other ranges; a cumulative acknowledgement drops them from this subscription',
      ];
  }
}

function transactionWords({ kind, transaction }: Extract<Obstacle, { transaction: string }>): readonly [text: string, wayOut: string] {
  const effect =
    kind === 'open-transaction' ? 'its messages and all later ones are held back' : 'the messages that it has acknowledged stay in the backlog';
  return [
    `transaction ${transaction} is open: ${effect} until it ends`,
    `wait for its commit or timeout, or abort it: daybook admin transactions abort ${transaction}`,
  ];
}
