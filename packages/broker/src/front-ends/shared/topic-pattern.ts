import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { inOneSlice } from '@daybook/runtime/internal';
import type { TopicGroup } from '../../common/contract/topic-groups.ts';
import type { Work } from '../../common/contract/work.ts';
import { inWorker } from '../../common/workers/in-worker.ts';

const patternLengthMax = 64 * 1024;
/** The deadline of a pattern applies to so many names. */
const namesAtOnceMax = 1000;

/**
 * The topics whose names a client's regular expression matches as a whole; for a partition, its topic's name counts. Rejects
 * if the pattern is invalid or takes too long.
 */
export async function matchingTopics(
  work: Work,
  pattern: string,
  groups: readonly TopicGroup[],
  nameOf: (topic: TopicName) => string,
): Promise<TopicGroup[]> {
  if (pattern.length > patternLengthMax) throw new RangeError(`it has more than ${patternLengthMax} characters`);
  const matches: TopicGroup[] = [];
  // The first round also checks the pattern of an empty namespace.
  for (let from = 0; from === 0 || from < groups.length; from += namesAtOnceMax) {
    const some = groups.slice(from, from + namesAtOnceMax);
    const names = await inOneSlice(work.clock, work.owner, () => some.map(({ name }) => nameOf(partitionedTopicOf(name))));
    for (const index of await inWorker(work, 'matchingNames', pattern, names)) matches.push(some[index] as TopicGroup);
  }
  return matches;
}
