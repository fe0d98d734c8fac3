import { type BatchedMessage, messageIdText } from '@daybook/proto';
import { isoTime } from '../../../../common/codecs/iso-time.ts';
import type { ReadEntry } from '../../../../common/contract/topic.ts';
import { readUnpacked, type UnpackWork } from '../../../../common/payloads/unpack.ts';
import type { Topic } from '../../../../topics/topic/topic.ts';
import { persistent } from '../../../../topics/topic/topic.ts';
import { Refused } from '../../../shared/error-mapping.ts';

const entriesMax = 1_000;
const bytesMax = 1024 * 1024;
/** A page ends inside a batch at either limit. Eight properties count like a message. */
const batchLimits = { values: 10_000, bytes: 6 * 1024 * 1024 };

interface PageRequest {
  readonly subscription: string;
  /** The 1-based number of the first unacknowledged entry to return. */
  readonly start: number;
  /** The batch index at which to begin in that entry. */
  readonly startIndex: number;
  readonly count: number;
}

interface Page {
  messages: object[];
  /** The `start` and `startIndex` of the next page. */
  next?: number;
  nextIndex?: number;
}

/** Unacknowledged messages until `count` or a page limit is reached, in whole entries unless a batch is very large. */
export async function backlogPage(work: UnpackWork, topic: Topic, { subscription, start, startIndex, count }: PageRequest): Promise<Page> {
  const messages: object[] = [];
  let next = start;
  for (let bytes = 0; messages.length < Math.min(count, batchLimits.values) && bytes < bytesMax && next - start < entriesMax; next++) {
    const found = await persistent(topic, 'Peek messages').storage.peek(subscription, next);
    if (found === undefined) return { messages };
    const nextIndex = await addUnacknowledged(work, found, { topic, subscription, from: next === start ? startIndex : 0 }, messages);
    if (nextIndex !== undefined) return { messages, next, nextIndex };
    bytes += Math.max(found.entry.payload.length, found.message?.metadata.uncompressedBytes ?? 0);
  }
  return { messages, next };
}

/** Returns the batch index at which a limit was reached. */
function addUnacknowledged(
  work: UnpackWork,
  { entry: { position }, message }: ReadEntry,
  { topic, subscription, from }: { topic: Topic; subscription: string; from: number },
  into: object[],
): Promise<number | undefined> {
  const entry = `${position.ledgerId}:${position.entryId}`;
  if (message === undefined) throw new Refused(422, `Entry ${entry} of ${topic.name.full} is not a valid message. Skip it by its ID`);
  const add = ({ metadata, payload }: BatchedMessage, index: number, size: number): void =>
    void into.push({
      messageId: messageIdText(position.ledgerId, position.entryId, topic.name.partition ?? -1, index, size),
      position: index < 0 ? entry : `${entry}:${index}`,
      payload: payload.toString('base64'),
      key: metadata.partitionKey,
      properties: Object.fromEntries(metadata.properties.map(({ key, value }) => [key, value])),
      publishTime: isoTime(message.metadata.publishTimeMs),
      eventTime: metadata.eventTimeMs ? isoTime(metadata.eventTimeMs) : undefined,
    });
  return readUnpacked(work, message, function* (unpacked) {
    const batch = unpacked?.batch;
    if (batch === undefined) {
      add(unpacked?.message ?? message, -1, 0);
      return;
    }
    const acknowledged = topic.storage.acknowledgedInBatch(subscription, position, batch.length);
    let { values, bytes } = batchLimits;
    for (let index = 0, skippedCount = 0; index < batch.length; index++) {
      if (acknowledged[skippedCount] === index) skippedCount++;
      else if (index >= from) {
        if (values <= 0 || bytes <= 0) return index;
        const one = batch.at(index) as BatchedMessage;
        add(one, index, batch.length);
        const { properties, partitionKey = '' } = one.metadata;
        values -= 1 + properties.length / 8;
        bytes -= properties.reduce((sum, { key, value }) => sum + key.length + value.length, one.payload.length + partitionKey.length);
        yield;
      }
    }
    return undefined;
  });
}
