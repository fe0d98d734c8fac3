import { resolve } from 'node:path';
import { withHome } from '../real/input-file.ts';
import { unquotedScalar } from '../text/decode.ts';
import { parseRelaxedJson } from '../text/json.ts';
import type { ConfigKey } from './config-keys.ts';

/** A value that the schema would accept, but that cannot be what was meant. */
export class ValueFault extends Error {}

/** The value that a setting's text stands for. `folder` is that of the settings file. Throws {@link ValueFault}. */
export function settingValue(key: ConfigKey, given: unknown, folder: string | undefined): unknown {
  const value = typeof given === 'string' ? parsedText(key, given) : given;
  const located = (item: unknown): unknown => (typeof item === 'string' && item !== '' ? withPathResolved(key.name, item, folder) : item);
  return Array.isArray(value) ? value.map(located) : located(value);
}

/** Text that cannot be parsed stays text: the schema then says what is allowed. */
function parsedText(key: ConfigKey, text: string): unknown {
  switch (key.parse) {
    case 'number':
      return text.trim() !== '' && Number.isFinite(Number(text)) ? Number(text) : text;
    case 'boolean':
      return typeof unquotedScalar(text) === 'boolean' ? unquotedScalar(text) : text;
    case 'list':
      return /^\s*\[\s*["\]]/.test(text) ? parsedJson(text) : parsedList(text.trim());
    case 'json':
      return parsedJson(text);
    case 'text':
      return text;
  }
}

function parsedJson(text: string): unknown {
  try {
    return parseRelaxedJson(text, 'value');
  } catch {
    return text;
  }
}

const listItem = /\s*(?:"[^"]*"|'[^']*')\s*(?=,|$)|[^,]+/g;

function insideQuotes(text: string): string | undefined {
  return /^("[^"]*"|'[^']*')$/.test(text) ? text.slice(1, -1) : undefined;
}

/** `a,b`, with quotes around the items or the whole list, and in brackets unless those enclose an IPv6 address. */
function parsedList(text: string): string[] {
  const isBracketed = /^\[.*\]$/s.test(text) && !/^\[[\da-f.]*:[\da-f.]*:[\da-f:.]*\]/i.test(text);
  const items = (isBracketed ? text.slice(1, -1) : (insideQuotes(text) ?? text)).match(listItem) ?? [];
  return items.flatMap((padded) => {
    const item = padded.trim();
    const inner = insideQuotes(item);
    if (inner === undefined && /^["'“„‘]|["”]$/.test(item))
      throw new ValueFault('a quote is unmatched or curly, or a comma is missing between quoted items');
    return (inner ?? item) || [];
  });
}

const pathSetting = /(FilePath|Directory|Directories|^fileSystemURI)$/;
/** These take a path without the `file:` prefix, or the value itself. */
const pathOrValueSetting = /^(basicAuthConf|tokenSecretKey|tokenPublicKey)$/;

/**
 * Expands the home directory, as no shell does in files and after `=`. Keys and certificates (`...FilePath`, `file:PATH`)
 * are relative to the settings file, so that they can be moved together.
 */
function withPathResolved(name: string, value: string, folder: string | undefined): string {
  const [, afterPrefix] = /^file:(?:\/\/(?=[~$]))?(?!\/)(.*)$/s.exec(value) ?? [];
  if (afterPrefix === undefined && !pathSetting.test(name)) return pathOrValueSetting.test(name) ? (withHome(value) ?? value) : value;
  const base = afterPrefix !== undefined || name.endsWith('FilePath') ? folder : undefined;
  const path = withHome(afterPrefix ?? value, base);
  if (path === undefined) throw new ValueFault('only ~ and $HOME are expanded, at the start of a path: write the full path');
  return `${afterPrefix === undefined ? '' : 'file:'}${base === undefined ? path : resolve(base, path)}`;
}
