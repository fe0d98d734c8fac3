import type { Schema } from '../contract/schemas.ts';
import { TextTooLong } from './avro/decoding.ts';
import { inlineValueOf, isInline } from './inline-pair.ts';
import { decoderOf } from './value-decoder.ts';
import { type MessageEncoder, messageEncoderOf } from './value-encoder.ts';

/** Tells binary values from their text form, and converts the latter. */
export interface PayloadCodec {
  readonly encode: MessageEncoder;
  /** Whether the bytes are a value of the schema already. */
  isEncoded(payload: Buffer): boolean;
}

const textTypes = ['STRING', 'BYTES', 'NONE'];

/** Undefined if any bytes will do. Throws `SCHEMA_UNWRITABLE` for a type without a text form, and `SCHEMA_INVALID`. */
export async function payloadCodecOf(schema: Schema): Promise<PayloadCodec | undefined> {
  if (textTypes.includes(schema.type)) return undefined;
  const encode = await messageEncoderOf(schema);
  const decode = decoderOf(schema);
  const isEncoded = (payload: Buffer): boolean => {
    try {
      const text = decode(payload, { left: 1_000_000 });
      if (schema.type === 'JSON') JSON.parse(text);
      return !isInline(schema) || inlineValueOf(payload) !== undefined;
    } catch (error) {
      return error instanceof TextTooLong;
    }
  };
  return { encode, isEncoded };
}
