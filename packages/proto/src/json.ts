import { jsonShapeFault } from '@daybook/runtime/portable';
import { protoErrors } from './errors.ts';

/**
 * JSON without loss: integers beyond 2^53 are bigint, and bigint is printed as a number. With limits, so that no text can exhaust the stack or the memory
 * of whoever walks through the result. Runs in browsers.
 */
export interface JsonLimits {
  readonly depthMax: number;
  readonly lengthMax: number;
}

export const jsonLimitsDefault: JsonLimits = { depthMax: 64, lengthMax: 16 * 1024 * 1024 };

/** Throws `PROTO_JSON_MALFORMED`, `PROTO_JSON_TOO_DEEP`, `PROTO_JSON_TOO_LONG`. */
export function parseJson(text: string, limits: JsonLimits = jsonLimitsDefault): unknown {
  if (text.length > limits.lengthMax) throw protoErrors.JSON_TOO_LONG(text.length, limits.lengthMax);
  if (isTooDeep(text, limits.depthMax)) throw protoErrors.JSON_TOO_DEEP(limits.depthMax);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw protoErrors.JSON_MALFORMED(error instanceof Error ? error.message : String(error), { cause: error });
  }
  // Only numbers that lost digits on the way are worth the slower parser.
  return hasUnsafeNumber(value) ? JSON.parse(text, reviveNumber) : value;
}

function reviveNumber(_key: string, value: unknown, context?: { source?: string }): unknown {
  return typeof value === 'number' && context?.source !== undefined ? numberOf(context.source) : value;
}

/** Longer ones are nobody's ids, and a million digits take half a second to print. */
const bigintDigitsMax = 40;

function numberOf(literal: string): number | bigint {
  const number = Number(literal);
  return Number.isSafeInteger(number) || /[.eE]/.test(literal) || literal.length > bigintDigitsMax ? number : BigInt(literal);
}

/** Looking for brackets with indexOf costs next to nothing on the usual text, a few brackets and a long string. Only many brackets need the exact count. */
function isTooDeep(text: string, depthMax: number): boolean {
  let openers = 0;
  for (const bracket of ['{', '[']) {
    for (let at = text.indexOf(bracket); at >= 0; at = text.indexOf(bracket, at + 1)) {
      if (++openers > depthMax) return jsonShapeFault(new TextEncoder().encode(text), { depth: depthMax }) !== undefined;
    }
  }
  return false;
}

function hasUnsafeNumber(value: unknown): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(value)) return value.some(hasUnsafeNumber);
  for (const key in value) if (hasUnsafeNumber((value as Record<string, unknown>)[key])) return true;
  return false;
}

/** As JSON.stringify, with bigint as a number literal. */
export function stringifyJson(value: unknown): string {
  if (!hasBigint(value)) return JSON.stringify(value) ?? 'null';
  return JSON.stringify(value, (_key, item) => (typeof item === 'bigint' ? JSON.rawJSON(String(item)) : item));
}

function hasBigint(value: unknown): boolean {
  if (typeof value === 'bigint') return true;
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(value)) return value.some(hasBigint);
  for (const key in value) if (hasBigint((value as Record<string, unknown>)[key])) return true;
  return false;
}

/** An escaped backslash, an escaped surrogate pair, or else the start of an escaped half, which is captured. */
const surrogateEscapes = /\\(?:\\|u[dD][89abAB]\w\w\\u[dD][c-fC-F]|(u[dD][89a-fA-F]))/g;

/** Whether a JSON text escapes half a surrogate pair. UTF-8 cannot hold such a string. */
export function hasLoneSurrogate(json: string): boolean {
  if (!/\\u[dD]/.test(json)) return false;
  for (const [, half] of json.matchAll(surrogateEscapes)) if (half !== undefined) return true;
  return false;
}
