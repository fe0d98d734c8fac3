import { partitionedTopicOf } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { DeadJobsRequest, PartitionJobs } from '../../common/contract/jobs.ts';
import { deadJobId } from '../../common/payloads/job-ids.ts';
import { failureReasonOf, originSubscriptionOf, originTopicOf } from '../../common/payloads/letter-format.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import type { ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { type JobFacts, JobPages } from './job-pages.ts';
import { isAcknowledged } from './partition-history.ts';
import { idOf } from './scan-formats.ts';

/** Counts and lists one subscription's pending letters in a partition of a dead-letter topic, which other subscriptions may share. */
export async function listDeadJobs(topic: PersistentTopic, work: UnpackWork, request: DeadJobsRequest): Promise<PartitionJobs> {
  const { queue, subscription, count, from } = request;
  const cursor = topic.log.cursors.get(deadLetterCursor);
  if (cursor === undefined) return { counts: { dead: 0 }, lowerBounds: [], jobs: [], pages: { dead: { jobs: [], places: [], end: null } } };
  const factsOf = (letter: ScannedMessage): JobFacts | undefined => {
    const origin = originSubscriptionOf(letter) === subscription ? originTopicOf(letter) : undefined;
    if (origin === undefined || ![origin.full, partitionedTopicOf(origin).full].includes(queue) || isAcknowledged(cursor, idOf(letter)))
      return undefined;
    const id = deadJobId(letter.metadata) ?? originIdOf(letter);
    return id === undefined ? undefined : { id, state: 'dead', reason: failureReasonOf(letter), time: isoTime(letter.metadata.publishTimeMs) };
  };
  const pages = new JobPages(topic.storage, work, request);
  let dead = 0;
  const end = await pages.read({ entries: pages.unacknowledged(cursor) }, (letter) => {
    if (factsOf(letter) !== undefined) dead++;
  });
  const start = from?.dead;
  const page =
    count === 0 || start === null ? undefined : await pages.page({ entries: pages.unacknowledged(cursor, start), from: start }, count, factsOf);
  return { counts: { dead }, lowerBounds: end !== null || pages.isHeld ? ['dead'] : [], jobs: [], pages: page && { dead: page } };
}

/** Pulsar's clients publish their letters themselves, and name the job in their own way. */
function originIdOf({ metadata }: ScannedMessage): string | undefined {
  return metadata.replicatedFrom === undefined ? metadata.properties.find(({ key }) => key === 'ORIGIN_MESSAGE_ID')?.value.slice(0, 100) : undefined;
}
