import { badArgument, ClientError } from '../base/errors.ts';
import { checkOptions } from '../base/options.ts';
import type { ConsumerOptions, Topics } from '../base/types.ts';
import { fullTopicName, queryText, topicPath, urlPart } from '../base/url.ts';
import { randomName } from '../sockets/multiplexer.ts';
import { isPersistent } from './held-jobs.ts';

/** The broker's parameters have 32 bits. As a time, this is 24 days. */
const parameterMax = 2 ** 31 - 1;

/** What a consumer asks the broker for. */
export interface ConsumerTarget {
  /** As `consumer of orders`. */
  readonly name: string;
  /** Empty for a list or a pattern. */
  readonly topic: string;
  /** Empty for a pattern. */
  readonly topics: readonly string[];
  /** Other workers can run the jobs that it gives back. */
  readonly isShared: boolean;
  /** With its query. */
  path(isReconnect: boolean): string;
}

/** Checks the arguments of `client.consumer()`. */
export function consumerTarget(given: Topics, subscription: string, options: ConsumerOptions): ConsumerTarget {
  // Programs without types: the name would be "undefined", and the subscription durable.
  if (typeof subscription !== 'string' || subscription === '')
    throw badArgument("a subscription name is required: consumer('my-topic', 'my-subscription')");
  const name = urlPart('the subscription name', subscription);
  const isSingle = typeof given === 'string';
  const topic = isSingle ? fullTopicName(given) : '';
  const { pattern } = Object(given) as { pattern?: string };
  const what = isSingle ? given : (pattern ?? (Array.isArray(given) ? given.join(',') : ''));
  if (what === '') throw badArgument("a topic is required: 'one', ['one', 'other'] or { pattern: 'persistent://public/default/order-.*' }");
  const listed = isSingle || pattern !== undefined ? [] : what.split(',').map(fullTopicName);
  checkConsumerOptions(options, topic, listed.length > 0);
  const path = isSingle ? `/ws/v2/consumer/${topicPath(given)}/${name}` : `/ws/v3/consumer/${name}`;
  const parameters = {
    ...parametersOf(options),
    ...(!isSingle && { topicNames: true, [pattern === undefined ? 'topics' : 'topicsPattern']: what }),
  };
  // Matching topics that are created between two connections must be read from their start.
  const later = pattern !== undefined && options.isDurable !== false ? { ...parameters, subscriptionInitialPosition: 'Earliest' } : parameters;
  return {
    name: `consumer of ${what}`,
    topic,
    topics: isSingle ? [topic] : listed,
    isShared: options.type === 'Shared' && what.split(',').every((one) => isPersistent({ topic: one })),
    path: (isReconnect) => path + queryText(isReconnect ? later : parameters),
  };
}

function checkConsumerOptions(options: ConsumerOptions, topic: string, isList: boolean): void {
  const { deadLetters } = options;
  checkOptions('consumer', options);
  if (deadLetters !== undefined) checkOptions('deadLetters', { ...deadLetters, maxRetries: deadLetters.maxRetries ?? 0 });
  if (!isPersistent({ topic }) && (deadLetters ?? options.ackTimeoutMs) !== undefined)
    throw badArgument('deadLetters and ackTimeoutMs have no effect on a non-persistent topic, which never redelivers');
  if (options.concurrencyPerKey !== undefined && (options.type !== 'Shared' || !isPersistent({ topic })))
    throw badArgument("concurrencyPerKey requires the type 'Shared' and a persistent topic");
  if (options.isPrioritized && !isList) throw badArgument('isPrioritized requires a list of topics');
}

/** Refuses as the broker would, when the consumer connects, but names the option instead of the parameter. */
export function checkLimits({ retryDelayMs, retryDelayMaxMs, ackTimeoutMs, concurrencyPerKey, deadLetters }: ConsumerOptions): undefined {
  const numbers = { retryDelayMs, retryDelayMaxMs, ackTimeoutMs, concurrencyPerKey, maxRetries: deadLetters?.maxRetries };
  for (const [name, value = 0] of Object.entries(numbers))
    if (value > parameterMax) throw new ClientError('REFUSED', `the option ${name} of consumer must be at most ${parameterMax}, not ${value}`, 400);
}

function parametersOf(options: ConsumerOptions): Parameters<typeof queryText>[0] {
  const { retryDelayMs = 1_000, deadLetters } = options;
  return {
    binary: true,
    pullMode: true,
    subscriptionType: options.type,
    consumerName: options.name,
    ackTimeoutMillis: options.ackTimeoutMs,
    subscriptionInitialPosition: options.start && (options.start === 'earliest' ? 'Earliest' : 'Latest'),
    subscriptionMode: options.isDurable === false ? 'NonDurable' : 'Durable',
    resetNotices: true,
    redeliveryNotices: true,
    negativeAckRedeliveryDelay: retryDelayMs,
    negativeAckRedeliveryDelayMax: Math.max(retryDelayMs, options.retryDelayMaxMs ?? 60_000),
    maxRedeliverCount: deadLetters?.maxRetries,
    deadLetterTopic: deadLetters?.topic,
    filter: options.filter,
    worker: randomName(),
    concurrencyPerKey: options.concurrencyPerKey,
    prioritizeTopics: options.isPrioritized,
  };
}
