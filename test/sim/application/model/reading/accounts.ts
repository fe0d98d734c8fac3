import { generateKeyPairSync } from 'node:crypto';
import type { UserPermission } from '@daybook/client/tokens';
import type { Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/** A user may read `all` messages, its `own` ones, which have its name as their key, or `none`. */
export type Rights = 'all' | 'own' | 'none';

export interface Token {
  readonly user: string;
  readonly rights: Rights;
  readonly issuedMs: number;
  readonly expiresMs: number;
  readonly text: string;
}

/** A user may be refused from `begunMs` until `liftedMs`, and has to be from `confirmedMs` until `liftingMs`. */
export interface Revocation {
  readonly begunMs: number;
  confirmedMs: number;
  liftingMs: number;
  liftedMs: number;
}

export interface Account {
  rights: Rights;
  readonly revocations: Revocation[];
}

/** No run depends on the bytes of this key. */
const keyPair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const publicKey = keyPair.publicKey.export({ type: 'spki', format: 'pem' });
const privateKey = keyPair.privateKey.export({ format: 'jwk' });

/** The application's server, which knows its users and signs their tokens. */
export class Accounts {
  readonly #world: World;
  readonly #accounts: Map<string, Account> = new Map();
  readonly #issuers: Map<Tenant, Promise<string>> = new Map();
  #issuersCount: number = 0;

  constructor(world: World) {
    this.#world = world;
  }

  of(tenant: Tenant, user: string): Account {
    return this.#accounts.getOrInsertComputed(`${user}@${tenant}`, () => ({ rights: user === 'cy' ? 'all' : 'own', revocations: [] }));
  }

  /** It grants the topics that the page has named. */
  async issue(tenant: Tenant, user: string, topics: readonly string[], expiresInSeconds: number): Promise<Token> {
    const key = JSON.stringify({ kid: `daybook:${tenant}/${await this.#issuerOf(tenant)}`, ...privateKey });
    const { rights } = this.of(tenant, user);
    const permission = (topic: string): UserPermission => ({
      topic,
      actions: rights === 'none' ? ['produce'] : ['consume'],
      ...(rights !== 'none' && { subscriptions: ['{role}'] }),
      ...(rights === 'own' && { filter: 'key = $role' }),
    });
    const issuedMs = this.#world.nowMs;
    const { issueUserToken } = this.#world.device('operator').library;
    const text = await issueUserToken(key, { user, permissions: topics.map(permission), expiresInSeconds });
    return { user, rights, issuedMs, expiresMs: issuedMs + 1000 * expiresInSeconds, text };
  }

  /** Adds a second issuer, switches to it, and removes the first. */
  async rotate(tenant: Tenant): Promise<void> {
    const old = await this.#issuerOf(tenant);
    const added = await this.#addIssuer(tenant);
    this.#issuers.set(tenant, Promise.resolve(added));
    await this.#world.admin.delete(`tenants/${tenant}/issuers/${old}`).catch(() => {});
  }

  #issuerOf(tenant: Tenant): Promise<string> {
    return this.#issuers.getOrInsertComputed(tenant, () => this.#addIssuer(tenant));
  }

  async #addIssuer(tenant: Tenant): Promise<string> {
    const name = `web${++this.#issuersCount}`;
    await this.#world.persist(() => this.#world.admin.put(`tenants/${tenant}/issuers/${name}`, { publicKey }));
    return name;
  }
}
