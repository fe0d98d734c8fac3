import { parseJson, stringifyJson } from '@daybook/proto';
import { readInputFile, strictJson, textErrors } from '@daybook/runtime/text';

type Members = Readonly<Record<string, unknown>>;

/** The body of the REST call. */
export interface SchemaBody {
  readonly type: string;
  readonly schema: string;
  readonly properties: unknown;
}

/** The file holds no schema that Daybook takes. */
class Unusable extends Error {}

const avroNeeded =
  'it is not an Avro definition in JSON: {"type": "record", "name": ..., "fields": [...]}. ' +
  'Types AVRO and JSON both need one; JSON Schema, .proto and Avro IDL files are not read';

/** Reads a bare Avro definition, or one wrapped by Daybook, pulsar-admin or a Kafka schema registry. Throws `TEXT_…`. */
export function readSchemaFile(file: string, askedType: string | undefined): SchemaBody {
  const asked = askedType?.toUpperCase();
  try {
    const body = bodyOf(strictJson(readInputFile(file), file), asked ?? 'AVRO');
    if (asked !== undefined && asked !== body.type) throw new Unusable(`its type is ${body.type}, but --type is ${askedType}`);
    return body;
  } catch (error) {
    if (/\.(proto|avdl|xsd)$/i.test(file) && textErrors.MALFORMED.is(error)) throw textErrors.UNREADABLE(file, avroNeeded);
    throw error instanceof Unusable ? textErrors.UNREADABLE(file, error.message) : error;
  }
}

const isMembers = (json: unknown): json is Members => typeof json === 'object' && json !== null && !Array.isArray(json);
const parsed = (text: string): unknown => parseJson(text, { depthMax: 500, lengthMax: text.length });
const definitionText = (json: unknown): string => (typeof json === 'string' ? json : json == null ? '' : stringifyJson(json));

/** Pulsar's schema types are upper case, and Avro's are lower case. */
function isPulsarSchema({ type, schema, data }: Members): boolean {
  return typeof type === 'string' && ((schema ?? data) !== undefined || /^[A-Z\d_]+$/.test(type));
}

function isWrapper(json: unknown): json is Members {
  return (
    isMembers(json) &&
    (isPulsarSchema(json) || (json.type === undefined && ['schemaInfo', 'schema', 'SchemaDefinition'].some((name) => name in json)))
  );
}

function bodyOf(text: string, bareType: string): SchemaBody {
  const json = parsed(text);
  // A definition in quotes, as jq prints a member without -r.
  if (typeof json === 'string' && /^\s*[{[]/.test(json)) return bodyOf(strictJson(json, 'the definition'), bareType);
  const versions = isMembers(json) ? (json.getSchemaResponses ?? [json]) : json;
  if (Array.isArray(versions) && versions.length > 0 && versions.every(isWrapper)) {
    if (versions.length > 1) throw new Unusable(`it holds ${versions.length} schema versions: upload them one at a time, oldest first`);
    return unwrapped(versions[0] as Members, bareType);
  }
  if (isJsonSchema(json) || (isMembers(json) && json.type === undefined)) throw new Unusable(avroNeeded);
  return { type: bareType, schema: text.trim(), properties: {} };
}

function unwrapped(wrapper: Members, bareType: string): SchemaBody {
  if (isMembers(wrapper.schemaInfo)) return unwrapped(wrapper.schemaInfo, bareType);
  if (isPulsarSchema(wrapper)) return fromPulsar(wrapper);
  // Confluent's registry and AWS Glue. In both, JSON stands for JSON Schema.
  if (String(wrapper.schemaType ?? wrapper.DataFormat ?? 'AVRO').toUpperCase() !== 'AVRO') throw new Unusable(avroNeeded);
  if (Array.isArray(wrapper.references) && wrapper.references.length > 0)
    throw new Unusable('it refers to other subjects of the registry: put their types into the definition');
  return bodyOf(strictJson(definitionText(wrapper.schema ?? wrapper.SchemaDefinition), 'the definition'), bareType);
}

function fromPulsar({ type: given, data, schema: inline = data, schemaDefinition, properties = {} }: Members): SchemaBody {
  const type = String(given).toUpperCase();
  // With --all-version, pulsar-admin prints `schema` in base64, and its text beside it.
  const isPair = type === 'KEY_VALUE' && typeof schemaDefinition === 'string';
  const schema = isPair ? parsed(strictJson(schemaDefinition, 'the definition')) : (schemaDefinition ?? inline);
  if (type === 'AVRO' && isJsonSchema(schema)) throw new Unusable(avroNeeded);
  if (type !== 'KEY_VALUE' || !isMembers(schema) || ![schema.key, schema.value].every(isWrapper))
    return { type, schema: definitionText(schema), properties };
  // pulsar-admin prints each half as a schema of its own.
  const { key, value } = schema as Record<'key' | 'value', Members>;
  return {
    type,
    schema: stringifyJson({ key: key.schema ?? '', value: value.schema ?? '' }),
    properties: { 'key.schema.type': key.type, 'value.schema.type': value.type, ...(properties as Members) },
  };
}

function isJsonSchema(json: unknown): boolean {
  if (!isMembers(json) || ['record', 'enum', 'fixed'].includes(json.type as string)) return false;
  if (['$schema', '$ref', '$defs', 'oneOf', 'anyOf', 'allOf', 'properties'].some((name) => name in json)) return true;
  return [json.type].flat().some((type) => type === 'object' || type === 'integer' || type === 'number') || isJsonSchema(json.items);
}
