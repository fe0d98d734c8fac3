import type { Schema } from '../contract/schemas.ts';
import { decodeAvro, shortestFloat, type TextBudget } from './avro/decoding.ts';
import { parseAvro } from './avro/definition.ts';
import { partsOf } from './compatibility.ts';
import { inlineValueOf, isInline } from './inline-pair.ts';
import { decodeProtobuf } from './protobuf/decoding.ts';
import { protobufTypeOf } from './protobuf/definition.ts';

export type DecodedValue = { readonly text: string } | { readonly error: string };

type Decode = (bytes: Buffer, budget: TextBudget) => string;

/** For all Avro and Protobuf values of one request together. */
const textLengthMax = 4_000_000;

/** The payloads as text, in the form that REST publishing accepts (it takes no Protobuf). One that does not fit the schema gets an error. */
export function decodeValues(schema: Schema, payloads: readonly Buffer[]): DecodedValue[] {
  const decode = decoderOf(schema);
  const budget = { left: textLengthMax };
  return payloads.map((payload) => {
    try {
      return { text: decode(payload, budget) };
    } catch (error) {
      if (error instanceof RangeError) return { error: error.message };
      throw error;
    }
  });
}

/** {@link decodeValues} for `inWorker`. */
export function decodeBase64Values(schema: Schema, payloads: readonly string[]): DecodedValue[] {
  return decodeValues(
    schema,
    payloads.map((payload) => Buffer.from(payload, 'base64')),
  );
}

export function decoderOf(schema: Schema): Decode {
  if (schema.type === 'KEY_VALUE') return keyValueDecoder(schema);
  if (schema.type === 'AVRO') {
    const type = parseAvro(schema.data);
    return (bytes, budget) => decodeAvro(type, bytes, budget);
  }
  if (schema.type === 'PROTOBUF' || schema.type === 'PROTOBUF_NATIVE') {
    const type = protobufTypeOf(schema);
    return (bytes, budget) => decodeProtobuf(type, bytes, budget);
  }
  return (bytes) => {
    if (schema.type === 'STRING' || schema.type === 'JSON') return bytes.toString();
    const [size, read] = fixedSizeTypes.get(schema.type) ?? [];
    if (read === undefined) throw new RangeError(`${schema.type} values cannot be shown as text`);
    if (bytes.length !== size) throw new RangeError(`a ${schema.type} value has ${size} bytes, not ${bytes.length}`);
    return String(read(bytes));
  };
}

/** Decodes the value. Earlier releases stored it alone when it was published over REST, even under an inline schema. */
function keyValueDecoder(schema: Schema): Decode {
  const decode = decoderOf(partsOf(schema).value);
  return isInline(schema) ? (bytes, budget) => decode(inlineValueOf(bytes) ?? bytes, budget) : decode;
}

const fixedSizeTypes = new Map<string, readonly [bytes: number, read: (bytes: Buffer) => unknown]>([
  ['BOOLEAN', [1, (bytes) => bytes[0] !== 0]],
  ['INT8', [1, (bytes) => bytes.readInt8()]],
  ['INT16', [2, (bytes) => bytes.readInt16BE()]],
  ['INT32', [4, (bytes) => bytes.readInt32BE()]],
  ['FLOAT', [4, (bytes) => shortestFloat(bytes.readFloatBE())]],
  ['DOUBLE', [8, (bytes) => bytes.readDoubleBE()]],
  ...['INT64', 'DATE', 'TIME', 'TIMESTAMP'].map((type) => [type, [8, (bytes: Buffer) => bytes.readBigInt64BE()]] as const),
]);
