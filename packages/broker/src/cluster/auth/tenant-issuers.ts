import { isAddressableName } from '@daybook/proto';
import { recentValues } from '@daybook/runtime/internal';
import { authConfigErrors, authErrors } from '../../common/contract/auth-errors.ts';
import type { Issuers } from '../../common/contract/broker.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { loadJose } from './jose.ts';
import { publicKey, type TokenKey } from './token-keys.ts';

const keyIdPattern = /^daybook:([^/]+)\/(.+)$/;
const keysMax = 1000;

export type TenantIssuer = NonNullable<Identity['issuer']>;

export const issuersMax = 16;

export function isIssuerName(name: string): boolean {
  return /^[\w-]{1,64}$/.test(name);
}

/** An issuer's public key as it is stored. Throws a `RangeError` for any other text. */
export function issuerPem(given: string): string {
  if (given.includes('PRIVATE KEY')) throw new RangeError('This is a private key: send only the public one');
  try {
    const { key } = publicKey(given, undefined);
    return key instanceof Uint8Array ? given : String(key.export({ type: 'spki', format: 'pem' }));
  } catch (error) {
    if (!authConfigErrors.BAD_KEY.is(error)) throw error;
    throw new RangeError('publicKey must be a public key in PEM: EC, Ed25519, or RSA with 2,048 bits or more');
  }
}

export function issuerKeyIn(record: { readonly issuers?: unknown } | undefined, name: string): string | undefined {
  const issuers = (record?.issuers ?? {}) as Issuers;
  return Object.hasOwn(issuers, name) ? issuers[name] : undefined;
}

/** Finds the key of a token whose header has `"kid": "daybook:TENANT/ISSUER"`. */
export class TenantIssuers {
  readonly #tenantRecord: (tenant: string) => Promise<{ readonly issuers?: unknown } | undefined>;
  readonly #keys = recentValues<TokenKey>(keysMax);

  constructor(tenantRecord: (tenant: string) => Promise<{ readonly issuers?: unknown } | undefined>) {
    this.#tenantRecord = tenantRecord;
  }

  /** Undefined for a token of another kind. `AUTH_REFUSED`. */
  async find(token: string): Promise<{ issuer: TenantIssuer; key: TokenKey } | undefined> {
    const [, tenant, name] = keyIdPattern.exec(await keyIdIn(token)) ?? [];
    if (tenant === undefined || name === undefined) return undefined;
    const pem = isAddressableName(tenant) ? issuerKeyIn(await this.#tenantRecord(tenant), name) : undefined;
    if (pem === undefined) throw authErrors.REFUSED("the token's issuer is not registered: see daybook tokens issuer list");
    const key = this.#keys.get(pem) ?? publicKey(pem, undefined);
    this.#keys.set(pem, key);
    return { issuer: { tenant, name, publicKey: pem }, key };
  }
}

/** The `kid` of a token's header, which nobody has verified yet. Empty if the token has none, or is malformed. */
async function keyIdIn(token: string): Promise<string> {
  const { decodeProtectedHeader } = await loadJose();
  try {
    const { kid } = decodeProtectedHeader(token);
    return typeof kid === 'string' ? kid : '';
  } catch {
    return '';
  }
}
