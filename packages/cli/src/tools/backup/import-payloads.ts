import { isUtf8 } from 'node:buffer';
import { decompressed, readableBatch } from '@daybook/broker/backup';
import {
  isInline,
  LineFault,
  type LineMessage,
  type PayloadCodec,
  payloadCodecOf,
  plainBytesMax,
  versionBytes,
  versionNumber,
} from '@daybook/broker/internal';
import { type ExportedSchema, storedOf } from './export-file.ts';
import type { GivenMessage, Note } from './message-forms.ts';

/** Whether consumers must decompress or split the payload, and can do so without a key. */
export function isPacked({ metadata: { compression = 'NONE', messagesInBatch, encryptionKeys = [] } }: LineMessage): boolean {
  return (compression !== 'NONE' || messagesInBatch !== undefined) && encryptionKeys.length === 0;
}

/** Why consumers could not unpack a whole message, if so. */
export async function unpackingFault(message: LineMessage, note: Note): Promise<string | undefined> {
  const { compression, uncompressedBytes, messagesInBatch } = message.metadata;
  if ((uncompressedBytes ?? 0) > plainBytesMax && compression !== undefined && compression !== 'NONE')
    return tooLargeToCheck(message.payload.length * 40_000 >= (uncompressedBytes ?? 0), note);
  const plain = await decompressed(storedOf(message, { index: 0, nowMs: 0 }));
  if (plain === undefined) {
    const expected = uncompressedBytes === undefined ? 'or "uncompressedSize" is missing' : `of ${uncompressedBytes} bytes ("uncompressedSize")`;
    return `"compression" is ${compression}, but the payload is not ${compression} data ${expected}. Remove "compression" from a plain payload`;
  }
  if (messagesInBatch === undefined || (await readableBatch(plain)) !== undefined) return undefined;
  return `"batchSize" is ${messagesInBatch}, but the payload is not a batch of that size. Remove "batchSize" from a single message`;
}

function tooLargeToCheck(isPossible: boolean, note: Note): string | undefined {
  if (!isPossible) return 'the payload is too short for its "uncompressedSize"';
  noteTooLarge(note);
  return undefined;
}

export function noteTooLarge(note: Note): void {
  note('too large', `the message has more than ${plainBytesMax} bytes: it is not checked, and only Pulsar's clients can receive it`);
}

interface Typed {
  readonly schema: ExportedSchema;
  /** Undefined for a type that has no text form. */
  readonly codec: PayloadCodec | undefined;
}

/** Encodes payloads that are given in their text form, as REST publishing does, and checks the others against their schema. */
export class PayloadSchemas {
  readonly #byVersion = new Map<number, Typed | undefined>();
  #latest = -1;

  /** A later schema replaces one with the same version. `isDefault` applies it to messages that name none. */
  async add(schema: ExportedSchema, isDefault: boolean): Promise<void> {
    const typed = await payloadCodecOf(schema).then(
      (codec) => codec && { schema, codec },
      // The broker refuses an invalid definition, with the cause.
      () => ({ schema, codec: undefined }),
    );
    this.#byVersion.set(schema.version, typed);
    if (isDefault) this.#latest = schema.version;
  }

  has(version: number): boolean {
    return this.#byVersion.has(version);
  }

  /** Throws {@link LineFault} if a payload does not fit the schema that it names. */
  encoded(message: GivenMessage, note: Note): GivenMessage {
    if (this.#byVersion.size === 0) return message;
    const { metadata, payload, isExported, isText } = message;
    const named = versionNumber(metadata.schemaVersion);
    const typed = this.#byVersion.get(named ?? (isExported ? -1 : this.#latest));
    const isOpaque = isPacked(message) || metadata.chunkId !== undefined || metadata.encryptionKeys?.length || metadata.isNullValue;
    if (typed === undefined || isOpaque || (isExported && !isText)) return message;
    const { schema, codec } = typed;
    // The length prefixes of an inline pair do not occur by chance.
    if ((isExported || isInline(schema)) && (codec?.isEncoded(payload) ?? !isJsonObject(payload))) return message;
    let fault = `the payload is not a value of the ${schema.type} schema`;
    try {
      if (isText) {
        const encoded = withEncoding(message, typed);
        if (isExported)
          note('encoded', `the exported text is not in the ${schema.type} encoding, so it was encoded: give "base64" to keep its bytes`);
        return encoded;
      }
    } catch (error) {
      fault = (error as Error).message;
    }
    // Binary values can look like text, but a JSON value has no other form.
    if (schema.type !== 'JSON' && (codec?.isEncoded(payload) ?? !isJsonObject(payload))) return message;
    if ((named !== undefined || isJsonObject(payload)) && !isExported) throw new LineFault(fault);
    note('schema', `consumers with schema version ${schema.version} cannot decode this message: ${fault}`);
    return message;
  }
}

function withEncoding(message: GivenMessage, { schema, codec }: Typed): GivenMessage {
  if (codec === undefined) throw new Error(`${schema.type} values cannot be encoded from text: give the encoded bytes as "base64"`);
  const { partitionKey, isPartitionKeyBase64 } = message.metadata;
  const key = partitionKey !== undefined && isPartitionKeyBase64 ? Buffer.from(partitionKey, 'base64') : partitionKey;
  const { payload, base64Key } = codec.encode(message.payload.toString(), key);
  const { uncompressedBytes, ...metadata } = message.metadata;
  return {
    ...message,
    metadata: {
      ...metadata,
      schemaVersion: versionBytes(schema.version),
      ...(base64Key !== undefined && { partitionKey: base64Key, isPartitionKeyBase64: true }),
    },
    payload,
  };
}

function isJsonObject(payload: Buffer): boolean {
  return isUtf8(payload) && /^\s*\{.*\}\s*$/s.test(payload.toString());
}
