import { fstatSync } from 'node:fs';
import { readLines, textErrors } from '@daybook/runtime/text';
import { printWarning } from './output.ts';

/** Payloads from standard input, one per line. */
export function inputLines(): AsyncIterable<Buffer> {
  // Node would read a directory as an empty stream.
  if (fstatSync(0).isDirectory()) throw textErrors.UNREADABLE('standard input', 'it is a directory');
  return readLines(process.stdin, 'standard input', (from) => printWarning(`converting standard input from ${from.toUpperCase()} to UTF-8`));
}
