import { type BatchedMessage, decodeMessage, encodeMessage, joinBatch, type KeyValue, type MessageMetadata } from '@daybook/proto';
import { batchMentionsAny, bytesBeforePayload } from '@daybook/proto/internal';
import { codecOf } from '../../common/codecs/decompress.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import {
  digestsIn,
  idempotencyDigest,
  idempotencyKeyFault,
  idempotencyProperty,
  joinDigests,
  type Original,
} from '../../common/contract/idempotency.ts';
import type { Caller, MessageFacts } from '../../common/contract/topic.ts';
import { transactionOf } from '../../common/contract/transactions.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';
import type { EncodedMessage } from '../../common/rules/publish-all.ts';
import { messagesOf } from './sender-stamp.ts';

const propertyName = Buffer.from(idempotencyProperty);
const rarePart = Buffer.from('Key');

export function keyInTransaction(): Error {
  return topicErrors.MESSAGE_INVALID('a transaction cannot use idempotencyKey, because the retry of an aborted send would be dropped');
}

/**
 * Turns the key properties of a binary client's entry into digests. The property goes, or a retry that a client derives from the
 * message would count as its repeat. Returns `entry` itself if it has no key. Fails with `TOPIC_MESSAGE_INVALID`.
 */
export function withKeyDigests(entry: Uint8Array, facts: MessageFacts, caller: Caller, decompressed: Buffer | undefined): Uint8Array {
  const isSingle = facts.messagesInBatch === undefined;
  if (isSingle ? !hasKey(facts.properties as KeyValue[] | undefined) : facts.encryptionKeys?.length) return entry;
  const bytes = Buffer.from(entry.buffer, entry.byteOffset, entry.length);
  if (!isSingle) {
    const plain = codecOf(facts as MessageMetadata) === undefined ? bytes.subarray(bytesBeforePayload(entry)) : decompressed;
    if (plain === undefined || !mayHaveKeys(plain)) return entry;
  }
  return digested(bytes, caller);
}

/** Each test costs several times as much as the one before. The first runs at the speed of `memchr`, about 2 ns for a small message. */
function mayHaveKeys(batch: Buffer): boolean {
  return batch.includes(rarePart) && batch.includes(propertyName) && batchMentionsAny(batch, [propertyName]);
}

function hasKey(properties: readonly KeyValue[] | undefined): boolean {
  if (properties !== undefined) for (const { key } of properties) if (key === idempotencyProperty) return true;
  return false;
}

function digested(entry: Buffer, caller: Caller): Buffer {
  const message = decodeMessage(entry);
  const { metadata } = message;
  const batch = metadata.messagesInBatch === undefined ? undefined : messagesOf(message, unreadable);
  const digests = (batch ?? [message]).map((one) => takeDigest(one.metadata, caller));
  // Some clients copy the properties of a batch's first message to the batch.
  if (batch !== undefined) takeDigest(metadata, caller);
  if (digests.every((digest) => digest === '')) return entry;
  if (transactionOf(metadata) !== undefined) throw keyInTransaction();
  if (metadata.chunkId !== undefined) throw topicErrors.MESSAGE_INVALID(`a chunked message cannot have the property ${idempotencyProperty}`);
  metadata.idempotencyDigest = joinDigests(digests);
  return batch === undefined ? encodeMessage(message) : encodeBatch(metadata, batch);
}

/** Empty for a message without a key. */
function takeDigest(metadata: { properties: KeyValue[] }, caller: Caller): string {
  const key = metadata.properties.find((property) => property.key === idempotencyProperty)?.value;
  if (key === undefined) return '';
  const fault = idempotencyKeyFault(key);
  if (fault !== undefined) throw fault;
  metadata.properties = metadata.properties.filter((property) => property.key !== idempotencyProperty);
  return idempotencyDigest(caller, key);
}

function encodeBatch(metadata: MessageMetadata, messages: readonly BatchedMessage[]): Buffer {
  const payload = joinBatch(messages);
  return encodeMessage({
    metadata: { ...metadata, compression: 'NONE', uncompressedBytes: payload.length, messagesInBatch: messages.length },
    payload,
  });
}

function unreadable(which: string): Error {
  return topicErrors.MESSAGE_INVALID(
    `the property ${idempotencyProperty} cannot be read in a batch ${which}: make batches smaller, or disable batching`,
  );
}

/** The entry without its repeated messages. If all are repeats, the result is the original of the first. */
export function withoutRepeats(
  { entry, facts }: EncodedMessage,
  originalOf: (digest: string) => Original | undefined,
): EncodedMessage | { readonly original: Original } {
  const digests = digestsIn(facts.idempotencyDigest as string);
  const originals = digests.map((digest) => (digest === '' ? undefined : originalOf(digest)));
  if (originals.every((original) => original !== undefined)) return { original: originals[0] as Original };
  if (digests.length === 1) return { entry, facts };
  const seen = new Set<string>();
  const isNew = digests.map((digest, index) => digest === '' || (originals[index] === undefined && seen.size < seen.add(digest).size));
  if (isNew.every(Boolean)) return { entry, facts };
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  const metadata = { ...message.metadata, idempotencyDigest: joinDigests(digests.filter((_, index) => isNew[index])) };
  const rest = encodeBatch(
    metadata,
    messagesOf(message, unreadable).filter((_, index) => isNew[index]),
  );
  return { entry: rest, facts: factsIn(rest) };
}
