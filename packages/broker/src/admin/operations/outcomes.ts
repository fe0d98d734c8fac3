import { DaybookError, errorCode } from '@daybook/runtime';
import { type Outcome, resultsOf } from '../../common/contract/calls.js';
import { topicErrors } from '../../common/contract/errors.js';

/** Brokers before release 0.3.0 respond with a status and no code. */
export function isAlreadyDone(error: unknown): boolean {
  const { NOT_FOUND, NOTHING_TO_EXPIRE, SUBSCRIPTION_EXISTS, SUBSCRIPTION_NOT_FOUND } = topicErrors;
  if (!(error instanceof DaybookError)) return [404, 409].includes((error as { status?: number }).status ?? 0);
  return [NOT_FOUND, NOTHING_TO_EXPIRE, SUBSCRIPTION_EXISTS, SUBSCRIPTION_NOT_FOUND].some(({ code }) => code === errorCode(error));
}

/** A partition that needs no change has no result. That is an error only if it holds for all. */
export function settled<T>(outcomes: readonly Outcome<T>[]): T[] {
  const needed = outcomes.filter((outcome) => 'result' in outcome || !isAlreadyDone(outcome.error));
  resultsOf(needed.length > 0 ? needed : outcomes);
  return outcomes.map((outcome) => ('result' in outcome ? outcome.result : undefined) as T);
}
