import { type Outcome, resultsOf } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';

export function isAlreadyDone(error: unknown): boolean {
  const { NOT_FOUND, NOTHING_TO_EXPIRE, SUBSCRIPTION_EXISTS, SUBSCRIPTION_NOT_FOUND } = topicErrors;
  return [NOT_FOUND, NOTHING_TO_EXPIRE, SUBSCRIPTION_EXISTS, SUBSCRIPTION_NOT_FOUND].some((kind) => kind.is(error));
}

/** A partition that needs no change has no result. That is an error only if it holds for all. */
export function settled<T>(outcomes: readonly Outcome<T>[]): T[] {
  const needed = outcomes.filter((outcome) => 'result' in outcome || !isAlreadyDone(outcome.error));
  resultsOf(needed.length > 0 ? needed : outcomes);
  return outcomes.map((outcome) => ('result' in outcome ? outcome.result : undefined) as T);
}
