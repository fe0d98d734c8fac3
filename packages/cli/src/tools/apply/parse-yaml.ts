import { printable, textErrors } from '@daybook/runtime/text';
import { Composer, CST, type Document, Lexer, type LineCounter, Parser } from 'yaml';

/** Keys count as values. */
export const valuesMax = 500_000;
export const depthMax = 500;
/** The parser also keeps every comment, line break and run of spaces. */
const tokensMax = 6 * valuesMax;

const values: ReadonlySet<unknown> = new Set(['scalar', 'single-quoted-scalar', 'double-quoted-scalar', 'alias', 'flow-seq-start', 'flow-map-start']);
/** Each of these implies a value, which may be empty. */
const separators: ReadonlySet<unknown> = new Set(['comma', 'seq-item-ind', 'explicit-key-ind', 'map-value-ind', 'anchor', 'tag']);

/** Parses one document. It refuses a text beyond the limits before it has built its tree, which takes up to a kilobyte for each value. */
export function parseYaml(text: string, name: string, lines: LineCounter): Document.Parsed {
  checkSize(text, name);
  const composer = new Composer({ uniqueKeys: false, intAsBigInt: true, schema: 'core' });
  const [first, second] = composer.compose(syntaxOf(text, name, lines), true, text.length);
  const document = first as Document.Parsed;
  const [fault] = [...document.errors, ...document.warnings];
  if (fault !== undefined) throw invalid(name, lines, fault.pos[0], fault.message);
  if (second !== undefined) throw invalid(name, lines, second.range[0], 'the file must hold one document');
  return document;
}

function invalid(name: string, lines: LineCounter, offset: number, cause: string): Error {
  return textErrors.MALFORMED(name, lines.linePos(offset).line, printable(`invalid YAML: ${cause}`));
}

/** The lexer keeps nothing, so this takes no memory. */
function checkSize(text: string, name: string): void {
  let valuesCount = 0;
  let separatorsCount = 0;
  let tokensCount = 0;
  for (const token of new Lexer().lex(text)) {
    const type = CST.tokenType(token);
    if (values.has(type)) valuesCount++;
    else if (separators.has(type)) separatorsCount++;
    if (Math.max(valuesCount, separatorsCount) > valuesMax) throw textErrors.UNREADABLE(name, `it has more than ${valuesMax} values`);
    if (++tokensCount > tokensMax) throw textErrors.UNREADABLE(name, `it has more than ${tokensMax} words, signs, comments and line breaks`);
  }
}

function* syntaxOf(text: string, name: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  for (const token of new Lexer().lex(text)) {
    yield* parser.next(token);
    // The stack also holds the document and the current scalar.
    if (parser.stack.length > depthMax + 2)
      throw textErrors.MALFORMED(name, lines.linePos(parser.offset).line, `the file exceeds ${depthMax} levels`);
  }
  yield* parser.end();
}
