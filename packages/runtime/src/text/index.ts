// The one reader for text that people write. It is a separate entry point so that short commands load nothing else.
export { readInputFile, readPemFile, readTextFile, typedPath } from '../real/input-file.ts';
export { keyText, normalizePem, parseToken } from './credentials.ts';
export { decodeText, normalizeLines, unquotedScalar } from './decode.ts';
export { textErrors } from './errors.ts';
export { parseRelaxedJson, strictJson } from './json.ts';
export { readLines } from './lines.ts';
export { printable, printableLines } from './printable.ts';
export { type Property, parseProperties } from './properties.ts';
