import { within } from '@daybook/runtime/internal';
import { Refused } from '../../shared/error-mapping.js';
import { askBroker } from '../../shared/forward.js';
import type { Call } from '../call.js';
import type { RouteContext } from './route-context.js';

/** A broker or bookie that is this slow is shown without its numbers. */
export const answerWaitMs = 3000;

interface Question<T> {
  /** The route of the other brokers that returns what `own` does here. */
  readonly url: string;
  own(): T | Promise<T>;
}

export interface BrokerAnswer<T> {
  readonly brokerId: string;
  /** Undefined if the broker has refused, or has not responded in time. */
  readonly answer: T | undefined;
}

/** Asks every live broker, with the caller's rights. */
export async function askBrokers<T>(context: RouteContext, call: Call, { url, own }: Question<T>): Promise<BrokerAnswer<T>[]> {
  const { broker, clock } = context;
  const ask = (brokerId: string): Promise<T | undefined> =>
    within(clock, answerWaitMs, askBroker<T>(context, call, { url, brokerId })).catch((error: unknown) =>
      error instanceof Refused ? undefined : Promise.reject(error),
    );
  return await Promise.all(
    (await broker.liveBrokers()).map(async (brokerId) => ({ brokerId, answer: await (brokerId === broker.brokerId ? own() : ask(brokerId)) })),
  );
}

export function silentOf(answers: readonly BrokerAnswer<unknown>[]): string[] {
  return answers.flatMap(({ brokerId, answer }) => (answer === undefined ? [brokerId] : []));
}
