import { hasLoneSurrogate } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import type { Schema } from '../contract/schemas.ts';
import { parseAvro } from './avro/definition.ts';
import { encodeAvro } from './avro/encoding.ts';
import { checkPlainJson } from './avro/plain-json.ts';
import { jsonSchemaIn, partsOf } from './compatibility.ts';
import { schemaErrors } from './errors.ts';
import { encodeInlinePair, isInline } from './inline-pair.ts';
import { fitsFloat } from './schema-json.ts';

/** Makes the bytes of a value that somebody wrote as text. `SCHEMA_VALUE_INVALID`. */
export type ValueEncoder = (text: string) => Buffer;

/** A key given as bytes is already encoded. Without `base64Key`, the message keeps its key. */
export type MessageEncoder = (
  text: string,
  key: string | Buffer | undefined,
) => { readonly payload: Buffer; readonly base64Key?: string | undefined };

/** Defaults let a short text stand for a huge value. */
const requestBytesMax = 128 * 1024 * 1024;

/** `fault` is the text of a `SCHEMA_VALUE_INVALID`. */
export type EncodedTexts = { readonly payload: Uint8Array; readonly base64Key?: string | undefined } | { readonly fault: string };

/** Encodes the messages of one request, and their keys if the schema covers those. `SCHEMA_UNWRITABLE`. For `inWorker`. */
export async function encodeMessages(
  schema: Schema,
  messages: readonly (readonly [payload: string, key?: string | undefined])[],
): Promise<EncodedTexts[]> {
  const encode = await messageEncoderOf(schema);
  let bytes = 0;
  return messages.map(([text, key]) => {
    try {
      if (bytes > requestBytesMax) throw schemaErrors.VALUE_INVALID(schema.type, `the request's values exceed ${requestBytesMax} bytes`);
      const encoded = encode(text, key);
      bytes += encoded.payload.length + (encoded.base64Key?.length ?? 0);
      return encoded;
    } catch (error) {
      if (error instanceof DaybookError) return { fault: error.message };
      throw error;
    }
  });
}

/** For messages of a topic with this schema. `SCHEMA_UNWRITABLE`. */
export async function messageEncoderOf(schema: Schema): Promise<MessageEncoder> {
  const parts = schema.type === 'KEY_VALUE' ? partsOf(schema) : undefined;
  const encodeValue = await encoderOf(parts?.value ?? schema);
  if (parts === undefined) return (text) => ({ payload: encodeValue(text) });
  const encodeKey = await encoderOf(parts.key);
  return (text, givenKey) => {
    const value = encodeValue(text);
    const key = typeof givenKey === 'string' ? encodeKey(givenKey) : givenKey;
    return { payload: isInline(schema) ? encodeInlinePair(key, value) : value, base64Key: key?.toString('base64') };
  };
}

async function encoderOf(schema: Schema): Promise<ValueEncoder> {
  const { type, data } = schema;
  if (type === 'JSON' && data !== '' && jsonSchemaIn(schema) === undefined) {
    const avro = parseAvro(data);
    return checked(type, (text) => {
      checkPlainJson(avro, text);
      return asText(text);
    });
  }
  if (type === 'AVRO') {
    const avro = parseAvro(data);
    return checked(type, (text) => {
      if (hasLoneSurrogate(text)) throw new Error('a string contains half a surrogate pair');
      return encodeAvro(avro, text);
    });
  }
  const plain = encoders[type];
  if (plain === undefined) throw schemaErrors.UNWRITABLE(type);
  return checked(type, plain);
}

function checked(type: string, encode: ValueEncoder): ValueEncoder {
  return (text) => {
    try {
      return encode(text);
    } catch (error) {
      throw schemaErrors.VALUE_INVALID(type, error instanceof Error ? error.message : String(error), { cause: error });
    }
  };
}

const asText: ValueEncoder = (text) => Buffer.from(text);

/** Big-endian, as Pulsar's schemas have numbers. Those of times are ms since 1970. */
const encoders: Readonly<Record<string, ValueEncoder>> = {
  STRING: asText,
  BYTES: asText,
  NONE: asText,
  JSON: (text) => {
    JSON.parse(text);
    return asText(text);
  },
  BOOLEAN: (text) => {
    if (text !== 'true' && text !== 'false') throw new RangeError('expected true or false');
    return Buffer.from([text === 'true' ? 1 : 0]);
  },
  INT8: whole(1),
  INT16: whole(2),
  INT32: whole(4),
  INT64: whole(8),
  DATE: whole(8),
  TIME: whole(8),
  TIMESTAMP: whole(8),
  FLOAT: (text) => fraction(text, 4),
  DOUBLE: (text) => fraction(text, 8),
};

function whole(bytes: number): ValueEncoder {
  return (text) => {
    const value = /^\s*([+-]?\d{1,40}|0[xob][\da-f]{1,64})\s*$/i.test(text) ? BigInt(text) : undefined;
    if (value === undefined || BigInt.asIntN(8 * bytes, value) !== value) throw new RangeError(`expected a whole number of ${8 * bytes} bits`);
    const target = Buffer.alloc(8);
    target.writeBigInt64BE(value);
    return target.subarray(8 - bytes);
  };
}

function fraction(text: string, bytes: 4 | 8): Buffer {
  const value = Number(text);
  if (text.trim() === '' || (Number.isNaN(value) && text !== 'NaN')) throw new RangeError('expected a number');
  const kind = bytes === 4 ? 'float' : 'double';
  if (!fitsFloat(text, kind)) throw new RangeError(`expected a number within the range of a ${kind}`);
  const target = Buffer.alloc(bytes);
  if (bytes === 4) target.writeFloatBE(value);
  else target.writeDoubleBE(value);
  return target;
}
