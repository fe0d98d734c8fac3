import { type LiteralJson, NumberText } from '@daybook/proto';
import { callWithinCpu } from '@daybook/runtime/internal';
import { type AvroField, type AvroType, type AvroTypeOf, qualified, typeName, unqualified } from './definition.ts';

const timeMaxMs = 1000;

/** For a written type, the other types that can read it. */
const promotions: Readonly<Record<string, readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
};

/**
 * Why `reader` cannot read the values of `writer`; undefined when it can. The rules are those of Java's Avro 1.11, by
 * which Pulsar decides and its clients read. They do not compare enum symbols.
 */
export function readingProblem({ reader, writer }: { reader: AvroType; writer: AvroType }): string | undefined {
  try {
    callWithinCpu(timeMaxMs, () => new Resolution(reader).check(reader, writer, unqualified(typeName(reader))));
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

class Resolution {
  /** Pairs that are checked or being checked, which ends the recursion of recursive records. */
  readonly #visited = new Map<AvroType, Set<AvroType>>();
  /** The full names of the reader's types, by their aliases. */
  readonly #renamed = new Map<string, string>();

  constructor(reader: AvroType) {
    const types = new Set([reader]);
    for (const type of types) {
      if ('name' in type)
        for (const alias of type.aliases) this.#renamed.set(qualified(alias, type.name.split('.').slice(0, -1).join('.')), type.name);
      if ('element' in type) types.add(type.element);
      if (type.kind === 'union') for (const branch of type.branches) types.add(branch);
      if (type.kind === 'record') for (const field of type.fields) types.add(field.type);
    }
  }

  check(reader: AvroType, writer: AvroType, path: string): void {
    const visited = this.#visited.get(reader) ?? new Set();
    if (visited.has(writer)) return;
    this.#visited.set(reader, visited.add(writer));
    if (writer.kind === 'union') {
      const twins = reader.kind === 'union' && this.#haveSameBranches(reader, writer) ? reader.branches : [];
      for (const [index, branch] of writer.branches.entries()) this.check(twins[index] ?? reader, branch, path);
    } else if (reader.kind === 'union') this.check(this.#branchFor(reader, writer, path), writer, path);
    else if (!this.#matches(reader, writer)) throw new Error(`${path}: ${described(writer)} cannot be read as ${described(reader)}`);
    else if ('element' in reader && 'element' in writer) this.check(reader.element, writer.element, `${path}[]`);
    else if (reader.kind === 'record' && writer.kind === 'record') {
      for (const [field, source] of this.#sources(reader, writer)) {
        if (source !== undefined) this.check(field.type, source, `${path}.${field.name}`);
        else if (!hasDefault(field)) throw new Error(`${path}.${field.name}: ${defaultNeeded(field)}`);
      }
    }
  }

  /** The written type of each of the reader's fields. Field aliases apply only between records of the same name. */
  #sources(reader: AvroTypeOf<'record'>, writer: AvroTypeOf<'record'>): [AvroField, AvroType | undefined][] {
    const written = new Map(writer.fields.map(({ name, type }) => [name, type]));
    const hasAliases = this.#nameOf(writer) === typeName(reader);
    return reader.fields.map((field) => [field, [field.name, ...(hasAliases ? field.aliases : [])].flatMap((name) => written.get(name) ?? [])[0]]);
  }

  /** Such unions are read branch by branch, so their types can move to another namespace. */
  #haveSameBranches(reader: AvroTypeOf<'union'>, writer: AvroTypeOf<'union'>): boolean {
    const outline = (type: AvroType, name: string): string => `${type.kind} ${unqualified(name)} ${type.kind === 'enum' ? type.symbols : ''}`;
    const read = reader.branches.map((branch) => outline(branch, typeName(branch)));
    const isDistinct = new Set(read).size === read.length;
    return isDistinct && String(read) === String(writer.branches.map((branch) => outline(branch, this.#nameOf(branch))));
  }

  #branchFor({ branches }: AvroTypeOf<'union'>, writer: AvroType, path: string): AvroType {
    const name = this.#nameOf(writer);
    let found = branches.find((branch) => branch.kind === writer.kind && typeName(branch) === name);
    if (found === undefined && (writer.kind === 'record' || !('name' in writer && writer.name !== ''))) {
      const fitting = branches.filter((branch) => this.#matches(branch, writer) && this.#fieldsMatch(branch, writer));
      found = fitting.findLast((branch) => unqualified(typeName(branch)) === unqualified(name)) ?? fitting[0];
    }
    if (found === undefined) throw new Error(`${path}: the reader's union has no branch for ${typeName(writer)}`);
    return found;
  }

  /** Selects the branch for a renamed record, by its own fields alone. */
  #fieldsMatch(reader: AvroType, writer: AvroType): boolean {
    if (reader.kind !== 'record' || writer.kind !== 'record') return true;
    return this.#sources(reader, writer).every(([field, source]) =>
      source === undefined
        ? field.members.has('default')
        : source.kind === 'union' || field.type.kind === 'union' || this.#matches(field.type, source),
    );
  }

  /** Compares kinds, names and sizes, but not contents. A record's name does not count, so a class can be renamed. */
  #matches(reader: AvroType, writer: AvroType): boolean {
    if (reader.kind !== writer.kind) return promotions[writer.kind]?.includes(reader.kind) === true;
    if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.bytes !== writer.bytes) return false;
    if (reader.kind === 'record' || !('name' in reader && 'name' in writer) || writer.name === '') return true;
    return unqualified(reader.name) === unqualified(this.#nameOf(writer));
  }

  #nameOf(writer: AvroType): string {
    return ('name' in writer ? this.#renamed.get(writer.name) : undefined) ?? typeName(writer);
  }
}

function described(type: AvroType): string {
  return type.kind === 'fixed' ? `${typeName(type)} (${type.bytes} bytes)` : typeName(type);
}

function defaultNeeded({ type }: AvroField): string {
  return `a field that is added or removed needs a default of ${type.kind === 'union' ? "its union's first type" : 'its type'}`;
}

function hasDefault({ type, members }: AvroField): boolean {
  const value = members.get('default');
  if (typeof value === 'string' && (type.kind === 'float' || type.kind === 'double')) return value === 'NaN' || !Number.isNaN(Number(value));
  return value !== undefined && fits(type, value);
}

/** Java checks only the JSON type of a default, and reads any other value as an empty record, array or map. */
function fits(type: AvroType, value: LiteralJson): boolean {
  switch (type.kind) {
    case 'null':
      return value === null;
    case 'boolean':
      return typeof value === 'boolean';
    case 'string':
    case 'bytes':
    case 'fixed':
      return typeof value === 'string';
    case 'enum':
      return typeof value === 'string' && type.symbols.includes(value);
    case 'union':
      return type.branches[0] !== undefined && fits(type.branches[0], value);
    case 'array':
    case 'map':
      if (Array.isArray(value)) return value.every((one) => type.kind === 'array' && fits(type.element, one));
      return !(value instanceof Map) || [...value.values()].every((one) => fits(type.element, one));
    case 'record':
      return type.fields.every((field) =>
        value instanceof Map && value.has(field.name) ? fits(field.type, value.get(field.name) ?? null) : hasDefault(field),
      );
    default:
      return value instanceof NumberText;
  }
}
