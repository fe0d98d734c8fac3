import { hasLoneSurrogate, parseJson, protoErrors } from '@daybook/proto';
import { decodeText, unquotedScalar } from '@daybook/runtime/text';
import { Refused } from '../shared/error-mapping.ts';
import { Unreadable } from './answer.ts';

/** Integers beyond 2^53 are bigints. */
export type JsonValue = string | number | bigint | boolean | null | JsonValue[] | { [name: string]: JsonValue };

/** `application/json` and its relatives (`application/vnd.partitioned-topic-metadata+json`), with or without parameters. */
const jsonType = /^application\/(?:[\w.!#$&^-]+\+)?json\s*(?:;|$)/i;

/** Undefined for an empty body. */
export function parseJsonBody(contentType: string | undefined, body: Buffer): JsonValue | undefined {
  const text = jsonBodyText(contentType, body);
  if (text === undefined) return undefined;
  try {
    return parseJson(text) as JsonValue;
  } catch (error) {
    if (!protoErrors.JSON_MALFORMED.is(error) && !protoErrors.JSON_TOO_DEEP.is(error)) throw error;
    // The parser quotes the text around the fault, which may be a secret.
    throw new Unreadable(error.message.replace(/, (\.\.\.)?".* is not valid JSON$/s, ''));
  }
}

/** What calls itself JSON. */
export function jsonBodyText(contentType: string | undefined, body: Buffer): string | undefined {
  const text = bodyText(body);
  if (text.trim() === '') return undefined;
  // Also when it is not said: web pages may send any text to any address, as long as they do not call it JSON.
  if (!jsonType.test(contentType?.trim() ?? '')) {
    throw new Refused(
      415,
      `${contentType === undefined ? 'A body without' : contentType.slice(0, 80)} Content-Type is not supported: send application/json`,
    );
  }
  if (hasLoneSurrogate(text)) throw new Unreadable('a string in the request body contains half a surrogate pair: send well-formed Unicode');
  return text;
}

function bodyText(body: Buffer): string {
  try {
    return decodeText(body, 'the request body');
  } catch (error) {
    throw new Unreadable((error as Error).message);
  }
}

interface BodyShape {
  readonly type?: string | readonly string[];
  readonly properties?: Readonly<Record<string, BodyShape>>;
  readonly anyOf?: readonly BodyShape[];
}

/** Reads `"4"` as 4 wherever the schema wants a number or boolean and allows no string, as Pulsar does. Changes `value` in place. */
export function unquoteScalars(value: unknown, schema: BodyShape): unknown {
  const shapes = [schema, ...(schema.anyOf ?? [])];
  if (typeof value === 'string') {
    const types = shapes.flatMap(({ type }) => type ?? []);
    return !types.includes('string') && types.some((type) => ['integer', 'number', 'boolean'].includes(type)) ? unquotedScalar(value) : value;
  }
  if (typeof value !== 'object' || value === null) return value;
  const members = value as Record<string, unknown>;
  for (const [name, shape] of shapes.flatMap(({ properties = {} }) => Object.entries(properties))) {
    if (Object.hasOwn(members, name)) members[name] = unquoteScalars(members[name], shape);
  }
  return value;
}

export function isJsonObject(value: JsonValue | undefined): value is { [name: string]: JsonValue } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
