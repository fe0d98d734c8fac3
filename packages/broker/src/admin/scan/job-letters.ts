import { parseTopicName, partitionedTopicOf, type StoredMessage } from '@daybook/proto';
import { isoTime } from '../../common/codecs/iso-time.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { JobLetter, LetterRequest } from '../../common/contract/jobs.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { deadJobId } from '../../common/payloads/job-ids.ts';
import { failureReasonOf, originSubscriptionOf, originTopicOf } from '../../common/payloads/letter-format.ts';
import { cancellationOf } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import { imposedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { inReadSlot, type ReadParts } from './history-calls.ts';
import { type JobMessage, JobMessages, withChunks } from './job-messages.ts';

/** Finds or cancels a job's letters at the owner of a dead-letter topic. The caller's rights are those on the job's own topic. */
export async function jobLetter(parts: ReadParts, topic: PersistentTopic, caller: Caller, request: LetterRequest): Promise<JobLetter | null> {
  const { log, name, deadLetters } = topic;
  const { action, queue, subscription } = request;
  const idIn = (message: StoredMessage): string | undefined => {
    const origin = originSubscriptionOf(message) === subscription ? originTopicOf(message) : undefined;
    return origin !== undefined && partitionedTopicOf(origin).full === queue ? deadJobId(message.metadata) : undefined;
  };
  const isCancelled = ({ ref }: JobMessage): boolean => {
    const cursor = log.cursors.get(deadLetterCursor);
    return cursor !== undefined && cancellationOf(cursor, ref)?.isJob === true;
  };
  const { letters, letter, contents } = await inReadSlot(parts, name, caller, async (work) => {
    const messages = new JobMessages(topic.storage, work);
    const letters = await messages.search(request, log.beforeFirst, idIn);
    const letter = letters.findLast(({ ref }) => deadLetters.isPending(ref)) ?? letters.at(-1);
    if (letter !== undefined && !(await messages.matches(letter, imposedFilter(parseTopicName(queue), { caller }))))
      throw authErrors.NOT_FOR_USERS('cancelling a job that its filter rejects');
    return { letters, letter, contents: letter && action === 'describe' ? await messages.contentsOf(letter, { isLetter: true }) : {} };
  });
  if (letter?.metadata === undefined) return null;
  const { metadata } = letter;
  const state = letters.some(isCancelled) ? 'cancelled' : deadLetters.isPending(letter.ref) ? 'dead' : 'finished';
  if (action === 'cancel' || action === 'withhold') {
    topic.assertOpen();
    await topic.cancellations.cancel(
      deadLetterCursor,
      letters.flatMap((one) => withChunks(one, action === 'cancel')),
    );
  }
  const failure = { reason: failureReasonOf({ metadata }), time: isoTime(metadata.publishTimeMs), deadLetterTopic: partitionedTopicOf(name).full };
  return { position: letter.ref, job: { id: letter.jobId, state, ...contents, ...(state === 'dead' && failure) } };
}
