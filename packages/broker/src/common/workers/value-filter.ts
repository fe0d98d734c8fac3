import { isUtf8 } from 'node:buffer';
import { type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import type { ScanConditions } from '../contract/scan.ts';
import type { Schema } from '../contract/schemas.ts';
import { withoutComments } from '../schemas/schema-json.ts';
import { type DecodedValue, decodeValues } from '../schemas/value-decoder.ts';

export interface ValueQuery {
  readonly schema: Schema | undefined;
  readonly field: ScanConditions['field'];
  /** For each payload its length, and the lower-case text that it must contain, if any. */
  readonly values: readonly (readonly [length: number, text: string | undefined])[];
}

export type Verdict = { readonly decoded: DecodedValue | undefined } | 'no match' | 'unreadable';

/** A larger document is not parsed. */
const jsonValuesMax = 1_000_000;
/** Their payloads are the text. */
const textTypes = ['STRING', 'JSON', 'BYTES', 'NONE'];

/** Decodes and filters payloads, which follow each other in `bytes`. A task for `inWorker`. */
export function filterValues({ schema, field, values }: ValueQuery, bytes: Buffer): Verdict[] {
  let end = 0;
  const payloads = values.map(([length]) => {
    end += length;
    return bytes.subarray(end - length, end);
  });
  const decodedValues = schema === undefined || textTypes.includes(schema.type) ? [] : decodeValues(schema, payloads);
  const path = field && pathOf(field.path);
  const query = { value: field?.value, ...avroNamesIn(field && schema) };
  return payloads.map((payload, index) => {
    const decoded = decodedValues[index];
    const wanted = values[index]?.[1];
    if (wanted === undefined && path === undefined) return { decoded };
    const text = decoded !== undefined && 'text' in decoded ? decoded.text : payload.toString();
    const isText = decoded === undefined ? isUtf8(payload) : 'text' in decoded;
    if (wanted !== undefined && !text.toLowerCase().includes(wanted)) return isText ? 'no match' : 'unreadable';
    if (path === undefined) return { decoded };
    const json = isText ? jsonIn(text) : undefined;
    if (json === undefined) return 'unreadable';
    return hasField(json, path, query) ? { decoded } : 'no match';
  });
}

/** The steps of `lines[0].article`, `lines.0.article` or `$.lines[*].article`. */
export function pathOf(path: string): string[] {
  const steps = path
    .replace(/^\$(?=[.[])/, '')
    .replaceAll(/\[(\d+|\*?)\]/g, '.$1')
    .split('.');
  return steps.filter((step) => step !== '' && step !== '*');
}

function jsonIn(text: string): LiteralJson | undefined {
  try {
    return parseLiteralJson(text, jsonValuesMax);
  } catch (error) {
    if ((error as Error).name === 'JsonSyntaxError') return undefined;
    throw error;
  }
}

interface AvroNames {
  /** Avro's JSON wraps the value of a union in its type's name, as in `{"string": "Oslo"}`. A path may leave these names out. */
  readonly branches: ReadonlySet<string>;
  /** The fields that hold decimals, which are decoded as strings. */
  readonly decimals: ReadonlySet<string>;
}

interface FieldQuery extends AvroNames {
  readonly value: string | undefined;
  readonly isDecimal?: boolean;
}

/** An array matches if any of its items does, unless the next step is an index. */
function hasField(json: LiteralJson | undefined, path: readonly string[], query: FieldQuery): boolean {
  const { value, branches } = query;
  const [step, ...rest] = path;
  if (json === undefined || (step === undefined && value === undefined)) return json !== undefined;
  if (Array.isArray(json))
    return /^\d+$/.test(step ?? '') ? hasField(json[Number(step)], rest, query) : json.some((item) => hasField(item, path, query));
  if (json instanceof Map) {
    if (step !== undefined && json.has(step)) return hasField(json.get(step), rest, query.decimals.has(step) ? { ...query, isDecimal: true } : query);
    const [[name = '', inner] = []] = json;
    return json.size === 1 && branches.has(name.replace(/.*\./, '')) && hasField(inner, path, query);
  }
  if (step !== undefined) return false;
  if (query.isDecimal && typeof json === 'string') return canonical(json) === canonical(value as string);
  return json instanceof NumberText ? isSameNumber(json.text, value as string) : String(json) === value;
}

function avroNamesIn(schema: Schema | undefined): AvroNames {
  const decimals = new Set<string>();
  if (schema?.type !== 'AVRO' && schema?.type !== 'KEY_VALUE') return { branches: new Set(), decimals };
  const branches = new Set(['boolean', 'int', 'long', 'float', 'double', 'bytes', 'string', 'array', 'map']);
  const decimalTypes = new Set<string>();
  const simple = (name: unknown): string => String(name).replace(/.*\./, '');
  /** Returns whether a type or field holds decimals, other than in a record. */
  const visit = (json: LiteralJson | undefined): boolean => {
    if (Array.isArray(json)) return json.map(visit).includes(true);
    if (!(json instanceof Map)) return decimalTypes.has(simple(json));
    const inner = Array.from(json, ([key, part]) => visit(part) && ['type', 'items', 'values'].includes(key));
    const isDecimal = inner.includes(true) || ['decimal', 'big-decimal'].includes(json.get('logicalType') as string);
    const isNamedType = ['record', 'enum', 'fixed'].includes(json.get('type') as string);
    if (isNamedType) branches.add(simple(json.get('name')));
    if (isDecimal && json.has('name')) (isNamedType ? decimalTypes : decimals).add(simple(json.get('name')));
    return isDecimal;
  };
  visit(jsonIn(withoutComments(schema.data)));
  return { branches, decimals };
}

/** One text for all spellings of a number, without rounding. Anything else stays as it is. */
function canonical(text: string): string {
  const [, sign, whole, fraction = '', exponent = '0'] = /^([+-]?)(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  if (whole === undefined) return text;
  const digits = (whole + fraction).replace(/^0+/, '');
  let length = digits.length;
  while (digits[length - 1] === '0') length--;
  return length === 0 ? '0' : `${sign === '-' ? '-' : ''}0.${digits.slice(0, length)}e${digits.length - fraction.length + Number(exponent)}`;
}

/** Integers are compared by their digits, because a double would confuse large ones. */
function isSameNumber(stored: string, wanted: string): boolean {
  if (/^-?\d+$/.test(stored) && /^-?\d+$/.test(wanted)) return stored === wanted;
  return wanted.trim() !== '' && Number(stored) === Number(wanted);
}
