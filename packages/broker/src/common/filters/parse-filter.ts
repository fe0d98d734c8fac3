import { topicErrors } from '../contract/errors.ts';
import type { Permission } from '../contract/users.ts';
import { type Condition, type Field, MessageFilter } from './message-filter.ts';

export interface FilterLimits {
  readonly lengthMax: number;
  readonly depthMax: number;
}

export const givenFilterLimits: FilterLimits = { lengthMax: 4096, depthMax: 20 };
/** A stored filter may be a token's and a client's together, in the canonical spelling. */
export const storedFilterLimits: FilterLimits = { lengthMax: 20_000, depthMax: 48 };

/** `role` is the value of `$role`, which only tokens may use. Throws `TOPIC_FILTER_INVALID`. */
export function parseFilter(text: string, { role, limits = givenFilterLimits }: { role?: string; limits?: FilterLimits } = {}): MessageFilter {
  const tooLong = (): Error => topicErrors.FILTER_INVALID(`it is longer than ${limits.lengthMax} characters`);
  if (text.length > limits.lengthMax) throw tooLong();
  if (!text.isWellFormed()) throw topicErrors.FILTER_INVALID('it contains half a surrogate pair');
  const filter = new MessageFilter(new Parser(text, role, limits.depthMax).whole());
  if (filter.text.length > 2 * limits.lengthMax) throw tooLong();
  return filter;
}

/** A permission is plain data, because brokers pass it on. Its parsed filter is kept beside it. */
export const permissionFilters: WeakMap<Permission, MessageFilter> = new WeakMap();

export function filterOfPermission(permission: Permission): MessageFilter | undefined {
  if (permission.filter !== undefined && !permissionFilters.has(permission))
    permissionFilters.set(permission, parseFilter(permission.filter, { limits: storedFilterLimits }));
  return permissionFilters.get(permission);
}

const tokenPattern = /\s*('(?:[^']|'')*'(?!')|!=|[\w$.-]+|\S)?/y;
const propertyPrefix = 'properties.';

class Parser {
  readonly #text: string;
  readonly #role: string | undefined;
  readonly #depthMax: number;
  /** Empty at the end of the text. */
  #token = '';
  #tokenEnd = 0;

  constructor(text: string, role: string | undefined, depthMax: number) {
    this.#text = text;
    this.#role = role;
    this.#depthMax = depthMax;
    this.#advance();
  }

  whole(): Condition {
    const condition = this.#list('or', 0);
    if (this.#token !== '') throw this.#expected('AND, OR or the end');
    return condition;
  }

  #list(kind: 'and' | 'or', depth: number): Condition {
    const operands: Condition[] = [];
    do operands.push(kind === 'or' ? this.#list('and', depth) : this.#operand(depth));
    while (this.#accept(kind));
    return operands.length === 1 ? (operands[0] as Condition) : { kind, operands };
  }

  #operand(depth: number): Condition {
    if (depth > this.#depthMax) throw topicErrors.FILTER_INVALID(`it is nested more than ${this.#depthMax} levels deep`);
    if (this.#accept('not')) return { kind: 'not', operand: this.#operand(depth + 1) };
    if (!this.#accept('(')) return this.#comparison(this.#field());
    const condition = this.#list('or', depth + 1);
    this.#require(')');
    return condition;
  }

  #comparison(field: Field): Condition {
    if (this.#accept('=')) return { kind: 'in', field, values: new Set([this.#value()]) };
    if (this.#accept('!=')) return { kind: 'not', operand: { kind: 'in', field, values: new Set([this.#value()]) } };
    if (this.#accept('exists')) return { kind: 'exists', field };
    if (this.#accept('starts')) {
      this.#require('with');
      return { kind: 'prefix', field, prefix: this.#value() };
    }
    if (!this.#accept('in')) throw this.#expected('=, !=, IN, STARTS WITH or EXISTS');
    this.#require('(');
    const values = new Set<string>();
    do values.add(this.#value());
    while (this.#accept(','));
    this.#require(')');
    return { kind: 'in', field, values };
  }

  #field(): Field {
    if (this.#accept('key')) return 'key';
    if (!this.#token.toLowerCase().startsWith(propertyPrefix)) throw this.#expected('key or properties.NAME');
    return `.${this.#advance().slice(propertyPrefix.length) || this.#quoted()}`;
  }

  #value(): string {
    if (this.#token !== '$role') return this.#quoted();
    if (this.#role === undefined) throw topicErrors.FILTER_INVALID('only the filter of a token can use $role');
    this.#advance();
    return this.#role;
  }

  #quoted(): string {
    if (this.#token === "'") throw this.#expected('a closing quote for the text');
    if (!this.#token.startsWith("'")) throw this.#expected("a text in single quotes, such as 'red'");
    return this.#advance().slice(1, -1).replaceAll("''", "'");
  }

  #accept(word: string): boolean {
    return this.#token.toLowerCase() === word && this.#advance() !== '';
  }

  #require(word: string): void {
    if (!this.#accept(word)) throw this.#expected(word.toUpperCase());
  }

  /** Returns the token that it has passed. */
  #advance(): string {
    const passed = this.#token;
    tokenPattern.lastIndex = this.#tokenEnd;
    this.#token = tokenPattern.exec(this.#text)?.[1] ?? '';
    this.#tokenEnd = tokenPattern.lastIndex;
    return passed;
  }

  #expected(what: string): Error {
    const found = this.#token === '' ? 'the end' : JSON.stringify(this.#token.slice(0, 30));
    return topicErrors.FILTER_INVALID(`expected ${what} at character ${this.#tokenEnd - this.#token.length + 1}, found ${found}`);
  }
}
