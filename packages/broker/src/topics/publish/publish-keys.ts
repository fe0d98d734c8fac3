import { decodeMessage } from '@daybook/proto';
import { authErrors } from '../../common/contract/auth-errors.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { matchesName, type NamePattern, patternText } from '../../common/contract/users.ts';
import { messagesOf } from './sender-stamp.ts';

interface Keyed {
  readonly partitionKey?: string | undefined;
  readonly isPartitionKeyBase64?: boolean | undefined;
  readonly isNullPartitionKey?: boolean | undefined;
  readonly orderingKey?: Uint8Array | undefined;
}

/** The error unless every message of the entry has one of the keys that a user's token allows. */
export function keyRefusal(patterns: readonly NamePattern[], entry: Uint8Array): Error | undefined {
  // Consumers would take a key in base64, or an ordering key, for another one.
  const isAllowed = ({ partitionKey, isPartitionKeyBase64, isNullPartitionKey, orderingKey }: Keyed): boolean =>
    partitionKey !== undefined &&
    !(isPartitionKeyBase64 || isNullPartitionKey || orderingKey?.length) &&
    patterns.some((pattern) => matchesName(pattern, partitionKey));
  const message = decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length));
  const { metadata } = message;
  const keyed: Keyed[] = [];
  if (metadata.messagesInBatch === undefined || metadata.partitionKey !== undefined || metadata.orderingKey?.length) keyed.push(metadata);
  try {
    if (metadata.messagesInBatch !== undefined) for (const one of messagesOf(message, unchecked)) keyed.push(one.metadata);
  } catch (error) {
    return error as Error;
  }
  return keyed.every(isAllowed) ? undefined : authErrors.KEY_FORBIDDEN(patterns.map(patternText).join(', '));
}

function unchecked(which: string): Error {
  return topicErrors.MESSAGE_INVALID(`the token's publishKeys cannot be checked in a batch ${which}: make batches smaller, or disable batching`);
}
