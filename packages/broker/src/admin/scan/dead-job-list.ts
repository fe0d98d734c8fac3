import { partitionedTopicOf } from '@daybook/proto';
import { parseAnyMessageId } from '@daybook/proto/browser';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { CountedLetter, DeadJobsRequest, PartitionJobs } from '../../common/contract/jobs.ts';
import { deadJobId } from '../../common/payloads/job-ids.ts';
import { failureReasonOf, originSubscriptionOf, originTopicOf } from '../../common/payloads/letter-format.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import type { ScannedMessage } from '../../features/subscriptions/reading/scanned-messages.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { isStored } from '../diagnosis/explain-message.ts';
import { type JobFacts, JobPages, placeOf } from './job-pages.ts';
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
  const letters: CountedLetter[] = [];
  const end = await pages.read({ entries: pages.unacknowledged(cursor) }, (letter) => {
    const id = factsOf(letter)?.id;
    if (id !== undefined) letters.push({ id, origin: originIdOf(letter), place: placeOf(letter), timeMs: letter.metadata.publishTimeMs });
  });
  const start = from?.dead;
  const page =
    count === 0 || start === null ? undefined : await pages.page({ entries: pages.unacknowledged(cursor, start), from: start }, count, factsOf);
  const isComplete = end === null && !pages.isHeld;
  return { counts: { dead: letters.length }, lowerBounds: isComplete ? [] : ['dead'], jobs: [], pages: page && { dead: page }, letters };
}

/** See `JobCalls.openMessages`. */
export function openMessages({ log, subscriptions }: PersistentTopic, subscription: string, ids: readonly string[]): string[] {
  const { cursor } = subscriptions.get(subscription);
  return ids.filter((text) => {
    const id = parseAnyMessageId(text);
    if (id === undefined) return false;
    const position = { ledgerId: id.ledgerId, entryId: id.entryId };
    return !isAcknowledged(cursor, id.batchIndex < 0 ? position : { ...position, batchIndexes: [id.batchIndex] }) && isStored(log, position);
  });
}

/** Pulsar's clients publish their letters themselves, and name the job in their own way. */
function originIdOf({ metadata }: ScannedMessage): string | undefined {
  return metadata.replicatedFrom === undefined ? metadata.properties.find(({ key }) => key === 'ORIGIN_MESSAGE_ID')?.value.slice(0, 100) : undefined;
}
