/** A number as it was spelt: `1e3` stays `1e3`, and 20 digits stay 20 digits. */
export class NumberText {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

export type LiteralJson = string | boolean | null | NumberText | LiteralJson[] | Map<string, LiteralJson>;

/** What is wrong with a JSON text, in words for its sender. */
export class JsonSyntaxError extends Error {
  override readonly name = 'JsonSyntaxError';
}

const depthMax = 500;
/** More than anybody needs; a text of a few megabytes with a million values would hold up everybody else. */
const valuesMaxDefault = 10_000;
const numberPattern = /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?/y;
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids exactly these inside a text.
const notPlain = /[\u0000-\u001f\\]/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: as above.
const controlCharacter = /[\u0000-\u001f]/;

/**
 * Reads the first JSON value of a text, as Pulsar's WebSocket service does: numbers keep their spelling, the last of a repeated member wins, and what
 * follows the value is ignored. Throws {@link JsonSyntaxError}.
 */
export function parseLiteralJson(text: string, valuesMax = valuesMaxDefault): LiteralJson {
  return new Parser(text, valuesMax).value(0);
}

/** What stands between the quotes of a text, without its escapes. Throws {@link JsonSyntaxError}. */
export function unescapedText(escaped: string): string {
  try {
    return JSON.parse(`"${escaped}"`) as string;
  } catch {
    const control = controlCharacter.exec(escaped)?.[0].charCodeAt(0);
    if (control === undefined) throw new JsonSyntaxError('a string contains an invalid escape');
    throw new JsonSyntaxError(`a string contains the control character ${control}: write it as an escape`);
  }
}

/** The place of the quote that ends the string whose first character is at `start`; the length of the text when there is none. */
function endOfString(text: string, start: number): number {
  for (let i = start; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code === 0x5c) i++;
    else if (code === 0x22) return i;
  }
  return text.length;
}

class Parser {
  readonly #text: string;
  #at = 0;
  readonly #valuesMax: number;
  #valuesCount = 0;

  constructor(text: string, valuesMax: number) {
    this.#text = text;
    this.#valuesMax = valuesMax;
  }

  value(depth: number): LiteralJson {
    if (depth > depthMax) throw new JsonSyntaxError(`nested more than ${depthMax} deep`);
    if (++this.#valuesCount > this.#valuesMax) throw new JsonSyntaxError(`more than ${this.#valuesMax} values`);
    this.#space();
    const character = this.#text[this.#at];
    switch (character) {
      case '{':
        return this.#object(depth);
      case '[':
        return this.#array(depth);
      case '"':
        return this.#string();
      case 't':
        return this.#word('true', true);
      case 'f':
        return this.#word('false', false);
      case 'n':
        return this.#word('null', null);
      case undefined:
        throw new JsonSyntaxError(this.#at === 0 ? 'no content' : 'the text ends too early');
      default:
        return this.#number();
    }
  }

  #object(depth: number): Map<string, LiteralJson> {
    const members = new Map<string, LiteralJson>();
    this.#at++;
    this.#space();
    if (this.#take('}')) return members;
    for (;;) {
      this.#space();
      if (this.#text[this.#at] !== '"') throw this.#unexpected('a member name in double quotes');
      const name = this.#string();
      this.#space();
      if (!this.#take(':')) throw this.#unexpected('a colon');
      members.set(name, this.value(depth + 1));
      this.#space();
      if (this.#take('}')) return members;
      if (!this.#take(',')) throw this.#unexpected('a comma or }');
    }
  }

  #array(depth: number): LiteralJson[] {
    const items: LiteralJson[] = [];
    this.#at++;
    this.#space();
    if (this.#take(']')) return items;
    for (;;) {
      items.push(this.value(depth + 1));
      this.#space();
      if (this.#take(']')) return items;
      if (!this.#take(',')) throw this.#unexpected('a comma or ]');
    }
  }

  #string(): string {
    const start = this.#at + 1;
    const end = this.#text.indexOf('"', start);
    if (end < 0) throw new JsonSyntaxError('a string is not closed');
    const plain = this.#text.slice(start, end);
    if (!notPlain.test(plain)) {
      this.#at = end + 1;
      return plain;
    }
    return this.#escaped(start);
  }

  /** Looks for the end only: what is in between the platform reads ten times as fast. */
  #escaped(start: number): string {
    const end = endOfString(this.#text, start);
    if (end >= this.#text.length) throw new JsonSyntaxError('a string is not closed');
    this.#at = end + 1;
    return unescapedText(this.#text.slice(start, end));
  }

  #number(): NumberText {
    numberPattern.lastIndex = this.#at;
    const found = numberPattern.exec(this.#text);
    if (found === null) throw this.#unexpected('a JSON value');
    this.#at += found[0].length;
    this.#endOfToken();
    return new NumberText(found[0]);
  }

  #word<T extends boolean | null>(word: string, value: T): T {
    if (!this.#text.startsWith(word, this.#at)) throw this.#unexpected('a JSON value');
    this.#at += word.length;
    this.#endOfToken();
    return value;
  }

  /** A number or word must not run into other characters: `01`, `1x` and `nullx` are no values. */
  #endOfToken(): void {
    if (/[\w.+-]/.test(this.#text[this.#at] ?? '')) throw this.#unexpected('the end of a value');
  }

  #take(character: string): boolean {
    if (this.#text[this.#at] !== character) return false;
    this.#at++;
    return true;
  }

  #space(): void {
    for (;;) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return;
      this.#at++;
    }
  }

  #unexpected(wanted: string): JsonSyntaxError {
    const character = this.#text[this.#at];
    return new JsonSyntaxError(
      character === undefined ? 'the text ends too early' : `${wanted} was expected at character ${this.#at + 1}, not ${JSON.stringify(character)}`,
    );
  }
}
