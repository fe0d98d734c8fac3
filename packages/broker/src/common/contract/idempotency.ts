import { createHash } from 'node:crypto';
import type { EntryId, LedgerId } from '@daybook/proto';
import { topicErrors } from './errors.ts';

const keyLengthMax = 256;
const ownerLength = 11;
const keyLength = 22;

/** The message property by which Pulsar's clients give an idempotency key. It is not stored. */
export const idempotencyProperty = 'daybook.idempotencyKey';

/** The id of a key's first message. Its position is -1:-1 if release 0.6.0 has stored the key. */
export type StoredId = readonly [LedgerId, EntryId, partition: number, batchIndex: number, batchSize: number];

/** The first message with a key. It has its id once it is stored. */
export interface Original {
  id: StoredId | undefined;
}

/** What one partition knows of some digests. */
export interface FoundKeys {
  readonly stored: readonly (readonly [digest: string, StoredId])[];
  /** It may be about to store these. */
  readonly claimed: readonly string[];
}

/** The other partitions or segments of a topic. */
export interface KeySiblings {
  ask(digests: readonly string[]): Promise<SiblingAnswer>;
  /** This partition has queued a lookup. */
  lookingUp(done: Promise<void>): void;
  /** Resolves when the present lookups of this broker's partitions have ended; undefined without any. */
  lookups(): Promise<unknown> | undefined;
}

export interface SiblingAnswer extends Pick<FoundKeys, 'stored'> {
  /** The lowest partition that claims one of the other digests. */
  readonly rival: number | undefined;
}

export function idempotencyKeyFault(key: string): Error | undefined {
  if (key.length > 0 && key.length <= keyLengthMax) return undefined;
  return topicErrors.MESSAGE_INVALID(`idempotencyKey must have 1 to ${keyLengthMax} characters, not ${key.length}`);
}

/** Stands for a key in entries and snapshots. It begins with its owner, so that each role and user has keys of its own. Persisted. */
export function idempotencyDigest({ role, user }: { readonly role: string | undefined; readonly user?: object | undefined }, key: string): string {
  const owner = [role ?? null, user !== undefined];
  return hashOf(owner, ownerLength) + hashOf([...owner, key], keyLength);
}

/** An entry stores one digest for each of its messages, which is empty for a message without a key. Persisted. */
export function joinDigests(digests: readonly string[]): string {
  return digests.join(',');
}

export function digestsIn(joined: string): string[] {
  return joined.split(',');
}

/** A message without a key is routed by its idempotency key, so that a repeat usually reaches the partition that knows it. */
export function routingKeyOf(message: {
  readonly partitionKey?: string | undefined;
  readonly idempotencyDigest?: string | undefined;
}): string | undefined {
  return message.partitionKey ?? message.idempotencyDigest;
}

function hashOf(value: unknown, length: number): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('base64url').slice(0, length);
}

/** The messages that a producer has sent on an earlier connection without getting their receipts. */
export interface Resends {
  readonly producerName: string;
  readonly firstSequenceId: number;
  readonly lastSequenceId: number;
}

/** An entry with such messages. Their sequence ids are in batch order, and relative to `firstSequenceId`. */
export type StoredSends = readonly [LedgerId, EntryId, offsets: readonly number[]];
