import { createHmac } from 'node:crypto';

const secret = Buffer.alloc(32, 'of the simulator');

export const superuser: string = 'root';

/** The only settings that differ from the defaults. */
export const tokenSettings: object = {
  authenticationEnabled: true,
  superUserRoles: [superuser],
  tokenSecretKey: `data:;base64,${secret.toString('base64')}`,
};

/** Signs a token as `daybook tokens create` does. A user token has the claim `daybook`. */
export function signToken(claims: { readonly sub: string } & Record<string, unknown>): string {
  const signed = [{ alg: 'HS256' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`;
}
