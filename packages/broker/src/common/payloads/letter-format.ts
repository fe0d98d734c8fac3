import { createHash } from 'node:crypto';
import type { BatchedMessage, KeyValue, Position, StoredMessage, TopicName } from '@daybook/proto';
import { parseTopicName, partitionedTopicOf, protoErrors } from '@daybook/proto';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { isPlainBatch } from '../codecs/decompress.ts';
import type { Letter, MessageRef, Sender } from '../contract/dead-letters.ts';
import type { MessageFacts, MessageIds } from '../contract/topic.ts';
import type { Work } from '../contract/work.ts';
import { deadJobId, failedIdKey, jobIdOf } from './job-ids.ts';
import { batchedMetadata } from './message-line-format.ts';
import { type Batch, readUnpacked } from './unpack.ts';

/** The properties that Pulsar's clients give a dead letter, including their misspelt one, and ours for a redriven message. */
const property = {
  topic: 'REAL_TOPIC',
  subscription: 'REAL_SUBSCRIPTION',
  origin: 'ORIGIN_MESSAGE_ID',
  originOld: 'ORIGIN_MESSAGE_IDY_TIME',
  redriven: 'REDRIVEN_FROM',
} as const;
const marks: readonly string[] = Object.values(property);

/** The broker that moves a letter sets these, or removes them in a redrive. The target takes them for the letter's own. */
const failureProperty = { reason: 'FAILURE_REASON', id: failedIdKey } as const;

export const reasonLengthMax = 1000;

/** A copy that does not keep the whole text in memory. If it was cut, it ends with an ellipsis. */
export function cutReason(reason: string, lengthMax: number = reasonLengthMax): string {
  const cut = reason.length <= lengthMax ? reason : `${reason.slice(0, lengthMax - 1).replace(/[\ud800-\udbff]$/, '')}…`;
  return Buffer.from(cut).toString();
}

/** The letter with this reason and its job's id, in place of those of an earlier failure. Without a reason, it is the job again, with that id. */
export function withFailure({ position, message }: Letter, { topicName }: Sender, reason: string | undefined): Letter {
  const { jobId: _, ...metadata } = message.metadata;
  const properties = metadata.properties.filter(({ key }) => key !== failureProperty.reason && key !== failureProperty.id);
  if (reason !== undefined) {
    const id = jobIdOf(position, message.metadata, parseTopicName(topicName).partition);
    properties.push({ key: failureProperty.reason, value: reason }, { key: failureProperty.id, value: id });
  }
  const jobId = reason === undefined && originSubscriptionOf(message) !== undefined ? deadJobId(metadata) : undefined;
  return { position, message: { ...message, metadata: { ...metadata, properties, ...(jobId !== undefined && { jobId }) } } };
}

/** True for the name that Pulsar's clients and Daybook give a dead-letter topic by default. */
export function hasDeadLetterName(name: TopicName): boolean {
  return partitionedTopicOf(name).local.endsWith('-DLQ');
}

export function defaultDeadLetterTopic(topic: TopicName, subscription: string): string {
  return `${partitionedTopicOf(topic).full}-${subscription}-DLQ`;
}

/** `ledger:entry`, or `ledger:entry:index` inside a batch. */
export function refText(ref: MessageRef): string {
  return ref.batch === undefined ? positionText(ref) : `${positionText(ref)}:${ref.batch.index}`;
}

export function idsOf({ ledgerId, entryId, batch }: MessageRef): MessageIds {
  return batch === undefined ? { ledgerId, entryId } : { ledgerId, entryId, batchIndexes: [batch.index], batchSize: batch.size };
}

/**
 * These messages of an entry, each complete in itself; the last one reaches `bytesMax`, if any does. An entry that is no
 * readable batch, such as an encrypted one, counts as one message, whatever the indexes are.
 */
export async function lettersIn(
  work: Work,
  { ledgerId, entryId }: Position,
  message: StoredMessage,
  { indexes, bytesMax }: { indexes: readonly number[]; bytesMax: number },
): Promise<Letter[]> {
  const whole = [{ position: { ledgerId, entryId }, message }];
  if (!isPlainBatch(message)) return whole;
  const letterAt = (batch: Batch, index: number): Letter => {
    const { metadata, payload } = batch.at(index) as BatchedMessage;
    // Copies, because a view would keep the whole batch in memory.
    const own = metadata.orderingKey === undefined ? metadata : { ...metadata, orderingKey: Buffer.from(metadata.orderingKey) };
    return {
      position: { ledgerId, entryId, batch: { index, size: batch.length } },
      message: { ...message, metadata: batchedMetadata(message.metadata, own, index), payload: Buffer.from(payload) },
    };
  };
  return readUnpacked(work, message, function* (unpacked) {
    if (unpacked?.batch === undefined) return whole;
    const letters: Letter[] = [];
    let bytes = 0;
    for (const index of indexes) {
      if (bytes >= bytesMax || index >= unpacked.batch.length) break;
      letters.push(letterAt(unpacked.batch, index));
      bytes += bytesOf(letters.at(-1) as Letter);
      yield;
    }
    return letters;
  });
}

/** The first message of an entry. */
export async function firstLetterIn(work: Work, position: Position, message: StoredMessage): Promise<StoredMessage | undefined> {
  return (await lettersIn(work, position, message, { indexes: [0], bytesMax: 1 }))[0]?.message;
}

/** Not the size of its entry, which may be compressed or hold other messages too. A property costs more than its text. */
export function bytesOf({ message: { payload, metadata } }: Letter): number {
  return metadata.properties.reduce(
    (sum, { key, value }) => sum + key.length + value.length + 32,
    payload.length + (metadata.partitionKey?.length ?? 0),
  );
}

/** The letter's own properties, followed by the ones that say where it comes from. */
export function markedProperties({ position, message }: Letter, { topicName, subscription }: Sender): KeyValue[] {
  const own = message.metadata.properties.filter(({ key }) => !marks.includes(key));
  if (subscription === undefined) return [...own, { key: property.redriven, value: `${topicName}@${refText(position)}` }];
  const origin = `${positionText(position)}:-1${position.batch === undefined ? '' : `:${position.batch.index}`}`;
  return [
    ...own,
    { key: property.topic, value: topicName },
    { key: property.subscription, value: subscription },
    { key: property.origin, value: origin },
    { key: property.originOld, value: origin },
  ];
}

/** A chunk's uuid in the target. The partitions of one producer repeat uuids, and the chunks of several senders interleave. */
export function movedUuid(uuid: string, { topicName, subscription }: Sender): string {
  return createHash('sha256')
    .update(JSON.stringify([topicName, subscription, uuid]))
    .digest('hex')
    .slice(0, 32);
}

/** Older brokers moved chunks with their original uuids, so the letters of several origins may share one. */
export function chunkFactsOf(letter: StoredMessage): MessageFacts {
  return { ...letter.metadata, uuid: JSON.stringify([propertyOf(letter, property.topic), originSubscriptionOf(letter), letter.metadata.uuid]) };
}

/** The {@link refText} that a stored message had at this sender; undefined if it comes from elsewhere. */
export function originIn(message: StoredMessage, { topicName, subscription }: Sender): string | undefined {
  // Another cluster has the same topic names, but different messages at these positions.
  if (message.metadata.replicatedFrom !== undefined) return undefined;
  if (subscription === undefined) {
    const from = propertyOf(message, property.redriven);
    return from?.startsWith(`${topicName}@`) ? from.slice(topicName.length + 1) : undefined;
  }
  if (propertyOf(message, property.topic) !== topicName || propertyOf(message, property.subscription) !== subscription) return undefined;
  return propertyOf(message, property.origin)?.replace(':-1', '');
}

/** The topic that a dead letter comes from; undefined if the message names no valid one. */
export function originTopicOf(message: Pick<StoredMessage, 'metadata'>): TopicName | undefined {
  const text = propertyOf(message, property.topic);
  try {
    return text === undefined ? undefined : parseTopicName(text);
  } catch (error) {
    if (protoErrors.TOPIC_NAME_INVALID.is(error)) return undefined;
    throw error;
  }
}

export function failureReasonOf(letter: Pick<StoredMessage, 'metadata'>): string | undefined {
  return propertyOf(letter, failureProperty.reason);
}

/** The properties that a dead letter's job was sent with. */
export function sentProperties({ metadata }: Pick<StoredMessage, 'metadata'>): KeyValue[] {
  return metadata.properties.filter(({ key }) => !marks.includes(key) && key !== failureProperty.reason && key !== failureProperty.id);
}

export function originSubscriptionOf(message: Pick<StoredMessage, 'metadata'>): string | undefined {
  return propertyOf(message, property.subscription);
}

function propertyOf({ metadata }: Pick<StoredMessage, 'metadata'>, name: string): string | undefined {
  return metadata.properties.find(({ key }) => key === name)?.value;
}

/** Bounds the lookups for a name with many dashes. */
const sourcesMax = 32;

/** The topics that would have this default dead-letter topic, each for another subscription name. */
export function possibleSourcesOf(name: TopicName): TopicName[] {
  const words = partitionedTopicOf(name).local.split('-').slice(0, -2).slice(0, sourcesMax);
  const locals = words.map((_, index) => words.slice(0, index + 1).join('-')).filter((local) => !/^\s*\.{0,2}$/.test(local));
  return locals.map((local) => parseTopicName(`${name.domain}://${name.namespaceName}/${local}`));
}
