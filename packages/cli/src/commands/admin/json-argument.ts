import { parseRelaxedJson, readInputFile, typedPath } from '@daybook/runtime/text';

/** No JSON text starts with `file:`, `./` or `/name`, or is a bare name with an extension. */
const filePath = /^(file:.*|[.~]*\/[^/*].*|[\w.][^"{[]*\.[a-z]\w*)$/i;

/** The bytes of a file, or the argument itself, with a name for error messages. */
export function argumentInput(given: string, name: string): [input: string | Buffer, source: string] {
  return filePath.test(given) ? [readInputFile(given), typedPath(given)] : [given, name];
}

export function jsonArgument(given: string, name: string): unknown {
  return parseRelaxedJson(...argumentInput(given, name));
}
