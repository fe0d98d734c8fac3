import { decodeMessageIdText, type MessageMetadata, messageIdText, positionOf, protoErrors } from '@daybook/proto';
import { sourcePositionKey } from '@daybook/proto/internal';
import type { MessageRef } from '../contract/dead-letters.ts';
import type { Term } from '../filters/message-filter.ts';

/*
 * A job keeps the id of the message that was sent. Its dead letter has that id in a property, and a redriven message in its metadata.
 * An id means nothing in another cluster, so a replicated message has only the id of its own position.
 */

/** The property of a dead letter with the id of its job. */
export const failedIdKey = 'FAILED_MESSAGE_ID';

type Identified = Pick<MessageMetadata, 'jobId' | 'replicatedFrom'>;

/** Returns the original id of the job whose message is at `ref`. */
export function jobIdOf({ ledgerId, entryId, batch }: MessageRef, metadata: Identified, partition: number | undefined): string {
  return redrivenJobId(metadata) ?? messageIdText(ledgerId, entryId, partition ?? -1, batch?.index ?? -1, batch?.size ?? 0);
}

/** Undefined unless the message is a job that this cluster has redriven. */
export function redrivenJobId({ jobId, replicatedFrom }: Identified): string | undefined {
  return replicatedFrom === undefined ? jobId : undefined;
}

/** Undefined unless the message is a dead letter of this cluster with a valid id. */
export function deadJobId({ properties, replicatedFrom }: MessageMetadata): string | undefined {
  const id = replicatedFrom === undefined ? properties.find(({ key }) => key === failedIdKey)?.value : undefined;
  return refOfJob(id) && id;
}

/** Where the job was sent to. The only message of a batch counts as its whole entry. Undefined for anything but an id. */
export function refOfJob(text: string | undefined): MessageRef | undefined {
  if (text === undefined) return undefined;
  try {
    const id = decodeMessageIdText(text);
    const { batchIndex: index, batchSize: size = 0 } = id;
    const position = positionOf(id);
    return position === undefined || index < 0 || size <= 1 ? position : { ...position, batch: { index, size } };
  } catch (error) {
    if (protoErrors.MESSAGE_ID_MALFORMED.is(error)) return undefined;
    throw error;
  }
}

/** Finds the dead letters and the redriven messages of a job in the key index. `index` is -1 outside a batch. */
export function jobTerm({ ledgerId, entryId }: MessageRef, index: number): Term {
  return ['.daybook.job', `${ledgerId}:${entryId}:${index}`];
}

/** Visits the terms by which the broker itself finds an entry: those of its jobs, and the source position of a replicated batch. */
export function eachBrokerTerm(metadata: MessageMetadata, visit: (...term: Term) => void): void {
  if (metadata.jobId === undefined && metadata.properties.length === 0) return;
  for (const job of [redrivenJobId(metadata), deadJobId(metadata)].map(refOfJob)) if (job) visit(...jobTerm(job, job.batch?.index ?? -1));
  if (metadata.messagesInBatch === undefined) return;
  for (const { key, value } of metadata.properties) if (key === sourcePositionKey) visit(`.${key}`, value);
}
