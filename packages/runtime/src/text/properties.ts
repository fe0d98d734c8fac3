import { normalizeLines, unquoted } from './decode.ts';
import { textErrors } from './errors.ts';

export interface Property {
  readonly name: string;
  readonly value: string;
  readonly line: number;
}

/**
 * Parses Java properties, the format of Pulsar's and BookKeeper's `.conf` files. The last value of a name wins. Unlike
 * Java, it drops trailing whitespace, a trailing ` # comment` and quotes around a value, and requires `=` or `:`.
 */
export function parseProperties(text: string, source: string): Property[] {
  const lines = normalizeLines(text)
    .split('\n')
    .map((line) => line.trim());
  const properties = new Map<string, Property>();
  for (let index = 0; index < lines.length; index++) {
    const line = index + 1;
    const first = lines[index] as string;
    if (/^($|[#!;]|\/\/)/.test(first)) continue;
    const parts = [first];
    while (/(?<!\\)(\\\\)*\\$/.test(parts.at(-1) as string)) parts.push((parts.pop() as string).slice(0, -1), lines[++index] ?? '');
    const content = parts.join('');
    const [, name, rest] = /^([\w.-]+)\s*[=:](.*)$/s.exec(content) ?? [];
    if (name === undefined || rest === undefined) throw textErrors.MALFORMED(source, line, 'expected NAME=VALUE or a comment that starts with #');
    const value = /^\s*("[^"]*"|'[^']*')\s*(#.*)?$/.exec(rest)?.[1] ?? rest.replace(/\s#.*/, '').trim();
    properties.set(name, { name, value: unescaped(unquoted(value)), line });
  }
  return [...properties.values()];
}

const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

function unescaped(value: string): string {
  return value.replaceAll(/\\(u[\da-fA-F]{4}|.)/g, (_match, code: string) =>
    code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (escapes[code] ?? code),
  );
}
