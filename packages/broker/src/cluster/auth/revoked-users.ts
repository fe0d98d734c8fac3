import { type MetadataStore, paths, type Watch } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import { authErrors } from '../../common/contract/auth-errors.js';
import type { RevokedUserRecords } from '../../common/contract/gate.js';
import { LiveRecords } from '../policies/live-records.js';
import { changeRecord, encodeRecord, readRecord } from '../policies/records.js';

/** A tenant's names are one record. */
const recordBytesMax = 512 * 1024;

export interface RevokedUsersParts {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
}

/** The users of a tenant's issuers whose tokens are all refused, until the revocation is lifted. It depends on no clock. */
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

  /** It reads nothing while another user of the tenant is connected. */
  async has(tenant: string, user: string): Promise<boolean> {
    return namesIn(this.#live.known(tenant))?.has(user) ?? (await this.list(tenant)).includes(user);
  }

  watch(tenant: string, user: string, revoked: () => void): Watch {
    return this.#live.follow(tenant, (record) => namesIn(record)?.has(user) && revoked());
  }
}

export function usersIn(record: Readonly<Record<string, unknown>> | undefined): readonly string[] {
  return (record?.users ?? []) as string[];
}

function namesIn(record: Readonly<Record<string, unknown>> | undefined): ReadonlySet<string> | undefined {
  return record?.names as ReadonlySet<string> | undefined;
}
