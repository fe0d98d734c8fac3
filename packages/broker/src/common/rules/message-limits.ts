import { messageMetadataBytesMax } from '@daybook/proto';
import { bytesBeforePayload, exceedsPropertiesCount } from '@daybook/proto/internal';
import { topicErrors } from '../contract/errors.ts';

/**
 * Properties may fill the message size, but each one costs time and memory wherever the message is decoded. No more than
 * this fit into 64 KiB, so smaller metadata needs no counting.
 */
export const messagePropertiesMax = 32_768;

/** The error for a message that would be too costly to decode. Call it before decoding a client's bytes. Throws `PROTO_MESSAGE_MALFORMED`. */
export function propertiesCountFault(entry: Uint8Array, spareCount = 0): Error | undefined {
  if (bytesBeforePayload(entry) <= messageMetadataBytesMax || !exceedsPropertiesCount(entry, messagePropertiesMax + spareCount)) return undefined;
  return topicErrors.MESSAGE_INVALID(`it has more than ${messagePropertiesMax} properties or other metadata fields`);
}
