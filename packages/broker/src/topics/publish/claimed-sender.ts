import { batchIn, decodeMessage, encodeMessage, joinBatch, messagePayloadBytesMax, type StoredMessage } from '@daybook/proto';
import { batchMentionsAny, bytesBeforePayload, mentionsAny } from '@daybook/proto/internal';
import { codecOf, decompress, isLoaded, isPlainBatch, loadCodec } from '../../common/codecs/decompress.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { MessageFacts } from '../../common/contract/topic.js';
import type { Work } from '../../common/contract/work.js';
import { isSmall } from '../../common/payloads/unpack.js';
import { inWorker } from '../../common/workers/in-worker.js';
import { senderProperties, stampedMessagesMax, withoutSender } from './sender-stamp.js';

const keys = senderProperties.map((key) => Buffer.from(key));

/**
 * Removes the sender properties that a client has set. Pulsar's clients copy them into retry and dead letters, so they are no
 * error. Returns `entry` itself if it has none, and a promise if a batch cannot be decompressed at once. Encrypted batches
 * cannot be inspected. Fails with `TOPIC_MESSAGE_INVALID`.
 */
export function withoutClaimedSender(work: Work, entry: Uint8Array, facts: MessageFacts): Uint8Array | Promise<Uint8Array> {
  if (facts.messagesInBatch === undefined && !mentionsAny(entry, 0, bytesBeforePayload(entry), keys)) return entry;
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  if (!isPlainBatch(message)) return cleaned(entry, message, undefined);
  const codec = codecOf(message.metadata);
  if (codec === undefined) return cleaned(entry, message, message.payload);
  const size = message.metadata.uncompressedBytes ?? 0;
  if (isSmall(message) && isLoaded(codec)) return cleaned(entry, message, decompress(codec, message.payload, size) ?? corrupt());
  // The caller reuses the entry's memory.
  const copy = Buffer.from(entry);
  if (isSmall(message)) return loadCodec(codec).then(() => withoutClaimedSender(work, copy, facts));
  const large = decodeMessage(copy);
  return inWorker(work, 'decompress', codec, large.payload, size).then((plain) => cleaned(copy, large, plain ?? corrupt()));
}

/** `batch` is the uncompressed payload of a readable batch. */
function cleaned(entry: Uint8Array, { metadata, payload }: StoredMessage, batch: Buffer | undefined): Uint8Array {
  const properties = withoutSender(metadata.properties);
  if (batch === undefined || !batchMentionsAny(batch, keys))
    return properties.length === metadata.properties.length ? entry : encodeMessage({ metadata: { ...metadata, properties }, payload });
  if (batch.length > messagePayloadBytesMax || (metadata.messagesInBatch ?? 0) > stampedMessagesMax)
    throw topicErrors.MESSAGE_INVALID('its batch is too large to remove the property daybook.sender from: omit it, or make batches smaller');
  const messages = batchIn({ metadata, payload: batch }) ?? corrupt();
  const joined = joinBatch(messages.map((one) => ({ ...one, metadata: { ...one.metadata, properties: withoutSender(one.metadata.properties) } })));
  return encodeMessage({ metadata: { ...metadata, properties, compression: 'NONE', uncompressedBytes: joined.length }, payload: joined });
}

function corrupt(): never {
  throw topicErrors.MESSAGE_INVALID('its batch is corrupt, or too large to decompress');
}
