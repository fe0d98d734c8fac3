import type { TopicName } from '@daybook/proto';
import { type Clock, DaybookError } from '@daybook/runtime';
import { backoffMs } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { isLimitReached, topicErrors } from '../../common/contract/errors.ts';

/** What became of something that only a topic's own broker can do. */
export type AtOwner<T> = { kind: 'here'; result: T } | { kind: 'elsewhere'; brokerId: string };

export interface AtOwnerOptions {
  broker: BrokerApi;
  clock: Clock;
  topic: TopicName;
  /** How long what `passes` is tried again. */
  patienceMs: number;
  passes(error: unknown): boolean;
  /** Another broker, which the first attempt tries without a lookup. */
  likelyOwner?: string | undefined;
  /** Asked before each new attempt: true ends it. */
  isOver?(): boolean;
}

const firstDelayMs = 50;
const delayMsMax = 1000;

/**
 * Finds the topic's broker, and runs `act` if it is this one or else `actAt`, if given. Retries until that works, fails for good,
 * or patience is over (then with the last error).
 */
export async function atOwner<T>(options: AtOwnerOptions, act: () => Promise<T>, actAt?: (brokerId: string) => Promise<T>): Promise<AtOwner<T>> {
  const { broker, clock, topic } = options;
  const deadlineMs = clock.monoMs() + options.patienceMs;
  for (let attempt = 0; ; attempt++) {
    const delayMs = backoffMs(attempt, firstDelayMs, delayMsMax);
    try {
      const likely = attempt === 0 ? options.likelyOwner : undefined;
      const { brokerId, isSelf } = likely === undefined ? await broker.owner(topic) : { brokerId: likely, isSelf: false };
      if (isSelf) return { kind: 'here', result: await act() };
      return actAt === undefined ? { kind: 'elsewhere', brokerId } : { kind: 'here', result: await actAt(brokerId) };
    } catch (error) {
      if (!options.passes(error) || options.isOver?.() || clock.monoMs() + delayMs > deadlineMs) throw error;
    }
    await clock.sleep(delayMs);
  }
}

/** Whatever ends by itself, for sessions, which may attach any number of times; `withPlaces`: also a name or place that somebody else has. */
export function isPassing(error: unknown, { withPlaces }: { withPlaces: boolean }): boolean {
  if (!(error instanceof DaybookError) || error.retry === 'never' || topicErrors.RECENTLY_DELETED.is(error)) return false;
  return withPlaces || !isLimitReached(error);
}
