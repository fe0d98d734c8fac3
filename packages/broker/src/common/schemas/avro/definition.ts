import { type LiteralJson, NumberText, parseLiteralJson } from '@daybook/proto';
import { schemaErrors } from '../errors.ts';
import { withoutComments } from '../schema-json.ts';

const primitives = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const;

type Members = ReadonlyMap<string, LiteralJson>;

interface Named {
  /** For a type, with its namespace. */
  readonly name: string;
  readonly aliases: readonly string[];
}

export interface AvroField extends Named {
  readonly type: AvroType;
  /** Every member of the field's JSON object, including `default`. */
  readonly members: Members;
}

/** A parsed type. References are resolved, so a recursive record is a cyclic graph. */
export type AvroType = { readonly members: Members } & (
  | { readonly kind: (typeof primitives)[number] }
  | { readonly kind: 'array' | 'map'; readonly element: AvroType }
  | { readonly kind: 'union'; readonly branches: readonly AvroType[] }
  | (Named & { readonly kind: 'record'; readonly fields: readonly AvroField[] })
  | (Named & { readonly kind: 'enum'; readonly symbols: readonly string[] })
  | (Named & { readonly kind: 'fixed'; readonly bytes: number })
);

export type AvroTypeOf<Kind> = Extract<AvroType, { kind: Kind }>;

const noMembers: Members = new Map();
const valuesMax = 200_000;

/**
 * Parses a definition as leniently as Pulsar does: it may have comments, names may use any alphabet, and neither
 * namespaces nor defaults are validated. Throws `SCHEMA_INVALID`.
 */
export function parseAvro(text: string): AvroType {
  try {
    const json = withoutComments(text);
    // The literal parser keeps the digits of numbers, but ignores trailing content.
    JSON.parse(json);
    return new DefinitionParser().type(parseLiteralJson(json, valuesMax), '');
  } catch (error) {
    throw schemaErrors.INVALID((error as Error).message, { cause: error });
  }
}

/** The name that identifies a type within a union. */
export function typeName(type: AvroType): string {
  return ('name' in type && type.name) || type.kind;
}

export function unqualified(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

class DefinitionParser {
  readonly #named = new Map<string, AvroType>();

  type(json: LiteralJson | undefined, namespace: string): AvroType {
    if (typeof json === 'string') return this.#reference(json, namespace, noMembers);
    if (Array.isArray(json)) return this.#union(json, namespace);
    if (!(json instanceof Map)) throw new Error('a type must be a name in quotes, an object or an array');
    const kind = stringIn(json, 'type');
    switch (kind) {
      case 'array':
      case 'map':
        return { kind, members: json, element: this.type(required(json, kind === 'array' ? 'items' : 'values'), namespace) };
      case 'record':
      case 'error':
        return this.#record(json, namespace);
      case 'enum':
        return this.#define({ kind, members: json, ...namesOf(json, namespace), symbols: symbolsOf(json) });
      case 'fixed':
        return this.#define({ kind, members: json, ...namesOf(json, namespace), bytes: sizeOf(json) });
      default:
        return this.#reference(kind, namespace, json);
    }
  }

  #reference(name: string, namespace: string, members: Members): AvroType {
    const kind = primitives.find((primitive) => primitive === name);
    if (kind !== undefined) return { kind, members };
    const found = this.#named.get(qualified(name, namespace)) ?? this.#named.get(name);
    if (found === undefined) throw new Error(`undefined type ${quoted(name)}`);
    return found;
  }

  #union(items: readonly LiteralJson[], namespace: string): AvroType {
    const branches = items.map((item) => this.type(item, namespace));
    if (branches.some(({ kind }) => kind === 'union')) throw new Error('a union cannot directly contain another union');
    checkUnique('union branch', branches.map(typeName));
    return { kind: 'union', members: noMembers, branches };
  }

  #record(members: Members, outerNamespace: string): AvroType {
    const fields: AvroField[] = [];
    const names = namesOf(members, outerNamespace);
    const record = this.#define({ kind: 'record', members, ...names, fields });
    const namespace = names.name === '' ? namespaceOf(members, outerNamespace) : names.name.split('.').slice(0, -1).join('.');
    for (const field of arrayIn(members, 'fields')) {
      if (!(field instanceof Map)) throw new Error(`each field of ${typeName(record)} must be an object`);
      const name = checkedName(stringIn(field, 'name'));
      if (field.has('order') && !/^(ascending|descending|ignore)$/i.test(stringIn(field, 'order'))) {
        throw memberError(field, 'order', 'must be ascending, descending or ignore');
      }
      fields.push({ name, aliases: aliasesOf(field), type: this.type(required(field, 'type'), namespace), members: field });
    }
    checkUnique(
      'field',
      fields.map(({ name }) => name),
    );
    return record;
  }

  #define(type: AvroType & Named): AvroType {
    const { name } = type;
    if (this.#named.has(name) || primitives.some((primitive) => primitive === name)) throw new Error(`type ${quoted(name)} is already defined`);
    if (name !== '') this.#named.set(name, type);
    return type;
  }
}

/** Types without a name are accepted, because JavaScript's Avro library writes them and topics have them stored. */
function namesOf(members: Members, namespace: string): Named {
  if (!members.has('name')) return { name: '', aliases: [] };
  const name = qualified(stringIn(members, 'name'), namespaceOf(members, namespace));
  checkedName(unqualified(name));
  return { name, aliases: aliasesOf(members) };
}

function namespaceOf(members: Members, outer: string): string {
  const own = members.get('namespace');
  return typeof own === 'string' ? own : outer;
}

export function qualified(name: string, namespace: string): string {
  return (name.includes('.') ? name : `${namespace}.${name}`).replace(/^\./, '');
}

function aliasesOf(members: Members): string[] {
  const aliases = members.get('aliases');
  return Array.isArray(aliases) ? aliases.filter((alias) => typeof alias === 'string') : [];
}

function symbolsOf(members: Members): string[] {
  const symbols = arrayIn(members, 'symbols');
  if (!symbols.every((symbol) => typeof symbol === 'string')) throw memberError(members, 'symbols', 'must be strings');
  checkUnique('enum symbol', symbols.map(checkedName));
  const fallback = members.get('default');
  if (typeof fallback === 'string' && !symbols.includes(fallback)) throw memberError(members, 'default', 'must be one of its symbols');
  return symbols;
}

function sizeOf(members: Members): number {
  const size = required(members, 'size');
  const bytes = size instanceof NumberText ? Number(size.text) : -1;
  if (!Number.isSafeInteger(bytes) || bytes < 0) throw memberError(members, 'size', 'must be a non-negative integer');
  return bytes;
}

function checkedName(name: string): string {
  if (/^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name)) return name;
  throw new Error(`invalid name ${quoted(name)}: use letters, digits and underscores, and do not start with a digit`);
}

function checkUnique(what: string, names: readonly string[]): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) throw new Error(`duplicate ${what} ${quoted(name)}`);
    seen.add(name);
  }
}

function required(members: Members, key: string): LiteralJson {
  const value = members.get(key);
  if (value === undefined) throw memberError(members, key, 'is missing');
  return value;
}

function stringIn(members: Members, key: string): string {
  const value = required(members, key);
  if (typeof value !== 'string') throw memberError(members, key, 'must be a string');
  return value;
}

function arrayIn(members: Members, key: string): LiteralJson[] {
  const value = required(members, key);
  if (!Array.isArray(value)) throw memberError(members, key, 'must be an array');
  return value;
}

function memberError(members: Members, key: string, problem: string): Error {
  const name = members.get('name');
  return new Error(`"${key}"${typeof name === 'string' ? ` of ${quoted(name)}` : ''} ${problem}`);
}

function quoted(name: string): string {
  return JSON.stringify(name.slice(0, 100));
}
