/* A message as one JSON object of an export. docs/reference/export-format.md lists the fields. Persisted. */
import { isUtf8 } from 'node:buffer';
import {
  batchMessagesMax,
  compressionNumbers,
  type EncryptionKey,
  type KeyValue,
  type MessageMetadata,
  type SingleMessageMetadata,
} from '@daybook/proto';
import { unquotedScalar } from '@daybook/runtime/text';
import { messagePropertiesMax } from '../rules/message-limits.ts';

export type Json = Readonly<Record<string, unknown>>;

export interface LineMessage {
  readonly partition: number | undefined;
  readonly metadata: Partial<MessageMetadata>;
  readonly payload: Buffer;
}

/** A line's content is wrong. The reader adds the file and line number. */
export class LineFault extends Error {}

interface Kind<T> {
  readonly expected: string;
  write(value: T): unknown;
  /** Undefined for a value of another kind. */
  read(json: unknown): T | undefined;
}

export const isObject = (json: unknown): json is Json => typeof json === 'object' && json !== null && !Array.isArray(json);

function plain<T>(expected: string, is: (json: unknown) => boolean): Kind<T> {
  return { expected, write: (value) => value, read: (json) => (is(json) ? (json as T) : undefined) };
}

/** Also reads a number or boolean in quotes. */
function scalar<T>(expected: string, is: (json: unknown) => boolean): Kind<T> {
  const kind = plain<T>(expected, is);
  return { ...kind, read: (json) => kind.read(unquotedScalar(json)) };
}

function integer(min: number, max: number): Kind<number> {
  return scalar(`a whole number from ${min} to ${max}`, (json) => Number.isInteger(json) && Number(json) >= min && Number(json) <= max);
}

function listOf<T>({ expected, read, write }: Kind<T>): Kind<readonly T[]> {
  return {
    expected: `a list, each item ${expected}`,
    write: (items) => items.map(write),
    read: (json) => {
      const items = Array.isArray(json) ? json.map(read) : [undefined];
      return items.includes(undefined) ? undefined : (items as T[]);
    },
  };
}

const text = plain<string>('a string of valid Unicode', (json) => typeof json === 'string' && !/\p{Surrogate}/u.test(json));
const flag = scalar<boolean>('true or false', (json) => typeof json === 'boolean');
const int32 = integer(-(2 ** 31), 2 ** 31 - 1);
const time: Kind<number> = {
  ...integer(0, Number.MAX_SAFE_INTEGER),
  expected: 'a whole number of milliseconds since 1970, or a time with its offset such as 2026-01-31T12:00:00Z',
};
const partition = integer(0, 9999);

/** A string, because many JSON tools round large numbers. */
const uint64: Kind<bigint> = {
  expected: 'an unsigned 64-bit integer, in quotes if it exceeds 2^53',
  write: String,
  read: (json) => {
    const digits = typeof json === 'string' || Number.isSafeInteger(json) ? String(json) : '';
    return /^\d{1,20}$/.test(digits) && BigInt(digits) < 2n ** 64n ? BigInt(digits) : undefined;
  },
};

const base64: Kind<Uint8Array> = {
  expected: 'a base64 string',
  write: (value) => Buffer.from(value).toString('base64'),
  read: (json) => {
    if (typeof json !== 'string') return undefined;
    const bytes = Buffer.from(json, 'base64');
    return bytes.toString('base64') === json.padEnd(Math.ceil(json.length / 4) * 4, '=') ? bytes : undefined;
  },
};

const textLists = listOf(listOf(text));
/** Names can repeat on the wire, which only a list of pairs can express. */
const properties: Kind<readonly KeyValue[]> = {
  expected: 'an object of strings',
  write: (list) => {
    const pairs = list.map(({ key, value }) => [key, value] as const);
    return new Map(pairs).size === pairs.length ? Object.fromEntries(pairs) : pairs;
  },
  read: (json) => {
    if (typeof json === 'object' && Object.keys(json ?? {}).length > messagePropertiesMax)
      throw new LineFault(`a message may have at most ${messagePropertiesMax} properties`);
    const pairs = textLists.read(isObject(json) ? Object.entries(json) : json);
    return pairs?.every(({ length }) => length === 2) ? pairs.map(([key = '', value = '']) => ({ key, value })) : undefined;
  },
};

const encryptionKey: Kind<EncryptionKey> = {
  expected: 'an object with key, value (base64) and metadata',
  write: ({ key, value, metadata }) => ({ key, value: base64.write(value), metadata: properties.write(metadata) }),
  read: (json) => {
    if (!isObject(json)) return undefined;
    const key = text.read(json.key);
    const value = base64.read(json.value);
    const metadata = properties.read(json.metadata ?? {});
    return key === undefined ? undefined : value && metadata && { key, value, metadata };
  },
};

export function versionNumber(bytes: Uint8Array | undefined): number | undefined {
  const version = bytes?.length === 8 ? Number(Buffer.from(bytes).readBigUInt64BE()) : undefined;
  return Number.isSafeInteger(version) ? version : undefined;
}

export function versionBytes(version: number): Buffer {
  return Buffer.from(version.toString(16).padStart(16, '0'), 'hex');
}

const schemaVersion: Kind<Uint8Array> = {
  expected: 'a version number',
  write: (value) => versionNumber(value) ?? { base64: base64.write(value) },
  read: (json) => {
    if (isObject(json)) return base64.read(json.base64);
    return Number.isSafeInteger(json) && Number(json) >= 0 ? versionBytes(Number(json)) : undefined;
  },
};

/** The ids of transactions and jobs mean nothing in another cluster, brokers store no markers, and an import is not deduplicated. */
type Exported = Exclude<
  keyof MessageMetadata,
  'transactionMostBits' | 'transactionLeastBits' | 'markerType' | 'idempotencyDigest' | 'needsDeduplication' | 'jobId'
>;

/** A new field of the metadata does not compile until it has a row. */
const fields: { readonly [F in Exported]: readonly [name: string, kind: Kind<Readonly<NonNullable<MessageMetadata[F]>>>] } = {
  publishTimeMs: ['publishTime', time],
  producerName: ['producer', text],
  sequenceId: ['sequenceId', uint64],
  partitionKey: ['key', text],
  properties: ['properties', properties],
  eventTimeMs: ['eventTime', { ...integer(Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER), expected: time.expected }],
  deliverAtMs: ['deliverAt', plain(time.expected, Number.isSafeInteger)],
  schemaVersion: ['schemaVersion', schemaVersion],
  schemaId: ['schemaId', base64],
  entryHashMin: ['entryHashMin', int32],
  orderingKey: ['orderingKey', base64],
  isPartitionKeyBase64: ['keyIsBase64', flag],
  isNullPartitionKey: ['nullKey', flag],
  isNullValue: ['nullValue', flag],
  replicatedFrom: ['replicatedFrom', text],
  replicateTo: ['replicateTo', listOf(text)],
  compression: [
    'compression',
    plain(Object.keys(compressionNumbers).join(' or '), (json) => Object.keys(compressionNumbers).includes(json as string)),
  ],
  uncompressedBytes: ['uncompressedSize', integer(0, 2 ** 32 - 1)],
  messagesInBatch: ['batchSize', integer(1, batchMessagesMax)],
  highestSequenceId: ['highestSequenceId', uint64],
  compactedBatchIndexes: ['compactedBatchIndexes', listOf(int32)],
  encryptionKeys: ['encryptionKeys', listOf(encryptionKey)],
  encryptionAlgorithm: ['encryptionAlgorithm', text],
  encryptionParameter: ['encryptionParameter', base64],
  uuid: ['uuid', text],
  chunkId: ['chunkId', int32],
  chunksCount: ['chunks', int32],
  onlyForSubscription: ['onlyForSubscription', text],
  totalChunkBytes: ['totalChunkSize', int32],
};
const byName = new Map(Object.entries(fields).map(([field, [name, kind]]) => [name, { field: field as Exported, kind: kind as Kind<unknown> }]));

/** The metadata of an entry whose payload has been decompressed. */
export function plainMetadata({
  compression: _codec,
  uncompressedBytes: _bytes,
  messagesInBatch: _count,
  ...plain
}: MessageMetadata): MessageMetadata {
  return plain;
}

/** The metadata that a message of a batch would have as an entry of its own. */
export function batchedMetadata(batch: MessageMetadata, own: SingleMessageMetadata, index: number): MessageMetadata {
  // Clients copy these from the first or last message to the batch.
  const { partitionKey, isPartitionKeyBase64, isNullPartitionKey, isNullValue, orderingKey, eventTimeMs, highestSequenceId, ...shared } =
    plainMetadata(batch);
  return { ...shared, sequenceId: BigInt.asUintN(64, shared.sequenceId + BigInt(index)), ...own };
}

export function encodeMessageLine(id: string, { partition, metadata, payload }: LineMessage): string {
  const line: Record<string, unknown> = { id, partition };
  for (const [name, { field, kind }] of byName) {
    const value = metadata[field];
    if (value !== undefined && !(Array.isArray(value) && value.length === 0)) line[name] = kind.write(value);
  }
  if (isUtf8(payload) && !payload.includes(0)) line.text = payload.toString();
  else line.base64 = payload.toString('base64');
  return JSON.stringify(line);
}

/** How many messages a consumer gets from a line. A chunked message counts at its last chunk. */
export function messagesCountOf({ metadata }: Pick<LineMessage, 'metadata'>): number {
  const { chunkId, chunksCount = 1, messagesInBatch = 1, compactedBatchIndexes = [] } = metadata;
  if (chunkId !== undefined) return chunkId === chunksCount - 1 ? 1 : 0;
  return Math.min(messagesInBatch, compactedBatchIndexes.length || messagesInBatch);
}

/** A field that is null counts as absent. Throws {@link LineFault}. */
export function decodeMessageLine(line: Json): LineMessage {
  const read = <T>(name: string, kind: Kind<T>): T | undefined => {
    if (line[name] == null) return undefined;
    const value = kind.read(line[name]);
    if (value === undefined) throw new LineFault(`"${name}" must be ${kind.expected}, not ${JSON.stringify(line[name]).slice(0, 60)}`);
    return value;
  };
  const metadata: Record<string, unknown> = {};
  for (const name of Object.keys(line)) {
    const known = byName.get(name);
    if (known === undefined && !['id', 'partition', 'text', 'base64'].includes(name))
      throw new LineFault(`unknown field ${JSON.stringify(name.slice(0, 60))}: remove it or, to publish each line as a payload, use daybook produce`);
    if (known !== undefined && line[name] != null) metadata[known.field] = read(name, known.kind);
  }
  const asText = read('text', text);
  const asBytes = read('base64', base64);
  if ((asText === undefined) === (asBytes === undefined)) throw new LineFault('a message needs exactly one of "text" and "base64"');
  return { partition: read('partition', partition), metadata, payload: (asBytes as Buffer | undefined) ?? Buffer.from(asText ?? '') };
}
