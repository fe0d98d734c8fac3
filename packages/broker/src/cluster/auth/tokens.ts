import { createHash } from 'node:crypto';
import { type Clock, DaybookError } from '@daybook/runtime';
import type { JWTPayload, JWTVerifyGetKey, JWTVerifyOptions } from 'jose';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import type { User } from '../../common/contract/users.ts';
import { loadJose } from './jose.ts';
import type { TenantIssuer } from './tenant-issuers.ts';
import { checkSecret, type TokenKey } from './token-keys.ts';
import { type UserClaim, userClaim, userOf } from './user-claim.ts';
import type { VerifiedTokens } from './verified-tokens.ts';

export interface TokenOptions {
  readonly clock: Clock;
  /** Or how to find the key of a token. */
  readonly keys: readonly TokenKey[] | JWTVerifyGetKey;
  readonly verified?: VerifiedTokens;
  /** Of the role: Pulsar's `tokenAuthClaim`. */
  readonly roleClaim: string;
  readonly audienceClaim: string;
  /** A token must name one of these. If undefined, it must name none (RFC 7519, section 4.1.3). */
  readonly audiences: readonly string[] | undefined;
  readonly clockSkewMs: number;
  /** Every role of a list counts. */
  readonly hasMultiRoles?: boolean;
  /** Whose key it is. It signs only user tokens. */
  readonly issuer?: TenantIssuer;
}

/** What a token says that somebody signed with one of the keys. `AUTH_REFUSED`. */
export async function readToken(token: string, options: TokenOptions): Promise<Identity> {
  const { payload, key } = await readSigned(token, options);
  const keyId = key?.id;
  const { roleClaim, clockSkewMs } = options;
  checkAudience(payload, options);
  const [role, ...others] = [payload[roleClaim]].flat();
  if (!isRole(role)) throw authErrors.REFUSED(`the token names no role in its claim "${roleClaim}"`);
  const expiresAtMs = payload.exp === undefined ? undefined : payload.exp * 1000 + clockSkewMs;
  const identity = { role, expiresAtMs, tokenId: idIn(payload, token), ...(keyId !== undefined && { keyId }) };
  const { issuer, hasMultiRoles } = options;
  const user = (): User => Object.assign(userOf(payload[userClaim], role, issuer?.tenant), { issuedAtS: payload.iat });
  // The users of two tenants may have the same name.
  if (issuer !== undefined) return { ...identity, role: `${role}@${issuer.tenant}`, issuer, user: user() };
  if (payload[userClaim] !== undefined) return { ...identity, user: user() };
  return hasMultiRoles && others.length > 0 ? { ...identity, roles: [role, ...others.filter(isRole)] } : identity;
}

/** A tenant's issuer need not know the broker's audience. */
function checkAudience(payload: JWTPayload, { audienceClaim, audiences, issuer }: TokenOptions): void {
  const named = [payload[audienceClaim] ?? []].flat();
  if (named.length === 0 ? audiences === undefined || issuer !== undefined : named.some((one) => audiences?.includes(String(one)))) return;
  const rule = audiences === undefined ? 'must be absent, or match the setting tokenAudience' : "must include this broker's audience";
  throw authErrors.REFUSED(`the token is for another audience: its claim "${audienceClaim}" ${rule}`);
}

function isRole(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== '';
}

function idIn({ jti }: JWTPayload, token: string): string {
  return typeof jti === 'string' && jti !== '' ? jti : idOfToken(token);
}

/** For tokens without an id of their own. The signature is not part of it: the same one can be written in several ways. */
export function idOfToken(token: string): string {
  return createHash('sha256')
    .update(token.slice(0, token.lastIndexOf('.')))
    .digest('hex')
    .slice(0, 32);
}

interface Signed {
  readonly payload: JWTPayload;
  /** The key that has verified it, unless a function has found that. */
  readonly key?: TokenKey | undefined;
}

type SignatureOptions = Pick<TokenOptions, 'clock' | 'keys' | 'clockSkewMs' | 'verified'>;

/** What a token claims, when its signature and times are good. `AUTH_REFUSED`. */
export async function readClaims(token: string, options: SignatureOptions): Promise<JWTPayload> {
  return (await readSigned(token, options)).payload;
}

async function readSigned(token: string, { clock, keys, clockSkewMs, verified }: SignatureOptions): Promise<Signed> {
  const { decodeJwt, errors } = await loadJose();
  const nowMs = clock.wallMs();
  const knownKey = typeof keys === 'function' ? undefined : verified?.keyOf(token, keys, nowMs);
  if (knownKey !== undefined) return { payload: decodeJwt(token), key: knownKey };
  try {
    // biome-ignore lint/style/noRestrictedGlobals: the library wants a Date; the time in it is the clock's.
    const options = { currentDate: new Date(nowMs), clockTolerance: clockSkewMs / 1000 };
    if (typeof keys === 'function') return { payload: await verify(token, keys, options) };
    const { payload, key } = await verifyWithAny(token, keys, options);
    verified?.add(token, { key, verifiedAtMs: nowMs, expiresAtMs: (payload.exp ?? Number.POSITIVE_INFINITY) * 1000 });
    return { payload, key };
  } catch (error) {
    if (error instanceof DaybookError) throw error;
    if (error instanceof errors.JWTExpired) throw authErrors.REFUSED('the token has expired');
    if (error instanceof errors.JWSSignatureVerificationFailed) throw authErrors.REFUSED('the token was signed with another key');
    if (error instanceof errors.JWTClaimValidationFailed) throw authErrors.REFUSED(`the token cannot be used: ${error.message}`);
    throw authErrors.REFUSED('the token is not a signed JSON Web Token');
  }
}

/** A token without a key id matches several keys while its provider rotates them: each is tried. */
async function verify(token: string, keys: JWTVerifyGetKey, options: JWTVerifyOptions): Promise<JWTPayload> {
  const { jwtVerify, errors } = await loadJose();
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

/** Tries each key that fits the token's algorithm. */
async function verifyWithAny(token: string, keys: readonly TokenKey[], options: JWTVerifyOptions): Promise<Signed & { readonly key: TokenKey }> {
  const { jwtVerify, errors } = await loadJose();
  let fitting: readonly TokenKey[] = [];
  const firstFitting = ({ alg }: { alg: string }): TokenKey['key'] => {
    fitting = keys.filter(({ algorithms }) => algorithms.includes(alg));
    if (fitting[0] === undefined) throw authErrors.REFUSED(`tokens signed with ${alg.slice(0, 20)} are not accepted`);
    return fitting[0].key;
  };
  try {
    return { payload: (await jwtVerify(token, firstFitting, options)).payload, key: fitting[0] as TokenKey };
  } catch (error) {
    if (error instanceof errors.JWSSignatureVerificationFailed && fitting.length > 1) return await verifyWithAny(token, fitting.slice(1), options);
    throw error;
  }
}

/** What stands in a token. */
export interface TokenFacts {
  readonly role: string;
  /** By which it can be revoked. */
  readonly id: string;
  /** Undefined: never. */
  readonly expiresAtS: number | undefined;
  /** Of a user token. */
  readonly claim?: UserClaim | undefined;
}

/** Signed with HS256; `AUTH_CONFIG_BAD_KEY` for a key that no broker would take. */
export async function makeToken({ role, id, expiresAtS, claim }: TokenFacts, secret: Uint8Array): Promise<string> {
  checkSecret('the key', secret);
  const { SignJWT } = await loadJose();
  return new SignJWT({ sub: role, jti: id, [userClaim]: claim, ...(expiresAtS !== undefined && { exp: expiresAtS }) })
    .setProtectedHeader({ alg: 'HS256' })
    .sign(secret);
}

/** What a token says, whoever signed it; undefined when it is none. */
export async function factsOfToken(token: string): Promise<TokenFacts | undefined> {
  const { decodeJwt } = await loadJose();
  try {
    const payload = decodeJwt(token);
    return {
      role: payload.sub ?? '',
      id: idIn(payload, token),
      expiresAtS: payload.exp,
      ...(payload[userClaim] !== undefined && { claim: payload[userClaim] as UserClaim }),
    };
  } catch {
    return undefined;
  }
}
