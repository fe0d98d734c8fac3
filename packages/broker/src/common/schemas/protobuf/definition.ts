import { describedMessage, type ProtobufField, type ProtobufType } from '@daybook/proto/internal';
import type { Schema } from '../../contract/schemas.ts';
import { withoutComments } from '../schema-json.ts';

/** Its fields are shown by their numbers. */
export const unknownMessage: ProtobufType = { fields: new Map() };

/**
 * The message of a `PROTOBUF_NATIVE` or `PROTOBUF` schema, as far as the schema tells. The Avro definition of the latter has no
 * field numbers: Pulsar's Java client lists those of the top-level fields in a property.
 */
export function protobufTypeOf({ type, data, properties }: Schema): ProtobufType {
  try {
    if (type === 'PROTOBUF') {
      const listed = JSON.parse(properties.__PARSING_INFO__ ?? '[]') as readonly Readonly<Record<string, unknown>>[];
      return { fields: new Map(listed.map((field) => [Number(field.number), listedField(field)])) };
    }
    const { fileDescriptorSet, rootMessageTypeName } = JSON.parse(withoutComments(data));
    return describedMessage(Buffer.from(String(fileDescriptorSet), 'base64'), String(rootMessageTypeName)) ?? unknownMessage;
  } catch {
    // Nothing validates the property, and earlier releases did not validate descriptors.
    return unknownMessage;
  }
}

function listedField({ name, type, label }: Readonly<Record<string, unknown>>): ProtobufField {
  return { name: String(name), type: String(type), isRepeated: label === 'LABEL_REPEATED' };
}
