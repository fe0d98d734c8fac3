import { messageIdText } from '@daybook/proto';
import type { ReadEntry, Topic } from '../../contract/topic.js';
import { Refused } from '../../front-end/error-mapping.js';
import { isoTime } from '../../front-end/iso-time.js';
import { decompressed, readableBatch } from '../../payloads/decompress.js';

const entriesMax = 1_000;
const bytesMax = 1024 * 1024;

interface PageRequest {
  readonly subscription: string;
  /** The 1-based number of the first unacknowledged entry to return. */
  readonly start: number;
  readonly count: number;
}

/** Unacknowledged messages in whole entries, until `count` or a page limit is reached. `next` is the `start` of the next page. */
export async function backlogPage(topic: Topic, { subscription, start, count }: PageRequest): Promise<{ messages: object[]; next?: number }> {
  const messages: object[] = [];
  let next = start;
  for (let bytes = 0; messages.length < count && bytes < bytesMax && next - start < entriesMax; next++) {
    const found = await topic.peek(subscription, next);
    if (found === undefined) return { messages };
    for (const message of unacknowledgedIn(found, topic, subscription)) messages.push(message);
    bytes += Math.max(found.entry.payload.length, found.message?.metadata.uncompressedBytes ?? 0);
  }
  return { messages, next };
}

function unacknowledgedIn({ entry: { position }, message }: ReadEntry, topic: Topic, subscription: string): object[] {
  const entry = `${position.ledgerId}:${position.entryId}`;
  if (message === undefined) throw new Refused(422, `Entry ${entry} of ${topic.name.full} is not a valid message. Skip it by its ID`);
  const batch = readableBatch(message);
  const acknowledged = new Set(batch && topic.storage.acknowledgedInBatch(subscription, position, batch.length));
  return (batch ?? [decompressed(message) ?? message])
    .map(({ metadata, payload }, index) => ({
      messageId: messageIdText(position.ledgerId, position.entryId, topic.name.partition ?? -1, batch ? index : -1, batch?.length ?? 0),
      position: batch ? `${entry}:${index}` : entry,
      payload: payload.toString('base64'),
      key: metadata.partitionKey,
      properties: Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value])),
      publishTime: isoTime(message.metadata.publishTimeMs),
      eventTime: metadata.eventTimeMs ? isoTime(metadata.eventTimeMs) : undefined,
    }))
    .filter((_, index) => !acknowledged.has(index));
}
