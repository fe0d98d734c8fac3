import type { TopicName } from '@daybook/proto';
import { type LiteralJson, NumberText, type OutgoingMessage, parseJson, parseLiteralJson, stringifyJson } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { inSlices, mapInSteps } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { parseOffsetTime } from '../../common/codecs/iso-time.ts';
import { idempotencyDigest, idempotencyProperty } from '../../common/contract/idempotency.ts';
import { type Schema, type StoredSchema, schemaVersionBytes } from '../../common/contract/schemas.ts';
import type { Caller } from '../../common/contract/topic.ts';
import type { Work } from '../../common/contract/work.ts';
import { schemaErrors } from '../../common/schemas/errors.ts';
import { schemaJsonLimits, withoutComments } from '../../common/schemas/schema-json.ts';
import type { EncodedTexts } from '../../common/schemas/value-encoder.ts';
import { inWorker, inWorkerIfLarge } from '../../common/workers/in-worker.ts';
import type { RoutedMessage } from '../routing/partition-router.ts';
import { versionOfClientSchema } from '../shared/client-schema.ts';
import type { JsonSchema } from './route.ts';

/** Without what its producer says. */
export type Publishable = Omit<OutgoingMessage, 'sequenceId' | 'publishTimeMs'> & {
  readonly ownSequenceId: bigint | undefined;
  readonly idempotencyKey: string | undefined;
};

const text = (name: string): JsonSchema => ({ type: ['string', 'null'], description: `${name} must be a string` });
/** These list the types that are refused, because the validator has no type that matches a bigint. */
const number = (name: string): JsonSchema => ({
  not: { type: ['object', 'array', 'boolean'] },
  description: `${name} must be an integer or a string`,
});
const scalar = (name: string, ...refused: string[]): JsonSchema => ({
  not: { type: ['object', 'array', ...refused] },
  description: `${name} must be a string, a number or a boolean`,
});

/** Pulsar's ProducerMessages. */
export const givenMessages: JsonSchema = {
  type: 'object',
  description: 'the body must be {"messages": [{"payload": "a string", "key": "a string", "properties": {}}]}',
  required: ['messages'],
  properties: {
    producerName: text('producerName'),
    keySchema: text('keySchema'),
    valueSchema: text('valueSchema'),
    schemaVersion: number('schemaVersion'),
    messages: {
      type: 'array',
      items: {
        type: 'object',
        required: ['payload'],
        description: 'each message must be an object with a payload',
        properties: {
          payload: scalar('payload', 'null'),
          key: scalar('key'),
          properties: {
            type: ['object', 'null'],
            additionalProperties: scalar('a property', 'null'),
            description: 'properties must be an object of strings, numbers or booleans',
          },
          eventTime: number('eventTime'),
          sequenceId: number('sequenceId'),
          idempotencyKey: text('idempotencyKey'),
          deliverAt: number('deliverAt'),
          deliverAfterMs: number('deliverAfterMs'),
          replicationClusters: { type: ['array', 'null'], items: { type: 'string' }, description: 'replicationClusters must be an array of strings' },
          disableReplication: { type: ['boolean', 'null'], description: 'disableReplication must be a boolean' },
        },
      },
    },
  },
};

type Numeric = number | bigint | string | null;

export interface GivenMessage {
  readonly payload: string;
  readonly key?: string | null;
  readonly properties?: Readonly<Record<string, string>> | null;
  /** ms since 1970, or a time with its offset. */
  readonly eventTime?: Numeric;
  readonly sequenceId?: Numeric;
  readonly idempotencyKey?: string | null;
  readonly deliverAt?: Numeric;
  readonly deliverAfterMs?: Numeric;
  readonly replicationClusters?: readonly string[] | null;
  readonly disableReplication?: boolean | null;
}

export interface GivenMessages {
  readonly producerName?: string | null;
  /** SchemaInfo as a text of JSON. */
  readonly keySchema?: string | null;
  readonly valueSchema?: string | null;
  readonly schemaVersion?: Numeric;
  readonly messages: readonly GivenMessage[];
}

function idempotencyKeyOf({ idempotencyKey, properties }: GivenMessage): string | undefined {
  return idempotencyKey ?? properties?.[idempotencyProperty]?.toString();
}

function storedProperties({ properties }: GivenMessage): Readonly<Record<string, string>> | undefined {
  if (properties?.[idempotencyProperty] === undefined) return properties ?? undefined;
  return Object.fromEntries(Object.entries(properties).filter(([name]) => name !== idempotencyProperty));
}

/** What chooses a message's partition. */
export function routedFormOf(given: GivenMessage, caller: Caller): RoutedMessage {
  const idempotencyKey = idempotencyKeyOf(given);
  return {
    partitionKey: given.key ?? undefined,
    idempotencyDigest: idempotencyKey ? idempotencyDigest(caller, idempotencyKey) : undefined,
    ownSequenceId: /^\d+$/.test(String(given.sequenceId)) ? BigInt(String(given.sequenceId)) : undefined,
  };
}

/** Turns numbers and booleans in payloads, keys and properties into strings, spelled as in `source`: 1.50 stays "1.50". */
export function withScalarsAsText(body: GivenMessages, source: () => string): GivenMessages {
  const isText = ({ payload, key, properties }: GivenMessage): boolean =>
    [payload, key ?? '', ...Object.values(properties ?? {})].every((value) => typeof value === 'string');
  if (body.messages.every(isText)) return body;
  type Members = Map<string, LiteralJson>;
  const literals = (parseLiteralJson(source(), Number.POSITIVE_INFINITY) as Members).get('messages') as Members[];
  const spelled = (value: LiteralJson | undefined): string => (value instanceof NumberText ? value.text : String(value));
  const messages = literals.map((literal, index) => ({
    ...body.messages[index],
    payload: spelled(literal.get('payload')),
    key: (literal.get('key') ?? null) === null ? null : spelled(literal.get('key')),
    properties: Object.fromEntries(Array.from((literal.get('properties') as Members | null) ?? [], ([name, value]) => [name, spelled(value)])),
  }));
  return { ...body, messages };
}

/** The schema that the body names, or brings; else the topic's own; else none. */
export async function schemaFor(
  broker: BrokerApi,
  name: TopicName,
  { schemaVersion, keySchema, valueSchema }: GivenMessages,
  caller: Caller,
): Promise<StoredSchema | undefined> {
  const wanted = wholeNumber(schemaVersion);
  const isNamed = wanted !== undefined && wanted >= 0n;
  const given = isNamed ? undefined : givenSchema(keySchema, valueSchema);
  if (given !== undefined) {
    const topic = { name, policies: await broker.directory.topicPolicies(name) };
    return { ...given, version: await versionOfClientSchema(broker, topic, given, caller), timestampMs: 0 };
  }
  const found = await broker.schemas.find(name, isNamed ? Number(wanted) : undefined);
  if (found === undefined && isNamed) throw schemaErrors.NOT_FOUND();
  return found;
}

const textSchema: Schema = { type: 'STRING', data: '', properties: {} };

/** Pulsar's Python client gives a STRING schema the definition `null`, which means the same as none. */
export function withoutNullDefinition(schema: Schema): Schema {
  return schema.type === 'STRING' && schema.data === 'null' ? { ...schema, data: '' } : schema;
}

function givenSchema(keySchema: string | null | undefined, valueSchema: string | null | undefined): Schema | undefined {
  if (!keySchema) return valueSchema ? schemaIn(valueSchema) : undefined;
  const key = schemaIn(keySchema);
  const value = valueSchema ? schemaIn(valueSchema) : textSchema;
  const definition = ({ data }: Schema) => (data === '' ? '""' : withoutComments(data));
  return {
    type: 'KEY_VALUE',
    data: `{"key":${definition(key)},"value":${definition(value)}}`,
    properties: { 'key.schema.type': key.type, 'value.schema.type': value.type, 'kv.encoding.type': 'SEPARATED' },
  };
}

/** `{"type", "schema", "properties"}`; Pulsar's tools write the definition in base64. */
function schemaIn(info: string): Schema {
  try {
    const { type, schema, properties } = parseJson(info, schemaJsonLimits) as {
      type?: unknown;
      schema?: unknown;
      properties?: Schema['properties'] | null;
    };
    const data = typeof schema === 'string' ? schema : schema === undefined || schema === null ? '' : stringifyJson(schema);
    const isPlain = data === '' || data === 'null' || /^\s*[{["/]/.test(data);
    return withoutNullDefinition({
      type: String(type),
      data: isPlain ? data : Buffer.from(data, 'base64').toString('utf8'),
      properties: properties ?? {},
    });
  } catch (error) {
    throw schemaErrors.INVALID('expected a string that contains {"type": "AVRO", "schema": "the definition", "properties": {}}', { cause: error });
  }
}

/** Reads messages for a topic with this schema, or as text without one; one that is wrong becomes its error. */
export async function readMessages(
  work: Work,
  stored: StoredSchema | undefined,
  messages: readonly GivenMessage[],
): Promise<(Publishable | Error)[]> {
  const schema = stored ?? textSchema;
  const texts = messages.map(({ payload, key }) => [payload, key ?? undefined] as const);
  const parsedBytes = texts.reduce((sum, [payload]) => sum + (schema.type === 'STRING' ? 0 : payload.length), 0);
  // Avro's defaults can make even a short value costly.
  const encoded = await (schema.type === 'AVRO' || schema.type === 'KEY_VALUE'
    ? inWorker(work, 'encodeMessages', schema, texts)
    : inWorkerIfLarge(work, parsedBytes, 'encodeMessages', schema, texts));
  const schemaVersion = stored && schemaVersionBytes(BigInt(stored.version));
  const read = (given: GivenMessage, one: EncodedTexts): Publishable | Error => {
    if ('fault' in one) return new DaybookError(schemaErrors.VALUE_INVALID.code, 'never', one.fault);
    try {
      return {
        payload: one.payload,
        key: one.base64Key ?? given.key ?? undefined,
        isKeyBase64: one.base64Key === undefined ? undefined : true,
        properties: storedProperties(given),
        eventTimeMs: timeOf(given.eventTime),
        deliverAtMs: deliverAtOf(given, work.clock.wallMs()),
        replicateTo: given.disableReplication ? ['__local__'] : (given.replicationClusters ?? undefined),
        ownSequenceId: wholeNumber(given.sequenceId),
        idempotencyKey: idempotencyKeyOf(given),
        schemaVersion,
      };
    } catch (error) {
      if (error instanceof Error) return error;
      throw error;
    }
  };
  return inSlices(
    work.clock,
    work.owner,
    mapInSteps(messages, 500, (given, index) => read(given, encoded[index] as EncodedTexts)),
  );
}

function deliverAtOf({ deliverAt, deliverAfterMs }: GivenMessage, nowMs: number): number | undefined {
  const after = Number(wholeNumber(deliverAfterMs) ?? 0);
  if (after > 0) return Math.min(Number.MAX_SAFE_INTEGER, nowMs + after);
  const at = Number(wholeNumber(deliverAt) ?? 0);
  return at > 0 ? Math.min(Number.MAX_SAFE_INTEGER, at) : undefined;
}

function timeOf(value: Numeric | undefined): number | undefined {
  if (typeof value !== 'string' || !/^\d+-/.test(value)) return value === undefined ? undefined : Number(wholeNumber(value) ?? 0) || undefined;
  const ms = parseOffsetTime(value);
  if (ms === undefined) throw schemaErrors.VALUE_INVALID('time with an offset', value.slice(0, 60));
  return ms;
}

/** Undefined for nothing, which tools also write as an empty text. */
function wholeNumber(value: Numeric | undefined): bigint | undefined {
  if (value === undefined || value === null || value === '') return undefined;
  try {
    const whole = BigInt(value);
    if (BigInt.asIntN(64, whole) !== whole) throw new RangeError('out of range');
    return whole;
  } catch (error) {
    throw schemaErrors.VALUE_INVALID('64-bit integer', String(value).slice(0, 60), { cause: error });
  }
}
