import { type JWTPayload, SignJWT } from 'jose';
import type { BrokerConfig } from '../../../common/config/config.ts';

const secret = Buffer.alloc(32, 'of tests');

/** Settings of a broker that asks everybody who they are; `root` may do everything. */
export const withTokens: Partial<BrokerConfig> = {
  authenticationEnabled: true,
  superUserRoles: ['root'],
  tokenSecretKey: `data:;base64,${secret.toString('base64')}`,
};

export function tokenOf(role: string, claims: JWTPayload = {}): Promise<string> {
  return new SignJWT({ sub: role, ...claims }).setProtectedHeader({ alg: 'HS256' }).sign(secret);
}

/** Headers by which a role is known. */
export async function as(role: string): Promise<Record<string, string>> {
  return { authorization: `Bearer ${await tokenOf(role)}` };
}
