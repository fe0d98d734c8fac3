// The one reader for text that people write. It is a separate entry point so that short commands load nothing else.
export { readInputFile, readPemFile, readTextFile, typedPath } from '../real/input-file.js';
export { keyText, normalizePem, parseToken } from './credentials.js';
export { decodeText, normalizeLines, unquotedScalar } from './decode.js';
export { textErrors } from './errors.js';
export { parseRelaxedJson, strictJson } from './json.js';
export { readLines } from './lines.js';
export { printable, printableLines } from './printable.js';
export { type Property, parseProperties } from './properties.js';
