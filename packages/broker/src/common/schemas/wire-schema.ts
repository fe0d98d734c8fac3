import { partitionedTopicOf, type TopicName, type WireSchema } from '@daybook/proto';
import type { Schema } from '../contract/schemas.ts';
import { partsOf } from './compatibility.ts';
import { schemaErrors } from './errors.ts';
import { encodeInlinePair } from './inline-pair.ts';

const withDefinition: ReadonlySet<string> = new Set(['AVRO', 'JSON', 'PROTOBUF', 'PROTOBUF_NATIVE']);

/** Undefined for plain bytes, and for a consumer that takes any schema. */
export function storedForm(wire: WireSchema | undefined): Schema | undefined {
  if (wire?.type === undefined || wire.type === 'NONE' || wire.type === 'AUTO_CONSUME') return undefined;
  const { type } = wire;
  if (type === 'UNKNOWN') throw schemaErrors.INVALID('its type is newer than this broker');
  const bytes = Buffer.from(wire.schemaData);
  const properties = Object.fromEntries((wire.properties ?? []).map(({ key, value }) => [key, value]));
  if (type !== 'KEY_VALUE') return { type, data: withDefinition.has(type) || type === 'EXTERNAL' ? bytes.toString('utf8') : '', properties };
  // On the wire: two definitions with their lengths, where -1 means empty. Stored: the JSON of the REST API.
  let at = 0;
  const [key, value] = ['key', 'value'].map((part) => {
    if (at + 4 > bytes.length) throw schemaErrors.INVALID('the key-value schema is truncated');
    const start = at + 4;
    at = start + Math.max(0, bytes.readInt32BE(at));
    return (withDefinition.has(properties[`${part}.schema.type`] ?? 'JSON') && bytes.toString('utf8', start, at)) || '""';
  });
  return { type, data: `{"key":${key},"value":${value}}`, properties };
}

export function wireForm(name: TopicName, schema: Schema): WireSchema {
  const parts = schema.type === 'KEY_VALUE' ? partsOf(schema) : undefined;
  return {
    name: `${name.namespaceName}/${partitionedTopicOf(name).local}`,
    type: schema.type === 'BYTES' ? 'NONE' : (schema.type as WireSchema['type']),
    schemaData: parts ? encodeInlinePair(Buffer.from(parts.key.data), Buffer.from(parts.value.data)) : Buffer.from(schema.data),
    properties: Object.entries(schema.properties).map(([key, value]) => ({ key, value })),
  };
}
