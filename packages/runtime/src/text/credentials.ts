import { normalizeLines, unquoted } from './decode.ts';
import { lineAt, textErrors } from './errors.ts';

/**
 * The text of a key or secret file, or undefined for binary data. Persisted: every release must derive the same secret from
 * the same file, so these rules cannot follow `decodeText`. They include UTF-16 without a byte order mark.
 */
export function keyText(bytes: Buffer): string | undefined {
  const head = bytes.toString('latin1', 0, 16);
  const isLittleEndian = /^\xff\xfe(?!\0\0)|^(?:[\t\n\r -\xff]\0){2,}$/.test(head);
  const isBigEndian = /^\xfe\xff|^(?:\0[\t\n\r -\xff]){2,}$/.test(head);
  try {
    return new TextDecoder(isLittleEndian ? 'utf-16le' : isBigEndian ? 'utf-16be' : 'utf-8', { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Extracts a JWT from comments, quotes, line wrapping and a `Bearer` prefix. Any other token is only trimmed. */
export function parseToken(input: string, source: string): string {
  const text = normalizeLines(input);
  const jwt = unquoted(text.replaceAll(/^[^\S\n]*#.*$/gm, '').trim())
    .replace(/^(?:(?:authorization:\s*)?bearer\s|token:)/i, '')
    .replaceAll(/[\s\u200b]/g, '');
  if (/^ey[\w-]+\.[\w-]+\.[\w-]+$/.test(jwt)) return jwt;
  const token = text.trim();
  if (token === '') throw textErrors.UNREADABLE(source, 'it is empty, and should contain a token');
  const wrong = token.search(/[^\t -~\xa0-\xff]/);
  if (wrong < 0) return token;
  const cause = token[wrong] === '\n' ? 'expected one token, but found more text' : 'the token contains a control or non-ASCII character';
  throw textErrors.MALFORMED(source, lineAt(text, text.indexOf(token) + wrong + 1), cause);
}

/** Rebuilds the PEM blocks of a text, whatever their indentation and wrapping. Text between the blocks is dropped. */
export function normalizePem(input: string, source: string): string {
  const text = normalizeLines(input)
    .replaceAll(/[^\S\n]+/g, ' ')
    .replaceAll(/^ ?#.*/gm, '');
  const blocks = Array.from(text.matchAll(/-----BEGIN ([A-Z\d ]+)-----([\s\S]*?)(-----END \1-----|(?![\s\S]))/gm), (match) => {
    const [block, label, content = '', end] = match;
    const malformed = (cause: string) => textErrors.MALFORMED(source, lineAt(text, match.index), `the ${label} block ${cause}`);
    if (/ENCRYPTED PRIVATE|Proc-Type:/.test(block)) throw malformed('is protected by a passphrase. Decrypt it with `openssl pkey`');
    if (end === '') throw malformed('has no END line');
    const base64 = content.replaceAll(/\s|\\[rn]/g, '');
    if (!/^[A-Za-z\d+/]+={0,2}$/.test(base64)) throw malformed('is not valid base64');
    return `-----BEGIN ${label}-----\n${base64.replaceAll(/.{1,64}/g, '$&\n')}${end}\n`;
  });
  if (blocks.length === 0) throw textErrors.UNREADABLE(source, 'it has no -----BEGIN line. Convert DER, PKCS#12 and JKS files to PEM');
  return blocks.join('');
}
