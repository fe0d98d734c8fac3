import { parseRelaxedJson, readInputFile } from '@daybook/runtime/text';
import { fileNamed } from '../key-files.js';

/** The bytes of `file:PATH`, or the argument itself, with a name for error messages. */
export function argumentInput(given: string, name: string): [input: string | Buffer, source: string] {
  const file = given.startsWith('file:') ? fileNamed(given) : undefined;
  return file === undefined ? [given, name] : [readInputFile(file), file];
}

export function jsonArgument(given: string, name: string): unknown {
  return parseRelaxedJson(...argumentInput(given, name));
}
