import { batchedBytesMax } from '@daybook/proto';
import type { PublishRequest } from './entry-codec.ts';

/**
 * Which messages, that came together, are stored as one entry: runs, so that their order stays. An entry has one key and one time to be delivered for all that is in it,
 * and goes to one consumer: messages with different keys, or with a delay, have entries of their own. So have those that may have been stored before.
 */
export function groupIntoEntries(
  messages: readonly PublishRequest[],
  bytesMax: number,
  isDuplicate: (message: PublishRequest) => boolean,
): PublishRequest[][] {
  const entries: PublishRequest[][] = [];
  let current: PublishRequest[] | undefined;
  let isCurrentNew = true;
  let bytes = 0;
  for (const message of messages) {
    const messageBytes = batchedBytesMax(message);
    const before = current?.at(-1);
    const isNew = !isDuplicate(message);
    if (before !== undefined && isNew && isCurrentNew && bytes + messageBytes <= bytesMax && mayShareEntry(before, message)) {
      current?.push(message);
      bytes += messageBytes;
    } else {
      current = [message];
      isCurrentNew = isNew;
      bytes = messageBytes;
      entries.push(current);
    }
  }
  return entries;
}

function mayShareEntry(before: PublishRequest, next: PublishRequest): boolean {
  return (
    isSameSchema(before, next) &&
    before.transaction === next.transaction &&
    before.needsDeduplication === next.needsDeduplication &&
    before.partitionKey === next.partitionKey &&
    next.sequenceId > before.sequenceId &&
    fitsBatch(before) &&
    fitsBatch(next)
  );
}

function isSameSchema({ schemaVersion: one }: PublishRequest, { schemaVersion: other }: PublishRequest): boolean {
  return one === other || (one !== undefined && other !== undefined && Buffer.compare(one, other) === 0);
}

/** What a batch says once for all its messages, or cannot say. */
function fitsBatch({ deliverAtMs, replicateTo, eventTimeMs = 0, idempotencyKey }: PublishRequest): boolean {
  return deliverAtMs === undefined && idempotencyKey === undefined && (replicateTo === undefined || replicateTo.length === 0) && eventTimeMs >= 0;
}
