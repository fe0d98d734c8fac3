import { readInputFile } from '../real/input-file.ts';
import { decodeText, normalizeLines } from '../text/decode.ts';
import { textErrors } from '../text/errors.ts';
import { jsonMemberLines, strictJson } from '../text/json.ts';
import { type Property, parseProperties } from '../text/properties.ts';

export type ConfigFile = { values: Record<string, unknown>; lines: ReadonlyMap<string, number> } | { properties: readonly Property[] };

const bytesMax = 1024 * 1024;
/** Each unknown name is compared with all known ones. */
const valuesMax = 10_000;

/** Reads JSON or Java properties. The content decides the format, because mounted files often have no extension. */
export function readConfigFile(file: string): ConfigFile {
  const text = decodeText(readInputFile(file, bytesMax), file);
  const content = normalizeLines(text)
    .replaceAll(/^[^\S\n]*(#|\/\/).*$/gm, '')
    .trim();
  if (/\.(ya?ml|toml)$/i.test(file) && !content.startsWith('{')) throw textErrors.UNREADABLE(file, 'the supported formats are JSON and .conf');
  if (text.trim() === '') throw textErrors.UNREADABLE(file, 'it is empty');
  const isJson = /\.jsonc?$/i.test(file) || /^[{/"]/.test(content);
  if (!isJson) return { properties: parseProperties(text, file) };
  const json = strictJson(text, file, valuesMax);
  if (!json.trimStart().startsWith('{')) throw textErrors.MALFORMED(file, 1, 'expected a JSON object');
  return { values: JSON.parse(json) as Record<string, unknown>, lines: jsonMemberLines(json) };
}
