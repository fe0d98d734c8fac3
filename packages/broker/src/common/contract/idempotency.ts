import { createHash } from 'node:crypto';
import { topicErrors } from './errors.js';
import type { Caller } from './topic.js';

const keyLengthMax = 256;
const ownerLength = 11;
const keyLength = 22;

/** A digest, and when its message was stored. */
export type StoredKey = readonly [digest: string, storedAtMs: number];

export function idempotencyKeyFault(key: string): Error | undefined {
  if (key.length > 0 && key.length <= keyLengthMax) return undefined;
  return topicErrors.MESSAGE_INVALID(`idempotencyKey must have 1 to ${keyLengthMax} characters, not ${key.length}`);
}

/** Stands for a key in entries and snapshots. It begins with its owner, so that each role and user has keys of its own. Persisted. */
export function idempotencyDigest({ role, user }: Caller, key: string): string {
  const owner = [role ?? null, user !== undefined];
  return hashOf(owner, ownerLength) + hashOf([...owner, key], keyLength);
}

export function ownerOfDigest(digest: string): string {
  return digest.slice(0, ownerLength);
}

/** A message without a key is routed by its idempotency key, so that a repeat reaches the partition that knows it. */
export function routingKeyOf(message: {
  readonly partitionKey?: string | undefined;
  readonly idempotencyDigest?: string | undefined;
}): string | undefined {
  return message.partitionKey ?? message.idempotencyDigest;
}

function hashOf(value: unknown, length: number): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('base64url').slice(0, length);
}
