import { createECDH, createHmac, createPrivateKey, createPublicKey, sign } from 'node:crypto';

export const tokenSecret = 'a-secret-of-32-bytes-for-benches';

/** Daybook's settings for these tokens. The role `root` may do everything. */
export const withTokens: readonly string[] = [
  'authenticationEnabled=true',
  'superUserRoles=root',
  `tokenSecretKey=data:;base64,${Buffer.from(tokenSecret).toString('base64')}`,
];

/** Derived from the secret, so that every thread has the same key. */
const curve = createECDH('prime256v1');
curve.setPrivateKey(Buffer.from(tokenSecret));
const [x, y, d] = [curve.getPublicKey().subarray(1, 33), curve.getPublicKey().subarray(33), curve.getPrivateKey()].map((part) =>
  part.toString('base64url'),
) as [string, string, string];
const issuerKey = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', x, y, d } });

/** To be registered as the issuer `web` of the tenant `public`. */
export const issuerPublicKey: string = String(createPublicKey(issuerKey).export({ type: 'spki', format: 'pem' }));

/** Valid for a day. */
function signedPart(header: object, claims: object): string {
  const parts = [header, { ...claims, exp: Math.floor(Date.now() / 1000) + 86_400 }];
  return parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
}

export function signedToken(claims: object): string {
  const signed = signedPart({ alg: 'HS256' }, claims);
  return `${signed}.${createHmac('sha256', tokenSecret).update(signed).digest('base64url')}`;
}

/** Signed with ES256, as `issueUserToken` does. */
export function issuedToken(claims: object): string {
  const signed = signedPart({ alg: 'ES256', kid: 'daybook:public/web' }, claims);
  return `${signed}.${sign('sha256', Buffer.from(signed), { key: issuerKey, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}
