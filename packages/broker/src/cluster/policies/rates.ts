import type { RateLimit } from './message-rate.ts';

/** Of a topic: by subscription. */
export const ownRatesField = 'subscriptionDispatchRates';

type Policies = Readonly<Record<string, unknown>>;

/** How fast a topic takes messages; undefined: as fast as they come. */
export function publishRate(policies: Policies): RateLimit | undefined {
  const { publishThrottlingRateInMsg: messages, publishThrottlingRateInByte: bytes } = parts(policies, 'publishMaxMessageRate');
  return rateLimit({ messages, bytes });
}

/** How fast all subscriptions of a topic together get messages. */
export function topicDispatchRate(policies: Policies): RateLimit | undefined {
  return dispatchRate(parts(policies, 'topicDispatchRate'));
}

/** How fast one subscription gets them: it may have a rate of its own. */
export function subscriptionDispatchRate(policies: Policies, subscription: string): RateLimit | undefined {
  const own = new Map(Object.entries(parts(policies, ownRatesField)));
  return dispatchRate((own.get(subscription) ?? parts(policies, 'subscriptionDispatchRate')) as Policies);
}

/** How fast one replicator sends. An entry counts as one message. */
export function replicatorDispatchRate(policies: Policies): RateLimit | undefined {
  return dispatchRate(parts(policies, 'replicatorDispatchRate'));
}

function dispatchRate(rate: Policies): RateLimit | undefined {
  const { dispatchThrottlingRateInMsg: messages, dispatchThrottlingRateInByte: bytes, ratePeriodInSecond: periodS } = rate;
  return rateLimit({ messages, bytes, periodS, isRelative: rate.relativeToPublishRate });
}

interface RateParts {
  readonly messages: unknown;
  readonly bytes: unknown;
  readonly periodS?: unknown;
  readonly isRelative?: unknown;
}

/** 0 and less: no limit. */
export function rateLimit({ messages, bytes, periodS, isRelative }: RateParts): RateLimit | undefined {
  const limit = (value: unknown) => (Number(value ?? 0) > 0 ? Number(value) : Number.POSITIVE_INFINITY);
  if (limit(messages) === Number.POSITIVE_INFINITY && limit(bytes) === Number.POSITIVE_INFINITY) return undefined;
  return { messages: limit(messages), bytes: limit(bytes), periodMs: Math.max(1, Number(periodS ?? 1)) * 1000, isRelative: isRelative === true };
}

function parts(policies: Policies, field: string): Readonly<Record<string, unknown>> {
  return (policies[field] ?? {}) as Readonly<Record<string, unknown>>;
}
