import { batchIn, decodeMessage, encodeMessage, joinBatch, messagePayloadBytesMax, type StoredMessage } from '@daybook/proto';
import { batchMentionsAny, bytesBeforePayload, mentionsAny } from '@daybook/proto/internal';
import { codecOf, isPlainBatch } from '../../common/codecs/decompress.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { senderProperties, stampedMessagesMax, withoutSender } from './sender-stamp.ts';

const keys = senderProperties.map((key) => Buffer.from(key));

/**
 * Removes the sender properties that a client has set. Pulsar's clients copy them into retry and dead letters, so they are no
 * error. Returns `entry` itself if it has none. Encrypted batches cannot be inspected. Fails with `TOPIC_MESSAGE_INVALID`.
 */
export function withoutClaimedSender(entry: Uint8Array, facts: MessageFacts, decompressed: Buffer | undefined): Uint8Array {
  if (facts.messagesInBatch === undefined && !mentionsAny(entry, 0, bytesBeforePayload(entry), keys)) return entry;
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  if (!isPlainBatch(message)) return cleaned(entry, message, undefined);
  return cleaned(entry, message, codecOf(message.metadata) === undefined ? message.payload : (decompressed ?? corrupt()));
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
