import { parseTopicName, type TopicName } from '@daybook/proto';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import { sortedNames, type TopicGroup } from '../../../../common/contract/topic-groups.ts';
import type { Work } from '../../../../common/contract/work.ts';
import type { Answer } from '../../answer.ts';
import { slicedJsonAnswer } from '../../sliced-json.ts';

/** Those of the full names that pass a test, as a job for `inSlices`. */
export function* namesWhere(names: readonly string[], isWanted: (name: TopicName) => boolean): Generator<void, TopicName[]> {
  const wanted: TopicName[] = [];
  yield* eachInSteps(names, 200, (full) => {
    const name = parseTopicName(full);
    if (isWanted(name)) wanted.push(name);
  });
  return wanted;
}

/** The sorted full names of the topics and their partitions. */
export function namesAnswer(groups: readonly TopicGroup[], { clock, owner }: Work, isWanted?: (name: TopicName) => boolean): Promise<Answer> {
  function* answer(): Generator<void, Answer> {
    const names = yield* sortedNames(groups);
    return yield* slicedJsonAnswer(isWanted === undefined ? names : (yield* namesWhere(names, isWanted)).map(({ full }) => full), 1);
  }
  return inSlices(clock, owner, answer());
}
