import { callWithin } from '@daybook/runtime';
import { type AvroType, type AvroTypeOf, typeName, unqualified } from './definition.js';
import { hasUsableDefault } from './encoding.js';

const timeMaxMs = 1000;

/** For a written type, the other types that can read it. */
const promotions: Readonly<Record<string, readonly string[]>> = {
  int: ['long', 'float', 'double'],
  long: ['float', 'double'],
  float: ['double'],
  string: ['bytes'],
  bytes: ['string'],
};

/** Why `reader` cannot read every value of `writer` under Avro's schema resolution; undefined when it can. */
export function readingProblem({ reader, writer }: { reader: AvroType; writer: AvroType }): string | undefined {
  try {
    callWithin(timeMaxMs, () => new Resolution().check(reader, writer, unqualified(typeName(reader))));
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

class Resolution {
  /** Pairs that are checked or being checked, which ends the recursion of recursive records. */
  readonly #visited = new Map<AvroType, Set<AvroType>>();

  check(reader: AvroType, writer: AvroType, path: string): void {
    const visited = this.#visited.get(reader) ?? new Set();
    if (visited.has(writer)) return;
    this.#visited.set(reader, visited.add(writer));
    if (writer.kind === 'union') for (const branch of writer.branches) this.check(reader, branch, path);
    else if (reader.kind === 'union') this.check(branchFor(reader, writer, path), writer, path);
    // A record's name only selects a union branch, so a class can be renamed.
    else if (reader.kind === 'record' && writer.kind === 'record') this.#checkFields(reader, writer, path);
    else if (!matches(reader, writer)) throw new Error(`${path}: ${typeName(writer)} cannot be read as ${typeName(reader)}`);
    else if ('element' in reader && 'element' in writer) this.check(reader.element, writer.element, `${path}[]`);
    else checkValues(reader, writer, path);
  }

  #checkFields(reader: AvroTypeOf<'record'>, writer: AvroTypeOf<'record'>, path: string): void {
    const written = new Map(writer.fields.map(({ name, type }) => [name, type]));
    for (const field of reader.fields) {
      const [source] = [field.name, ...field.aliases].flatMap((name) => written.get(name) ?? []);
      if (source !== undefined) this.check(field.type, source, `${path}.${field.name}`);
      else if (!hasUsableDefault(field)) throw new Error(`${path}.${field.name}: a field that is added or removed needs a default of its type`);
    }
  }
}

function checkValues(reader: AvroType, writer: AvroType, path: string): void {
  if (reader.kind === 'fixed' && writer.kind === 'fixed' && reader.bytes !== writer.bytes) {
    throw new Error(`${path}: ${writer.bytes} fixed bytes cannot be read as ${reader.bytes}`);
  }
  if (reader.kind !== 'enum' || writer.kind !== 'enum' || typeof reader.members.get('default') === 'string') return;
  const unknown = writer.symbols.find((symbol) => !reader.symbols.includes(symbol));
  if (unknown !== undefined) throw new Error(`${path}: the reader's enum has neither the symbol ${unknown} nor a default`);
}

function branchFor({ branches }: AvroTypeOf<'union'>, writer: AvroType, path: string): AvroType {
  const found = branches.find((branch) => typeName(branch) === typeName(writer)) ?? branches.find((branch) => matches(branch, writer));
  if (found === undefined) throw new Error(`${path}: the reader's union has no branch for ${typeName(writer)}`);
  return found;
}

function matches(reader: AvroType, writer: AvroType): boolean {
  if (reader.kind !== writer.kind) return promotions[writer.kind]?.includes(reader.kind) === true;
  if (!('name' in reader && 'name' in writer) || writer.name === '') return true;
  return [reader.name, ...reader.aliases].map(unqualified).includes(unqualified(writer.name));
}
