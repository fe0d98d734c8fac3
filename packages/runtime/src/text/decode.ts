import { isUtf8 } from 'node:buffer';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { lineAt, textErrors } from './errors.ts';

/** Decodes UTF-8, or UTF-16 with a byte order mark. Invalid bytes and zero bytes throw `TEXT_MALFORMED`; they are never replaced. */
export function decodeText(bytes: Buffer, source: string): string {
  const text = legacyHookDecode(bytes);
  // The library turns invalid bytes into U+FFFD, which valid UTF-8 may contain as well.
  const invalidAt = isUtf8(bytes) ? text.indexOf('\0') : text.search(/[\0\ufffd]/);
  if (invalidAt < 0) return text;
  throw textErrors.MALFORMED(source, lineAt(text, invalidAt), 'it is not UTF-8 text. Save it as UTF-8, without compression');
}

/** Converts line endings to LF. */
export function normalizeLines(text: string): string {
  return text.replaceAll(/\r\r\n|\r\n?/g, '\n');
}

/** Removes one pair of matching quotes. */
export function unquoted(text: string): string {
  return /^(["'])([^"']*)\1$/.exec(text)?.[2] ?? text;
}

/** `"60"` becomes 60 and `"true"` becomes true. Any other value is returned unchanged. */
export function unquotedScalar(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  const text = value.trim().toLowerCase();
  if (text === 'true' || text === 'false') return text === 'true';
  if (!/^[+-]?\d{1,19}(\.\d+)?$/.test(text)) return value;
  return text.includes('.') || Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
}
