import { type ParseError, printParseErrorCode, visit } from 'jsonc-parser';
import { jsonShapeFault } from '../collections/json-shape.ts';
import { decodeText, normalizeLines } from './decode.ts';
import { lineAt, textErrors } from './errors.ts';

// Unterminated strings and comments match too. Otherwise each later start would be tried, in quadratic time.
const stringOrComment = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|(?:\/\/|#)[^\n]*|\/\*[\s\S]*?(?:\*\/|$)/g;
const stringOrTrailingComma = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|,(?=\s*[\]}])/g;
/** The broker's limit for schemas. */
const depthMax = 500;

/**
 * Turns hand-written JSON into strict JSON by blanking comments and trailing commas.
 * Values keep every digit, and every line keeps its number.
 * Throws `TEXT_MALFORMED`, which never quotes the input: it may hold secrets.
 */
export function strictJson(input: string | Buffer, source: string, valuesCount = 500_000): string {
  const blank = (match: string) => (/^"|^\/\*(?![\s\S]*\*\/$)/.test(match) ? match : match.replaceAll(/[^\n]/g, ' '));
  const decoded = typeof input === 'string' ? input : decodeText(input, source);
  const text = normalizeLines(decoded).replaceAll(stringOrComment, blank).replaceAll(stringOrTrailingComma, blank);
  const excess = jsonShapeFault(Buffer.from(text), { depth: depthMax, valuesCount });
  if (excess !== undefined) throw textErrors.UNREADABLE(source, excess);
  visit(text, {
    onError(error, offset, length) {
      throw textErrors.MALFORMED(source, lineAt(text, offset), `invalid JSON: ${causeOf({ error, offset, length }, text)}`);
    },
  });
  return text;
}

export function parseRelaxedJson(input: string | Buffer, source: string): unknown {
  return JSON.parse(strictJson(input, source));
}

/** The line of each member of the outermost object. */
export function jsonMemberLines(json: string): Map<string, number> {
  const lines = new Map<string, number>();
  visit(json, {
    onObjectBegin: (_offset, _length, _line, _column, path) => path().length === 0,
    onObjectProperty: (name, _offset, _length, line) => void lines.set(name, line + 1),
  });
  return lines;
}

function causeOf({ error, offset }: ParseError, text: string): string {
  const code = printParseErrorCode(error);
  if (text.trim() === '') return 'the input is empty';
  if (offset >= text.trimEnd().length) return 'the input ends too early';
  if (/^-?(NaN|Infinity)/.test(text.slice(offset))) return 'NaN and Infinity are not JSON numbers';
  if (/^[\p{C}\p{Z}]/u.test(text.slice(offset)) && code === 'InvalidSymbol')
    return `remove the invisible character U+${text.charCodeAt(offset).toString(16).toUpperCase().padStart(4, '0')}`;
  if (text[offset] === '`') return 'remove the Markdown code fence';
  if (code === 'InvalidSymbol') return 'names and strings need straight double quotes ("); true, false and null are lower case';
  if (code === 'InvalidEscapeCharacter') return 'a backslash in a string must be doubled';
  if (code === 'CommaExpected') return 'a comma is missing after the previous value';
  return code.replaceAll(/\B[A-Z]/g, ' $&').toLowerCase();
}
