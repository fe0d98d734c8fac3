import { createHmac, timingSafeEqual } from 'node:crypto';
import type { JWTPayload } from 'jose';
import type { TokenKey } from './token-keys.js';

const hashes = new Map([
  ['HS256', 'sha256'],
  ['HS384', 'sha384'],
  ['HS512', 'sha512'],
]);

const compactForm = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/;

export interface Signed {
  readonly payload: JWTPayload;
  readonly keyId?: string | undefined;
}

/**
 * Accepts an ordinary, current token that is signed with one of the secret keys, at a tenth of the cost of the Web Crypto API, which
 * `jose` uses. Undefined refuses nothing: `jose` then has to judge the token.
 */
export function readWithSecret(token: string, keys: readonly TokenKey[], nowMs: number): Signed | undefined {
  const [, header = '', claims = '', signature = ''] = compactForm.exec(token) ?? [];
  const { alg, crit, b64 } = objectIn(header) ?? {};
  const hash = hashes.get(alg as string);
  if (hash === undefined || crit !== undefined || b64 !== undefined) return undefined;
  const given = Buffer.from(signature, 'latin1');
  const signer = keys.find(({ key, algorithms }) => {
    if (!algorithms.includes(alg as string)) return false;
    const expected = Buffer.from(createHmac(hash, key).update(`${header}.${claims}`, 'latin1').digest('base64url'), 'latin1');
    return expected.length === given.length && timingSafeEqual(expected, given);
  });
  const payload = signer && objectIn(claims);
  return payload !== undefined && isCurrent(payload, Math.floor(nowMs / 1000)) ? { payload, keyId: signer?.id } : undefined;
}

function isCurrent({ iat = 0, nbf = 0, exp = Number.POSITIVE_INFINITY }: Record<string, unknown>, nowS: number): boolean {
  return typeof iat === 'number' && typeof nbf === 'number' && typeof exp === 'number' && nbf <= nowS && nowS < exp;
}

function objectIn(part: string): Record<string, unknown> | undefined {
  const text = Buffer.from(part, 'base64url').toString();
  // Invalid UTF-8 would give two users one name.
  if (!text.startsWith('{') || text.includes('\ufffd')) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
