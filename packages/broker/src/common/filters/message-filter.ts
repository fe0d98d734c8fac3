import type { KeyValue } from '@daybook/proto';

/** The subscription property that holds a filter. Persisted. */
export const filterProperty = 'daybook.filter';

/** A message's key, or a dot and the name of one of its properties. */
export type Field = 'key' | `.${string}`;

export type Condition =
  | { readonly kind: 'in'; readonly field: Field; readonly values: ReadonlySet<string> }
  | { readonly kind: 'prefix'; readonly field: Field; readonly prefix: string }
  | { readonly kind: 'exists'; readonly field: Field }
  | { readonly kind: 'not'; readonly operand: Condition }
  | { readonly kind: 'and' | 'or'; readonly operands: readonly Condition[] };

export type Term = readonly [field: Field, value: string];

interface Filtered {
  readonly partitionKey?: string | undefined;
  readonly properties: readonly KeyValue[];
}

/** With more properties, a map is cheaper than a search for each comparison. */
const searchedPropertiesMax = 8;

/** What filters see of one message. */
export class Subject {
  readonly #key: string | undefined;
  readonly #properties: readonly KeyValue[];
  #byName: Map<string, string> | undefined;

  constructor({ partitionKey, properties }: Filtered) {
    this.#key = partitionKey;
    this.#properties = properties;
  }

  /** Of repeated properties the last one counts, as it does for clients. */
  get(field: Field): string | undefined {
    if (field === 'key') return this.#key;
    const name = field.slice(1);
    if (this.#properties.length <= searchedPropertiesMax) return this.#properties.findLast(({ key }) => key === name)?.value;
    this.#byName ??= new Map(this.#properties.map(({ key, value }) => [key, value]));
    return this.#byName.get(name);
  }

  /** Includes the earlier values of a repeated property. */
  *terms(): Generator<Term> {
    if (this.#key !== undefined) yield ['key', this.#key];
    for (const { key, value } of this.#properties) yield [`.${key}`, value];
  }
}

/** Visits what {@link Subject.terms} yields. */
export function eachTerm({ partitionKey, properties }: Filtered, visit: (field: Field, value: string) => void): void {
  if (partitionKey !== undefined) visit('key', partitionKey);
  for (const { key, value } of properties) visit(`.${key}`, value);
}

/** Selects messages by key and properties, in time linear in the sizes of the filter and the message: docs/reference/filters.md. */
export class MessageFilter {
  /** The same for filters that differ only in spelling, or in the order of their values and operands. */
  readonly text: string;
  /** Every matching message has a term from each of these lists. The shortest is the first. */
  readonly required: readonly (readonly Term[])[];
  /** The first of those lists. */
  readonly terms: readonly Term[] | undefined;
  readonly #condition: Condition;

  constructor(condition: Condition) {
    this.#condition = sorted(condition);
    this.text = textOf(this.#condition);
    this.required = requiredBy(this.#condition);
    this.terms = this.required[0];
  }

  matches(subject: Subject): boolean {
    return holds(this.#condition, subject);
  }

  and(other: MessageFilter): MessageFilter {
    return new MessageFilter({ kind: 'and', operands: [this.#condition, other.#condition] });
  }

  /** Matches what any of them matches. The lists of one field become one, so thousands of users' filters cost one lookup. */
  static anyOf(filters: readonly MessageFilter[]): MessageFilter {
    const lists = new Map<Field, Set<string>>();
    const others: Condition[] = [];
    for (const part of filters.flatMap((filter) => partsOf(filter.#condition, 'or'))) {
      if (part.kind !== 'in') {
        others.push(part);
        continue;
      }
      const values = lists.getOrInsertComputed(part.field, () => new Set<string>());
      for (const value of part.values) values.add(value);
    }
    const operands = [...Array.from(lists, ([field, values]): Condition => ({ kind: 'in', field, values })), ...others];
    return new MessageFilter({ kind: 'or', operands });
  }

  /** True only if it certainly matches all that `other` matches. */
  includes(other: MessageFilter): boolean {
    const required = new Set(partsOf(other.#condition, 'and').map(textOf));
    if (partsOf(this.#condition, 'and').every((part) => required.has(textOf(part)))) return true;
    return MessageFilter.anyOf([this, other]).text === MessageFilter.anyOf([this]).text;
  }

  negated(): MessageFilter {
    return new MessageFilter({ kind: 'not', operand: this.#condition });
  }
}

function partsOf(condition: Condition, kind: 'and' | 'or'): readonly Condition[] {
  return 'operands' in condition && condition.kind === kind ? condition.operands.flatMap((operand) => partsOf(operand, kind)) : [condition];
}

function sorted(condition: Condition): Condition {
  if (condition.kind === 'in' && condition.values.size > 1) return { ...condition, values: new Set([...condition.values].sort()) };
  if (condition.kind === 'not') return { kind: 'not', operand: sorted(condition.operand) };
  if (!('operands' in condition)) return condition;
  const parts = condition.operands.flatMap((operand) => partsOf(sorted(operand), condition.kind));
  const byText = new Map(parts.map((part) => [textOf(part), part]));
  const operands = [...byText.keys()].sort().map((text) => byText.get(text) as Condition);
  return operands.length === 1 ? (operands[0] as Condition) : { kind: condition.kind, operands };
}

function holds(condition: Condition, subject: Subject): boolean {
  switch (condition.kind) {
    case 'in':
      return condition.values.has(subject.get(condition.field) as string);
    case 'prefix':
      return subject.get(condition.field)?.startsWith(condition.prefix) === true;
    case 'exists':
      return subject.get(condition.field) !== undefined;
    case 'not':
      return !holds(condition.operand, subject);
    case 'and':
      return condition.operands.every((operand) => holds(operand, subject));
    case 'or':
      return condition.operands.some((operand) => holds(operand, subject));
  }
}

function requiredBy(condition: Condition): (readonly Term[])[] {
  if (condition.kind === 'in') return [Array.from(condition.values, (value) => [condition.field, value])];
  if (condition.kind !== 'and' && condition.kind !== 'or') return [];
  const ofOperands = condition.operands.map(requiredBy);
  if (condition.kind === 'and') return ofOperands.flat().sort((one, other) => one.length - other.length);
  return ofOperands.every(({ length }) => length > 0) ? [ofOperands.flatMap(([shortest = []]) => shortest)] : [];
}

function textOf(condition: Condition): string {
  const nested = (operand: Condition): string =>
    'operands' in operand && operand.kind !== condition.kind && condition.kind !== 'or' ? `(${textOf(operand)})` : textOf(operand);
  if ('operands' in condition) return condition.operands.map(nested).join(` ${condition.kind.toUpperCase()} `);
  if (condition.kind === 'not') return `NOT ${nested(condition.operand)}`;
  const name = condition.field.slice(1);
  const field = condition.field === 'key' ? 'key' : `properties.${/^[\w.-]+$/.test(name) ? name : quoted(name)}`;
  if (condition.kind === 'exists') return `${field} EXISTS`;
  if (condition.kind === 'prefix') return `${field} STARTS WITH ${quoted(condition.prefix)}`;
  const values = Array.from(condition.values, quoted);
  return values.length === 1 ? `${field} = ${values[0]}` : `${field} IN (${values.join(', ')})`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}
