import { type MetadataStore, paths, type Watch } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import { refusalOfRole } from '../../common/contract/audit.js';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { Identity, RevokedUserRecords } from '../../common/contract/gate.js';
import { tenantOfPermission, tenantsOf, type User } from '../../common/contract/users.js';
import { allOf } from '../../common/contract/watches.js';
import { LiveRecords } from '../policies/live-records.js';
import { changeRecord, encodeRecord, readRecord } from '../policies/records.js';

/** A tenant's names are one record. */
const recordBytesMax = 512 * 1024;

export interface RevokedUsersParts {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
}

/** The users that are locked out of a tenant until that is lifted, whoever has signed their tokens. It depends on no clock. */
export class RevokedUsers implements RevokedUserRecords {
  readonly #store: MetadataStore;
  readonly #live: LiveRecords;

  constructor(parts: RevokedUsersParts) {
    this.#store = parts.store;
    this.#live = new LiveRecords({ ...parts, pathOf: paths.revokedUsers, read: async (tenant) => ({ names: new Set(await this.list(tenant)) }) });
  }

  async list(tenant: string): Promise<readonly string[]> {
    return usersIn((await readRecord(this.#store, paths.revokedUsers(tenant)))?.record);
  }

  async set(tenant: string, user: string, isRevoked: boolean): Promise<void> {
    const changed = (record: Record<string, unknown>): Record<string, unknown> => {
      const users = usersIn(record).filter((other) => other !== user);
      if (isRevoked && encodeRecord([...users, user]).length > recordBytesMax) throw authErrors.TOO_MANY_REVOKED_USERS(recordBytesMax);
      return { users: isRevoked ? [...users, user] : users };
    };
    await changeRecord(this.#store, paths.revokedUsers(tenant), changed, {});
    await this.#live.refresh(tenant);
  }

  /** The identity without its permissions in the tenants that have revoked its user. `AUTH_USER_REVOKED` if no tenant is left. */
  async admitted(identity: Identity): Promise<Identity> {
    const { user } = identity;
    if (user === undefined) return identity;
    const tenants = tenantsOf(user);
    const revoking: string[] = [];
    for (const tenant of tenants) if (await this.has(tenant, user.name)) revoking.push(tenant);
    if (revoking.length === 0) return identity;
    if (revoking.length === tenants.length) throw refusalOfRole(authErrors.USER_REVOKED(user.name, revoking[0] as string), identity.role);
    const permissions = user.permissions.filter((one) => !revoking.includes(tenantOfPermission(one)));
    return { ...identity, user: { ...user, permissions } };
  }

  /** It reads nothing while another user of the tenant is connected. */
  async has(tenant: string, user: string): Promise<boolean> {
    return namesIn(this.#live.known(tenant))?.has(user) ?? (await this.list(tenant)).includes(user);
  }

  watch(user: User, revoked: () => void): Watch {
    const watches = tenantsOf(user).map((tenant) => this.#live.follow(tenant, (record) => namesIn(record)?.has(user.name) && revoked()));
    return watches.length === 1 ? (watches[0] as Watch) : allOf(watches);
  }
}

export function usersIn(record: Readonly<Record<string, unknown>> | undefined): readonly string[] {
  return (record?.users ?? []) as string[];
}

function namesIn(record: Readonly<Record<string, unknown>> | undefined): ReadonlySet<string> | undefined {
  return record?.names as ReadonlySet<string> | undefined;
}
