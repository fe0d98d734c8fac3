import type { Position, StoredMessage } from '@daybook/proto';
import { isPlainBatch } from '../../common/codecs/decompress.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { JobCalls } from '../../common/contract/jobs.ts';
import type { Caller, MessageIds } from '../../common/contract/topic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import type { UnpackWork } from '../../common/payloads/unpack.ts';
import { checkLetterAccess } from '../../features/dead-letters/letter-access.ts';
import { EntryDelivery } from '../../features/subscriptions/base/consumer.ts';
import { anyEntry } from '../../features/subscriptions/reading/log-walk.ts';
import { MessageReader } from '../../features/subscriptions/reading/scanned-messages.ts';
import { imposedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { justBefore, positionText, precedesTrimmed } from '../../storage/managed-ledger-api.ts';
import { isAborted } from '../../storage/visibility.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { isStored } from '../diagnosis/explain-message.ts';
import { inReadSlot, type ReadParts } from './history-calls.ts';
import { JobLister } from './job-list.ts';

type Cancellation = Parameters<JobCalls['cancelJob']>[0];

/** Lists and cancels jobs at a topic's owner. */
export function jobCalls(parts: ReadParts, topic: PersistentTopic, caller: Caller): JobCalls {
  return {
    jobs: (request) => inReadSlot(parts, topic.name, caller, (work) => new JobLister(topic, work, request).run()),
    async cancelJob(request) {
      const { log, name, subscriptions } = topic;
      const { position } = request;
      checkLetterAccess(topic, caller, 'consume');
      subscriptions.get(request.subscription);
      if (!isStored(log, position)) {
        if (precedesTrimmed(log, justBefore(position))) return 'finished';
        if (log.ledger(position.ledgerId) === undefined) return null;
        throw topicErrors.FOREIGN_MESSAGE_ID(positionText(position), name.full);
      }
      const job = await inReadSlot(parts, name, caller, (work) => findJob(topic, work, caller, request));
      if (job === undefined) return 'finished';
      topic.assertOpen();
      // The subscription knows only the chunks that it has delivered.
      return await subscriptions.get(request.subscription).cancel(job.id, job.chunks);
    },
  };
}

/** Undefined if the message is not for this subscription, or has just been trimmed. */
async function findJob(
  { log, name, subscriptions, storage }: PersistentTopic,
  work: UnpackWork,
  caller: Caller,
  { subscription, position, batchIndex }: Cancellation,
): Promise<{ id: MessageIds; chunks: Position[] } | undefined> {
  const entry = await log.readOne(position);
  if (entry === undefined || isAborted(log, position)) return undefined;
  const { message } = new EntryDelivery(entry);
  const id = completeId(position, batchIndex, message);
  const reader = new MessageReader(storage, work);
  const matches = async (filter: MessageFilter | undefined): Promise<boolean> => {
    if (filter === undefined) return true;
    const [index = -1] = id.batchIndexes ?? [];
    const range = { from: { ...position, index: Math.max(0, index) }, after: log.beforeFirst, upTo: position };
    for await (const { messages } of reader.steps({ direction: 'forward', ...range, filter, terms: anyEntry }))
      return messages[0]?.batchIndex === index;
    return false;
  };
  if (!(await matches(imposedFilter(name, { caller })))) throw authErrors.NOT_FOR_USERS('cancelling a job that its filter rejects');
  if ((message?.metadata.onlyForSubscription ?? subscription) !== subscription || !(await matches(subscriptions.get(subscription).filter)))
    return undefined;
  return { id, chunks: message === undefined ? [] : await reader.leadingChunksOf(position, message) };
}

/** The entry decides whether the id has a batch index, and on the size of the batch. */
function completeId(position: Position, batchIndex: number, message: StoredMessage | undefined): MessageIds {
  const refusal = (cause: string): Error => topicErrors.NOT_ONE_MESSAGE(positionText(position), cause);
  if (message !== undefined && isLeadingChunk(message.metadata)) throw refusal('it is a chunk, and a chunked message has the id of its last one');
  const batchSize = message?.metadata.messagesInBatch;
  if (message === undefined || batchSize === undefined) return position;
  // An encrypted batch is listed as one job.
  if (batchIndex < 0 && (batchSize === 1 || !isPlainBatch(message))) return position;
  if (batchIndex < 0 || batchIndex >= batchSize) throw refusal(`it is a batch, so the id needs an index from 0 to ${batchSize - 1}`);
  return { ...position, batchIndexes: [batchIndex], batchSize };
}
