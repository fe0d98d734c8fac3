import { type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import { exactInteger, fitsFloat } from '../schema-json.ts';
import type { AvroType, AvroTypeOf } from './definition.ts';
import { unmetLogicalType } from './logical-types.ts';

/* A schema of the type `JSON` describes ordinary JSON by an Avro definition: a union value does not name its branch. */

/** Unions of records try each branch, which can take exponential time. */
const visitsPerCharacterMax = 20;

/** Throws if typed consumers could not read the text. The error names the field at fault. */
export function checkPlainJson(type: AvroType, text: string): void {
  // The literal parser keeps the digits of numbers, but ignores trailing content.
  JSON.parse(text);
  const fault = new Checker(1000 + visitsPerCharacterMax * text.length).fault(type, parseLiteralJson(text, Number.POSITIVE_INFINITY), 'value');
  if (fault !== undefined) throw new RangeError(fault);
}

class Checker {
  #visitsLeft: number;

  constructor(visitsMax: number) {
    this.#visitsLeft = visitsMax;
  }

  fault(type: AvroType, json: LiteralJson, path: string): string | undefined {
    if (--this.#visitsLeft < 0) throw new RangeError('the value is too ambiguous to check against the unions of the schema');
    const unmet = typeof json === 'string' ? unmetLogicalType(type, json) : undefined;
    if (unmet !== undefined) return `${path} must be ${unmet}`;
    // Each JSON library has its own forms for dates, decimals and other mapped types.
    if (json !== null && (type.members.has('logicalType') || type.members.has('java-class'))) return undefined;
    if (type.kind === 'record' && json instanceof Map) return this.#recordFault(type, json, path);
    if (type.kind === 'array' && Array.isArray(json)) return this.#itemsFault(type.element, json.entries(), path);
    if (type.kind === 'map' && json instanceof Map) return this.#itemsFault(type.element, json, path);
    if (type.kind === 'union') return this.#unionFault(type, json, path);
    return isScalarOf(type, json) ? undefined : `${path} must be ${expected(type)}`;
  }

  /** Consumers ignore an extra member, unless it is a misspelling of a field that is missing. */
  #recordFault({ fields }: AvroTypeOf<'record'>, json: ReadonlyMap<string, LiteralJson>, path: string): string | undefined {
    const missing = fields.filter(({ name }) => !json.has(name));
    if (missing.length > 0 && fields.length - missing.length < json.size) {
      const names = new Set(fields.map(({ name }) => name));
      const unknown = [...json.keys()].find((name) => !names.has(name)) ?? '';
      return `${path}.${unknown.slice(0, 60)} is not a field of the schema, and ${path}.${missing[0]?.name} is missing`;
    }
    const required = missing.find(({ type, members }) => !members.has('default') && !isNullable(type));
    if (required !== undefined) return `${path}.${required.name} must be present`;
    for (const { name, type } of fields) {
      const given = json.get(name);
      const fault = given === undefined ? undefined : this.fault(type, given, `${path}.${name}`);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }

  #itemsFault(type: AvroType, items: Iterable<[string | number, LiteralJson]>, path: string): string | undefined {
    for (const [key, item] of items) {
      const fault = this.fault(type, item, `${path}[${String(key).slice(0, 60)}]`);
      if (fault !== undefined) return fault;
    }
    return undefined;
  }

  #unionFault(type: AvroTypeOf<'union'>, json: LiteralJson, path: string): string | undefined {
    if (json === null && isNullable(type)) return undefined;
    const branches = type.branches.filter(({ kind }) => kind !== 'null');
    if (branches.length === 1) return this.fault(branches[0] as AvroType, json, path);
    return branches.some((branch) => this.fault(branch, json, path) === undefined) ? undefined : `${path} must be ${expected(type)}`;
  }
}

function isNullable(type: AvroType): boolean {
  return type.kind === 'null' || (type.kind === 'union' && type.branches.some(({ kind }) => kind === 'null'));
}

function isScalarOf(type: AvroType, json: LiteralJson): boolean {
  switch (type.kind) {
    case 'null':
      return json === null;
    case 'boolean':
      return typeof json === 'boolean';
    case 'int':
    case 'long': {
      const value = json instanceof NumberText ? exactInteger(json) : undefined;
      return value !== undefined && BigInt.asIntN(type.kind === 'int' ? 32 : 64, value) === value;
    }
    case 'float':
    case 'double':
      return (json instanceof NumberText && fitsFloat(json.text, type.kind)) || json === 'NaN' || json === 'Infinity' || json === '-Infinity';
    case 'enum':
      return typeof json === 'string' && type.symbols.includes(json);
    case 'string':
    case 'bytes':
    case 'fixed':
      return typeof json === 'string';
    case 'record':
      // Java describes an `Object` or a `Date` as a record without fields.
      return type.fields.length === 0;
    default:
      return false;
  }
}

function expected(type: AvroType): string {
  if (type.kind === 'union') return type.branches.map(expected).join(' or ').slice(0, 300);
  if (type.kind === 'enum') return `one of ${type.symbols.join(', ').slice(0, 300)}`;
  return `of the type ${type.kind}`;
}
