import { createHmac } from 'node:crypto';

export const tokenSecret = 'a-secret-of-32-bytes-for-benches';

/** Daybook's settings for these tokens. The role `root` may do everything. */
export const withTokens: readonly string[] = [
  'authenticationEnabled=true',
  'superUserRoles=root',
  `tokenSecretKey=data:;base64,${Buffer.from(tokenSecret).toString('base64')}`,
];

/** Valid for a day. */
export function signedToken(claims: object): string {
  const parts = [{ alg: 'HS256' }, { ...claims, exp: Math.floor(Date.now() / 1000) + 86_400 }];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${signed}.${createHmac('sha256', tokenSecret).update(signed).digest('base64url')}`;
}
