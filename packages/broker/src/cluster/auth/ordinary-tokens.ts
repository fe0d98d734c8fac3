import { createHash, createHmac, type KeyObject, timingSafeEqual, verify } from 'node:crypto';
import type { RecentValues } from '@daybook/runtime/internal';
import type { JWTPayload } from 'jose';
import type { TokenKey } from './token-keys.ts';

const ecdsaBytes: Readonly<Record<string, number>> = { ES256: 64, ES384: 96, ES512: 132 };
const compactForm = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/;

export interface Signed {
  readonly payload: JWTPayload;
  readonly keyId?: string | undefined;
}

/** By a token's digest, the public key that has verified it. A client that reconnects shows the same token again. */
export type VerifiedSignatures = RecentValues<TokenKey>;

/**
 * Accepts an ordinary, current token that is signed by HMAC or ECDSA with one of the keys, at a fraction of the cost of the Web Crypto API,
 * which `jose` uses. Undefined refuses nothing: `jose` then has to judge the token.
 */
export function readOrdinaryToken(token: string, keys: readonly TokenKey[], nowMs: number, verified?: VerifiedSignatures): Signed | undefined {
  const [, header = '', claims = '', signature = ''] = compactForm.exec(token) ?? [];
  const { alg, crit, b64 } = objectIn(header) ?? {};
  if (typeof alg !== 'string' || !/^[EH]S\d+$/.test(alg) || crit !== undefined || b64 !== undefined) return undefined;
  const payload = objectIn(claims);
  if (payload === undefined || !isCurrent(payload, Math.floor(nowMs / 1000))) return undefined;
  const hash = `sha${alg.slice(2)}`;
  const signed = Buffer.from(`${header}.${claims}`, 'latin1');
  const byHmac = ({ key }: TokenKey): boolean => {
    const expected = Buffer.from(createHmac(hash, key).update(signed).digest('base64url'), 'latin1');
    return expected.length === signature.length && timingSafeEqual(expected, Buffer.from(signature, 'latin1'));
  };
  const byEcdsa = (one: TokenKey): boolean => {
    const digest = createHash('sha256').update(token).digest('base64');
    if (verified?.get(digest) === one) return true;
    const given = Buffer.from(signature, 'base64url');
    // A signature of another length makes `verify` throw.
    const isGood = given.length === ecdsaBytes[alg] && verify(hash, signed, { key: one.key as KeyObject, dsaEncoding: 'ieee-p1363' }, given);
    if (isGood) verified?.set(digest, one);
    return isGood;
  };
  const signer = keys.filter(({ algorithms }) => algorithms.includes(alg)).find(alg.startsWith('H') ? byHmac : byEcdsa);
  return signer && { payload, keyId: signer.id };
}

function isCurrent({ iat = 0, nbf = 0, exp = Number.POSITIVE_INFINITY }: Record<string, unknown>, nowS: number): boolean {
  return typeof iat === 'number' && typeof nbf === 'number' && typeof exp === 'number' && nbf <= nowS && nowS < exp;
}

export function objectIn(part: string): Record<string, unknown> | undefined {
  const text = Buffer.from(part, 'base64url').toString();
  // Invalid UTF-8 would give two users one name.
  if (!text.startsWith('{') || text.includes('\ufffd')) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
