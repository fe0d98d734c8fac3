import { similarNames } from '@daybook/runtime/internal';
import { normalizeLines, printable, printableLines, strictJson, textErrors } from '@daybook/runtime/text';
import { Document, isAlias, isMap, isScalar, isSeq, LineCounter, type Node, Scalar, visit } from 'yaml';
import { depthMax, parseYaml, valuesMax } from './parse-yaml.ts';

/** Aliases can multiply a small file. */
const charactersMax = 50_000_000;

interface Source {
  readonly name: string;
  /** What each alias stands for. */
  readonly targets: ReadonlyMap<unknown, Node | undefined>;
  readonly lines: LineCounter;
  valuesLeft: number;
  charactersLeft: number;
}

/** A value of a YAML or JSON file with its place. Its readers throw `TEXT_MALFORMED`, with the line and the path. */
export class Value {
  readonly line: number;
  readonly #source: Source;
  readonly #node: unknown;
  readonly #path: readonly string[];

  constructor(source: Source, node: unknown, line: number, path: readonly string[]) {
    this.line = line;
    this.#source = source;
    this.#path = path;
    this.#node = isAlias(node) ? source.targets.get(node) : node;
    if (isAlias(node) && this.#node === undefined) this.fail(`there is no anchor for *${node.source}. Put text that starts with * in quotes`);
    if (--source.valuesLeft < 0 || path.length > depthMax) this.fail(`the file exceeds ${valuesMax} values or ${depthMax} levels`);
    if (isScalar(this.#node)) source.charactersLeft -= this.#node.source?.length ?? 0;
    if (source.charactersLeft < 0) this.fail(`the file exceeds ${charactersMax} characters of values, with its aliases expanded`);
  }

  get isNull(): boolean {
    return this.#node === null || (isScalar(this.#node) && this.#node.value === null);
  }

  get isScalar(): boolean {
    return isScalar(this.#node);
  }

  fail(cause: string): never {
    // Generated JSON is often one line, so the path is needed too.
    const path = this.#path.slice(0, 12).join('.');
    throw textErrors.MALFORMED(this.#source.name, this.line, printable(path === '' ? cause : `${path}: ${cause}`));
  }

  /** Gives a broker's own check the place of this value. */
  checked<T>(check: () => T): T {
    try {
      return check();
    } catch (error) {
      return this.fail((error as Error).message);
    }
  }

  /** A name as it was written: `007` and `1.0` stay text. */
  text(): string {
    if (!isScalar(this.#node) || this.isNull) return this.fail('expected text');
    return typeof this.#node.value === 'string' ? this.#node.value : String(this.#node.source);
  }

  items(): Value[] {
    if (!isSeq(this.#node)) return this.fail('expected a list, such as [a, b]');
    return this.#node.items.map((item) => new Value(this.#source, item, this.#lineOf(item), [...this.#path.slice(0, -1), `${this.#path.at(-1)}[]`]));
  }

  /** The entries of a map, each at the line of its key. A key without a value counts as an empty map. */
  entries(known?: readonly string[]): Map<string, Value> {
    const own = new Map<string, Value>();
    const merged: [string, Value][] = [];
    if (this.isNull) return own;
    if (!isMap(this.#node)) return this.fail(`expected a map ${known === undefined ? 'of names' : `with ${known.join(', ')}`}`);
    for (const { key, value } of this.#node.items) {
      const line = this.#lineOf(key);
      const name = new Value(this.#source, key, line, this.#path).#keyText();
      const entry = new Value(this.#source, value, line, [...this.#path, name]);
      if (name === '<<' && isScalar(key) && key.type === Scalar.PLAIN)
        merged.push(...(isSeq(entry.#node) ? entry.items() : [entry]).flatMap((one) => [...one.entries(known)]));
      else if (own.has(name)) entry.fail(`duplicate key, first on line ${own.get(name)?.line}`);
      else if (known !== undefined && !known.includes(name)) entry.fail(`unknown key. ${suggestion(name, known)}`);
      else own.set(name, entry);
    }
    for (const [name, entry] of merged) if (!own.has(name)) own.set(name, entry);
    return own;
  }

  /** As plain data. Only integers beyond 2^53 are bigints. */
  data(depth = 0): unknown {
    if (depth > depthMax) this.fail(`the file exceeds ${depthMax} levels`);
    if (isSeq(this.#node)) return this.items().map((item) => item.data(depth + 1));
    if (isMap(this.#node)) return Object.fromEntries(Array.from(this.entries(), ([name, entry]) => [name, entry.data(depth + 1)]));
    const value = isScalar(this.#node) ? this.#node.value : null;
    if (typeof value === 'number' && !Number.isFinite(value)) this.fail('expected a finite number');
    // YAML 1.1 reads these as octal, and YAML 1.2 as decimal.
    if (typeof value === 'bigint' && /^[+-]?0\d/.test(this.text())) this.fail('write the number without leading zeros');
    return typeof value === 'bigint' && Number.isSafeInteger(Number(value)) ? Number(value) : value;
  }

  #keyText(): string {
    return isScalar(this.#node) && this.isNull ? String(this.#node.source) : this.text();
  }

  #lineOf(node: unknown): number {
    const offset = (node as Node | null)?.range?.[0];
    return offset === undefined ? this.line : this.#source.lines.linePos(offset).line;
  }
}

export function suggestion(word: string, known: readonly string[]): string {
  const [similar] = similarNames(word, known, ({ length }) => Math.ceil(length * 0.4));
  return similar === undefined ? `Expected one of: ${known.join(', ')}` : `Did you mean ${similar}?`;
}

/** Parses YAML or JSON. Throws `TEXT_MALFORMED`, or `TEXT_UNREADABLE` for a file beyond the limits. */
export function parseSource(text: string, name: string): Value {
  if (text.startsWith('```')) throw textErrors.MALFORMED(name, 1, 'remove the Markdown code fence');
  // Read as YAML, broken JSON can still parse, with other names or values. A tab is whitespace only in JSON.
  const isJson = /^\s*(\{\s*"|\/[/*])/.test(text);
  const yaml = isJson ? strictJson(text, name).replaceAll('\t', ' ') : normalizeLines(text);
  const lines = new LineCounter();
  const document = parseYaml(yaml, name, lines);
  const anchors = new Map<string, Node>();
  const targets = new Map<unknown, Node | undefined>();
  visit(document, {
    Node(_key, node) {
      if (isAlias(node)) targets.set(node, anchors.get(node.source));
      else if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
  });
  return new Value({ name, targets, lines, valuesLeft: valuesMax, charactersLeft: charactersMax }, document.contents, 1, []);
}

/** YAML that is safe on a terminal, and that YAML 1.1 tools such as Helm read in the same way. */
export function yamlText(data: unknown): string {
  const document = new Document(data, { compat: 'yaml-1.1', aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_key, node) {
      if (typeof node.value === 'string' && (node.value === '<<' || printable(node.value) !== node.value || /[\ufeff\ufffe\uffff]/.test(node.value)))
        node.type = Scalar.QUOTE_DOUBLE;
    },
    Seq(_key, node) {
      node.flow = node.items.every(isScalar);
    },
  });
  return printableLines(document.toString({ lineWidth: 0, doubleQuotedAsJSON: true, flowCollectionPadding: false }));
}
