import { type LiteralJson, NumberText } from '@daybook/proto';

/** Each nested record takes three or four levels. */
export const schemaJsonLimits = { depthMax: 500, lengthMax: 16 * 1024 * 1024 } as const;

/** Blanks Java-style comments outside strings. Positions stay the same, for the sake of syntax errors. */
export function withoutComments(text: string): string {
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\r\n]*|\/\*.*?(?:\*\/|$)|^\uFEFF/gs, (found) =>
    found.startsWith('"') ? found : ' '.repeat(found.length),
  );
}

/** JSON with sorted members and one spelling for each number. */
export function canonicalJson(json: LiteralJson): string {
  if (json instanceof NumberText) return String(exactInteger(json) ?? Number(json.text));
  if (Array.isArray(json)) return `[${json.map(canonicalJson)}]`;
  if (json instanceof Map) return `{${Array.from(json, ([key, value]) => `${JSON.stringify(key)}:${canonicalJson(value)}`).sort()}}`;
  return JSON.stringify(json);
}

/** The integer that a literal such as `12`, `12.0` or `1.2e1` denotes; undefined for fractions and very long literals. */
export function exactInteger({ text }: NumberText): bigint | undefined {
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d{1,40})(?:\.(\d{1,40}))?(?:e([+-]?\d{1,2}))?$/i.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const digits = BigInt(whole + fraction);
  const shift = Number(exponent) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(shift));
  if (shift >= 0) return digits * scale;
  return digits % scale === 0n ? digits / scale : undefined;
}

/** False if the number would be stored as an infinity or as 0, although it is neither. */
export function fitsFloat(text: string, kind: 'float' | 'double'): boolean {
  const stored = kind === 'float' ? Math.fround(Number(text)) : Number(text);
  return (Number.isFinite(stored) && stored !== 0) || !/^[^eE]*[1-9]/.test(text);
}
