import { createHash } from 'node:crypto';
import { batchIn, decodeMessage, encodeMessage, joinBatch, type KeyValue, messagePayloadBytesMax, type StoredMessage } from '@daybook/proto';
import { codecOf, decompress, isLoaded, loadCodec } from '../../common/codecs/decompress.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller, Forwarded } from '../../common/contract/topic.ts';
import type { EncodedMessage } from '../../common/rules/publish-all.ts';

/** Persisted. */
const senderProperty = 'daybook.sender';
const originalSenderProperty = 'daybook.originalSender';
/** Only the broker may set these. */
export const senderProperties: readonly string[] = [senderProperty, originalSenderProperty];

export function withoutSender(properties: readonly KeyValue[]): KeyValue[] {
  return properties.filter(({ key }) => !senderProperties.includes(key));
}

/** A batch is rewritten on the event loop, so it has to be small. */
export const stampedBatchBytesMax = 1024 * 1024;
export const stampedMessagesMax = 5000;
const senderLengthMax = 256;

/** What the broker changes in a producer's messages. */
export interface Stamp {
  /** Replaces the name that the client has put there. */
  readonly producerName: string | undefined;
  /** Set with the policy `stampSender`. */
  readonly sender: { readonly caller: Caller; readonly forwards: Forwarded | undefined } | undefined;
}

/** Stamping has to decompress batches at once. */
export function prepareStamping(): Promise<void> {
  return loadCodec('ZSTD');
}

/** Throws `TOPIC_MESSAGE_INVALID` for a batch that cannot be rewritten. */
export function stamped(entry: Uint8Array, { producerName, sender }: Stamp): EncodedMessage {
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  const { metadata } = message;
  let { payload } = message;
  const author = sender?.caller.role ?? producerName;
  // Consumers join chunks by this id alone, so one client could otherwise complete another's message.
  if (metadata.uuid !== undefined && author !== undefined && sender?.forwards === undefined)
    metadata.uuid = `${createHash('sha256').update(author).digest('hex').slice(0, 16)}-${metadata.uuid}`;
  if (producerName !== undefined) metadata.producerName = producerName;
  if (sender !== undefined) {
    const restamp = restamping(sender);
    metadata.properties = restamp(metadata.properties);
    if (metadata.messagesInBatch !== undefined) {
      payload = joinBatch(
        messagesOf(message).map((one) => ({ ...one, metadata: { ...one.metadata, properties: restamp(one.metadata.properties) } })),
      );
      if (payload.length > messagePayloadBytesMax) throw unstampable('that is this large');
      Object.assign(metadata, { compression: 'NONE', uncompressedBytes: payload.length });
    }
  }
  return { entry: encodeMessage({ metadata, payload }), facts: metadata };
}

/** The broker cannot vouch for a message that it moves from a topic without the policy, so a moved one has no sender. */
function restamping({ caller: { role, user }, forwards }: NonNullable<Stamp['sender']>): (properties: KeyValue[]) => KeyValue[] {
  if (forwards !== undefined)
    return (properties) => properties.map((one) => (one.key === senderProperty ? { ...one, key: originalSenderProperty } : one));
  const value = user?.name ?? role;
  if (value !== undefined && value.length > senderLengthMax)
    throw topicErrors.MESSAGE_INVALID(`its sender's role has more than ${senderLengthMax} characters`);
  const stamps = value === undefined ? [] : [{ key: senderProperty, value }];
  return (properties) => withoutSender(properties).concat(stamps);
}

/** The messages of a batch that is small enough to be read at once. */
export function messagesOf({ metadata, payload }: StoredMessage, refusal = unstampable): NonNullable<ReturnType<typeof batchIn>> {
  const { messagesInBatch = 0, uncompressedBytes = 0 } = metadata;
  const codec = codecOf(metadata);
  if (metadata.encryptionKeys?.length) throw refusal('that is encrypted');
  if (metadata.chunkId !== undefined) throw refusal('that is chunked');
  if (messagesInBatch > stampedMessagesMax) throw refusal(`of more than ${stampedMessagesMax} messages`);
  if ((messagesInBatch > 1 || codec !== undefined) && (codec === undefined ? payload.length : uncompressedBytes) > stampedBatchBytesMax)
    throw refusal(`of more than ${stampedBatchBytesMax} bytes`);
  if (codec !== undefined && !isLoaded(codec)) throw refusal('while the policy is taking effect');
  const plain = codec === undefined ? payload : decompress(codec, payload, uncompressedBytes);
  const messages = plain && batchIn({ metadata, payload: plain });
  if (messages === undefined) throw refusal('that is corrupt');
  return messages;
}

export function unstampable(which: string): Error {
  return topicErrors.MESSAGE_INVALID(`the policy stampSender cannot stamp a batch ${which}: make batches smaller, or disable batching`);
}
