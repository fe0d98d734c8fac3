import { badArgument } from './errors.ts';
import { checkAgainst } from './options.ts';
import { encoder } from './text.ts';

/** What a user may do with some topics. `{role}` in a name, and `$role` in a filter, stand for the user. */
export interface UserPermission {
  /** `TOPIC`, `TENANT/NAMESPACE/TOPIC` or a full name. A `*` at the end matches any rest of the name. */
  topic: string;
  /** `consume` includes readers and table views. */
  actions: readonly ('produce' | 'consume')[];
  /** The subscriptions that consumers may use, perhaps ending in `*`. Default: none. */
  subscriptions?: readonly string[];
  /** The user receives only the messages that match. */
  filter?: string;
  /** The only keys that the user may publish with, perhaps ending in `*`. Default: any key, or none. */
  publishKeys?: readonly string[];
}

/** For the defaults, see docs/reference/permissions.md#limits. */
export interface UserLimits {
  connections?: number;
  sessions?: number;
  messagesPerSecond?: number;
  bytesPerSecond?: number;
  topics?: number;
  subscriptions?: number;
}

export interface UserTokenOptions {
  /** The user's id in the application. */
  user: string;
  permissions: readonly UserPermission[];
  limits?: UserLimits;
  /** Default 900. */
  expiresInSeconds?: number;
}

const kinds = { user: 'string', permissions: 'object', limits: 'object', expiresInSeconds: 1 } as const;
const permissionKinds = { topic: 'string', actions: 'object', subscriptions: 'object', filter: 'string', publishKeys: 'object' } as const;
const limitKinds = { connections: 1, sessions: 1, messagesPerSecond: 1, bytesPerSecond: 1, topics: 0, subscriptions: 0 };
/** Leaves room for a browser's other headers. */
const signedLengthMax = 14_000;
const permissionsMax = 100;
const ecdsa = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

/**
 * Signs a token for one user of an application. Call it on a server: whoever has the key can act as any user.
 *
 * @param issuerKey The text of the file that `daybook tokens issuer add` has written.
 */
export async function issueUserToken(issuerKey: string, options: UserTokenOptions): Promise<string> {
  checkAgainst(kinds, 'issueUserToken', options);
  const { user, permissions, limits, expiresInSeconds = 900 } = options;
  if (user === undefined || !Array.isArray(permissions)) throw badArgument('issueUserToken needs a user and a list of permissions');
  if (permissions.length > permissionsMax)
    throw badArgument(
      `a token may have ${permissionsMax} permissions, and this one has ${permissions.length}: use patterns, or open fewer topics at once`,
    );
  for (const permission of permissions) checkAgainst(permissionKinds, 'a permission', permission);
  checkAgainst(limitKinds, 'limits', limits ?? {});
  const { kid, key } = await importKey(issuerKey);
  const iat = Math.floor(Date.now() / 1000);
  const claims = { sub: user, jti: crypto.randomUUID(), iat, exp: iat + expiresInSeconds, daybook: { permissions, limits } };
  const signed = [{ alg: 'ES256', kid }, claims].map((part) => base64Url(encoder.encode(JSON.stringify(part)))).join('.');
  if (signed.length > signedLengthMax)
    throw badArgument('the token would not fit into the headers of a request: use patterns instead of many permissions');
  return `${signed}.${base64Url(new Uint8Array(await crypto.subtle.sign(ecdsa, key, encoder.encode(signed))))}`;
}

async function importKey(text: string): Promise<{ kid: string; key: Awaited<ReturnType<typeof crypto.subtle.importKey>> }> {
  try {
    const { kid, ...jwk } = JSON.parse(text);
    if (typeof kid === 'string') return { kid, key: await crypto.subtle.importKey('jwk', jwk, ecdsa, false, ['sign']) };
  } catch {
    // The cause could quote the key.
  }
  throw badArgument('the key must be the text of a file from "daybook tokens issuer add"');
}

function base64Url(bytes: Uint8Array): string {
  const binary = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('');
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}
