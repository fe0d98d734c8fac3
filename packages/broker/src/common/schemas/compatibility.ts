import { createHash } from 'node:crypto';
import { parseJson, parseLiteralJson, stringifyJson } from '@daybook/proto';
import { definesMessage } from '@daybook/proto/internal';
import type { Schema, SchemaStrategy } from '../contract/schemas.ts';
import { canonicalForm } from './avro/canonical-form.ts';
import { parseAvro } from './avro/definition.ts';
import { readingProblem } from './avro/resolution.ts';
import { schemaErrors } from './errors.ts';
import { canonicalJson, schemaJsonLimits, withoutComments } from './schema-json.ts';

/** Described in Avro's language, also where messages are JSON or protobuf. */
const withAvro: ReadonlySet<string> = new Set(['AVRO', 'JSON', 'PROTOBUF']);
/** Nothing is to be defined. */
const plain: ReadonlySet<string> = new Set([
  ...['NONE', 'BYTES', 'STRING', 'BOOLEAN', 'INT8', 'INT16', 'INT32', 'INT64', 'FLOAT', 'DOUBLE'],
  ...['DATE', 'TIME', 'TIMESTAMP', 'INSTANT', 'LOCAL_DATE', 'LOCAL_TIME', 'LOCAL_DATE_TIME'],
]);
export const schemaTypes: readonly string[] = [...withAvro, ...plain, 'KEY_VALUE', 'PROTOBUF_NATIVE', 'EXTERNAL'];

/** `SCHEMA_INVALID` when it does not define what its type wants. */
export async function checkSchema(schema: Schema): Promise<void> {
  const { type, data } = schema;
  if (plain.has(type)) {
    if (data !== '' && type !== 'NONE' && type !== 'BYTES') throw schemaErrors.INVALID(`${type} needs no definition: leave it empty`);
  } else if (withAvro.has(type)) {
    if (jsonSchemaIn(schema) === undefined) parseAvro(data);
  } else if (type === 'KEY_VALUE') {
    for (const part of Object.values(partsOf(schema))) await checkSchema(part);
  } else if (type === 'PROTOBUF_NATIVE') {
    checkDescriptors(schema);
  } else if (type !== 'EXTERNAL') {
    throw schemaErrors.INVALID(`type must be one of ${schemaTypes.join(', ')}`);
  }
}

/** Equivalent schemas have the same one. */
export function identityDigest(schema: Schema): string {
  return createHash('sha256').update(`${schema.type} `).update(identityOf(schema)).digest('base64');
}

function identityOf(schema: Schema): string {
  const { type, data, properties } = schema;
  try {
    if (withAvro.has(type) && jsonSchemaIn(schema) === undefined) return canonicalForm(parseAvro(data));
    if (type !== 'KEY_VALUE') return data && canonicalJson(parseLiteralJson(data));
    const { key, value } = partsOf(schema);
    return JSON.stringify([properties['kv.encoding.type'] ?? 'INLINE', key.type, identityOf(key), value.type, identityOf(value)]);
  } catch {
    // A malformed definition is equivalent only to itself.
    return data;
  }
}

/** Why a schema must not follow those that are there, the oldest first; undefined when it may. */
export async function objectionTo(schema: Schema, versions: readonly Schema[], strategy: SchemaStrategy): Promise<string | undefined> {
  // A producer of plain bytes registers NONE, which promises nothing.
  const earlier = versions.filter(({ type }) => type !== 'NONE');
  if (strategy === 'ALWAYS_COMPATIBLE' || earlier.length === 0) return undefined;
  if (strategy === 'ALWAYS_INCOMPATIBLE') return 'this topic accepts no schema changes (ALWAYS_INCOMPATIBLE)';
  const [direction, isTransitive] = strategy.split('_') as ['BACKWARD' | 'FORWARD' | 'FULL', string?];
  for (const before of isTransitive === undefined ? earlier.slice(-1) : [...earlier].reverse()) {
    const problem =
      (direction === 'FORWARD' ? undefined : await problemOf({ reader: schema, writer: before })) ??
      (direction === 'BACKWARD' ? undefined : await problemOf({ reader: before, writer: schema }));
    if (problem !== undefined) return `${problem} (${strategy})`;
  }
  return undefined;
}

async function problemOf({ reader, writer }: { reader: Schema; writer: Schema }): Promise<string | undefined> {
  const { type } = reader;
  if (type !== writer.type) return `${writer.type} cannot be read as ${type}`;
  const readJson = jsonSchemaIn(reader);
  const writtenJson = jsonSchemaIn(writer);
  if (readJson && writtenJson) return readJson.id === writtenJson.id ? undefined : 'the JSON Schemas have different ids';
  // As in Pulsar, a topic may change between the two forms.
  if (readJson || writtenJson) return undefined;
  if (withAvro.has(type)) return readingProblem({ reader: parseAvro(reader.data), writer: parseAvro(writer.data) });
  if (type === 'PROTOBUF_NATIVE') {
    const read = rootMessageOf(reader);
    const written = rootMessageOf(writer);
    return read === written ? undefined : `the message ${written} cannot be read as ${read}`;
  }
  if (type !== 'KEY_VALUE') return undefined;
  const read = partsOf(reader);
  const written = partsOf(writer);
  return (await problemOf({ reader: read.key, writer: written.key })) ?? (await problemOf({ reader: read.value, writer: written.value }));
}

/** Of a key and a value: `{"key": ..., "value": ...}`; their types are in the properties. */
export function partsOf({ data, properties }: Schema): Readonly<Record<'key' | 'value', Schema>> {
  const both = objectIn(data, '{"key": ..., "value": ...}');
  const part = (name: 'key' | 'value'): Schema => {
    const definition = both[name] ?? '';
    const isText = typeof definition === 'string';
    const type = properties[`${name}.schema.type`] ?? (isText ? 'STRING' : 'JSON');
    // A text is either a whole definition in quotes or the Avro definition of a primitive type, such as "string".
    const isQuoted = isText && !(withAvro.has(type) && /^\w+$/.test(definition));
    return { type, data: isQuoted ? definition : stringifyJson(definition), properties: {} };
  };
  return { key: part('key'), value: part('value') };
}

/** Early Pulsar clients describe JSON messages in JSON Schema. Undefined for an Avro definition. */
export function jsonSchemaIn({ type, data }: Schema): { readonly id?: unknown } | undefined {
  if (type !== 'JSON') return undefined;
  try {
    const root = objectIn(data, 'a JSON Schema');
    const { items } = root;
    // An array's items are a JSON Schema too, and need not be given.
    const type = root.type === 'array' ? (items === undefined ? 'any' : (items as { type?: unknown } | null)?.type) : root.type;
    return ['object', 'number', 'integer', 'any'].includes(type as string) ? root : undefined;
  } catch {
    return undefined;
  }
}

function checkDescriptors(schema: Schema): void {
  const fullName = rootMessageOf(schema);
  const { fileDescriptorSet, rootFileDescriptorName: fileName } = objectIn(schema.data, 'descriptors');
  if (typeof fileDescriptorSet !== 'string' || typeof fileName !== 'string')
    throw schemaErrors.INVALID('fileDescriptorSet or rootFileDescriptorName is missing');
  try {
    if (definesMessage(Buffer.from(fileDescriptorSet, 'base64'), { fileName, fullName })) return;
  } catch (cause) {
    throw schemaErrors.INVALID('fileDescriptorSet is not a serialized FileDescriptorSet in base64', { cause });
  }
  throw schemaErrors.INVALID(`fileDescriptorSet has no message ${fullName.slice(0, 100)} in ${fileName.slice(0, 100)}`);
}

function rootMessageOf({ data }: Schema): string {
  const { rootMessageTypeName: name } = objectIn(data, '{"fileDescriptorSet", "rootMessageTypeName", "rootFileDescriptorName"}');
  if (typeof name !== 'string') throw schemaErrors.INVALID('rootMessageTypeName is missing');
  return name;
}

function objectIn(data: string, shape: string): Readonly<Record<string, unknown>> {
  let parsed: unknown;
  try {
    parsed = parseJson(withoutComments(data), schemaJsonLimits);
  } catch {
    parsed = undefined;
  }
  if (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed)) return parsed as Record<string, unknown>;
  throw schemaErrors.INVALID(`expected ${shape}`);
}
