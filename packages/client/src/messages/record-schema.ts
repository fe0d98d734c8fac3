import { stringifyExact } from '../base/exact-json.ts';
import type { RecordDefinition, RecordField, Schema } from '../base/types.ts';

/** What JSON has for a type of Avro. Names of types defined elsewhere are anything. */
type ValueOf<Type, Long> = Type extends 'null'
  ? null
  : Type extends 'boolean'
    ? boolean
    : Type extends 'long'
      ? Long
      : Type extends 'int' | 'float' | 'double'
        ? number
        : Type extends 'string' | 'bytes'
          ? string
          : Type extends readonly (infer One)[]
            ? ValueOf<One, Long>
            : Type extends { readonly type: 'record'; readonly fields: infer Fields extends readonly RecordField[] }
              ? RecordValue<Fields, Long>
              : Type extends { readonly type: 'enum'; readonly symbols: readonly (infer Word)[] }
                ? Word
                : Type extends { readonly type: 'array'; readonly items: infer Item }
                  ? ValueOf<Item, Long>[]
                  : Type extends { readonly type: 'map'; readonly values: infer Value }
                    ? Record<string, ValueOf<Value, Long>>
                    : Type extends { readonly type: infer Inner }
                      ? ValueOf<Inner, Long>
                      : unknown;

type IsOptional<Field extends RecordField> = Field extends { readonly default: unknown }
  ? true
  : null extends ValueOf<Field['type'], number>
    ? true
    : false;

type RecordValue<Fields extends readonly RecordField[], Long> = Simple<
  { [Field in Fields[number] as IsOptional<Field> extends true ? never : Field['name']]: ValueOf<Field['type'], Long> } & {
    [Field in Fields[number] as IsOptional<Field> extends true ? Field['name'] : never]?: ValueOf<Field['type'], Long>;
  }
>;

/** One object in place of two, for who reads it in an editor. */
type Simple<Type> = { [Name in keyof Type]: Type[Name] };

/**
 * Creates a schema from an Avro record definition, as Pulsar's clients use. Its versions are registered with the
 * topic, and a new version must be compatible with the existing ones. Messages are plain JSON. The value type is
 * inferred from the definition; nullable fields and fields with defaults are optional.
 *
 * A `long` is read as a number while that is exact, and as a bigint beyond 2^53. With `{ longs: 'bigint' }` it is
 * always a bigint, and typed as one.
 */
export function recordSchema<const Definition extends RecordDefinition>(
  record: Definition,
  options: { readonly longs: 'bigint' },
): Schema<RecordValue<Definition['fields'], bigint>>;
export function recordSchema<const Definition extends RecordDefinition>(record: Definition): Schema<RecordValue<Definition['fields'], number>>;
export function recordSchema(record: RecordDefinition, options?: { readonly longs: 'bigint' }): Schema<unknown> {
  const numbers = new NumberConversion(record, options?.longs === 'bigint');
  return {
    record,
    acceptsBigints: true,
    parse(value) {
      const problem = problemOf(record, value, whole);
      if (problem !== undefined) throw new TypeError(problem);
      return numbers.convert(record, value);
    },
  };
}

/** Chooses between number and bigint by the declared type: JSON spells a large double like a long. */
class NumberConversion {
  /** Named types, by full and by short name. */
  readonly #named = new Map<string, unknown>();
  readonly #isAlwaysBigint: boolean;

  constructor(record: RecordDefinition, isAlwaysBigint: boolean) {
    this.#isAlwaysBigint = isAlwaysBigint;
    this.#collect(record, '');
  }

  /** Never modifies `value`. */
  convert(reference: unknown, value: unknown): unknown {
    if (!this.#isAlwaysBigint && !hasBigint(value)) return value;
    const type = this.#resolve(reference);
    if (type === 'long') return Number.isInteger(value) ? BigInt(value as number) : value;
    if (Array.isArray(type)) return this.convert(this.#branchOf(type, value), value);
    if (isObject(type)) return this.#convertComplex(type, value);
    return typeof value === 'bigint' && type !== undefined ? Number(value) : value;
  }

  #convertComplex({ type: kind, items, values, fields }: Readonly<Record<string, unknown>>, value: unknown): unknown {
    if (Array.isArray(value) && kind === 'array') return value.map((item) => this.convert(items, item));
    if (!isObject(value) || (kind !== 'map' && kind !== 'record')) return this.convert(kind === 'map' || kind === 'record' ? undefined : kind, value);
    const typeOf = (key: string): unknown => values ?? (fields as readonly RecordField[]).find(({ name }) => name === key)?.type;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.convert(typeOf(key), item)]));
  }

  #branchOf(branches: readonly unknown[], value: unknown): unknown {
    const fitting = branches.filter((branch) => problemOf(this.#resolve(branch), value, '') === undefined);
    return fitting.find((branch) => (isObject(branch) ? branch.type : branch) === 'long') ?? fitting[0];
  }

  #resolve(type: unknown): unknown {
    return (typeof type === 'string' && this.#named.get(type)) || type;
  }

  #collect(type: unknown, outerNamespace: unknown): void {
    if (Array.isArray(type)) for (const branch of type) this.#collect(branch, outerNamespace);
    if (!isObject(type)) return;
    const { name, namespace = outerNamespace, fields = [], items, values } = type;
    const parts = (String(name).includes('.') ? String(name) : `${namespace}.${name}`).split('.');
    if (name !== undefined) this.#named.set(parts.join('.'), type).set(parts.at(-1) as string, type);
    this.#collect([items, values, ...(fields as readonly RecordField[]).map((field) => field.type)], parts.slice(0, -1).join('.'));
  }
}

function hasBigint(value: unknown): boolean {
  return typeof value === 'bigint' || (typeof value === 'object' && value !== null && Object.values(value).some(hasBigint));
}

/** What a problem is in that concerns no field. */
const whole = 'it';
const isText = (value: unknown) => typeof value === 'string';
const isNumber = (value: unknown) => typeof value === 'number' || typeof value === 'bigint';
const isObject = (value: unknown): value is Readonly<Record<string, unknown>> => typeof value === 'object' && value !== null && !Array.isArray(value);

const plainTypes: Readonly<Record<string, (value: unknown) => boolean>> = {
  null: (value) => value === null,
  boolean: (value) => typeof value === 'boolean',
  int: Number.isInteger,
  long: (value) => (typeof value === 'bigint' ? BigInt.asIntN(64, value) === value : Number.isInteger(value) && Math.abs(value as number) < 2 ** 63),
  float: isNumber,
  double: isNumber,
  string: isText,
  bytes: isText,
};

/** What is wrong with a value, and where in it. */
function problemOf(type: unknown, value: unknown, place: string): string | undefined {
  if (typeof type === 'string') return (plainTypes[type]?.(value) ?? true) ? undefined : `${place} is not a valid ${type}: ${stringifyExact(value)}`;
  if (Array.isArray(type)) {
    const problems = type.map((one) => problemOf(one, value, place));
    return problems.includes(undefined) ? undefined : problems.join(', and ');
  }
  const { type: kind, fields, symbols, items, values } = type as Readonly<Record<string, unknown>>;
  switch (kind) {
    case 'record':
      if (!isObject(value)) return `${place} is not an object`;
      return first(fields as readonly RecordField[], (field) =>
        value[field.name] === undefined && ('default' in field || problemOf(field.type, null, '') === undefined)
          ? undefined
          : problemOf(field.type, value[field.name], place === whole ? field.name : `${place}.${field.name}`),
      );
    case 'enum':
      return (symbols as readonly unknown[]).includes(value) ? undefined : `${place} is not one of ${(symbols as readonly unknown[]).join(', ')}`;
    case 'array':
      return Array.isArray(value) ? first(value, (item, index) => problemOf(items, item, `${place}[${index}]`)) : `${place} is not an array`;
    case 'map':
      return isObject(value)
        ? first(Object.entries(value), ([name, item]) => problemOf(values, item, `${place}.${name}`))
        : `${place} is not an object`;
    default:
      return problemOf(kind, value, place);
  }
}

function first<Item>(items: readonly Item[], problem: (item: Item, index: number) => string | undefined): string | undefined {
  for (const [index, item] of items.entries()) {
    const found = problem(item, index);
    if (found !== undefined) return found;
  }
  return undefined;
}
