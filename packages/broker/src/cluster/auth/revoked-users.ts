import { type MetadataStore, paths, type Watch } from '@daybook/metadata';
import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { BrokerContext } from '../../common/broker-context.ts';
import { refusalOfRole } from '../../common/contract/audit.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Identity } from '../../common/contract/gate.ts';
import { revocationShardOf, tenantOfPermission, tenantsOf, type User } from '../../common/contract/users.ts';
import { allOf } from '../../common/contract/watches.ts';
import { LiveRecords } from '../policies/live-records.ts';
import { changeRecord, encodeRecord, readRecord } from '../policies/records.ts';

/** A tenant's names are one record. Its shards for single topics have the same form, with {@link entryOf} in place of a name. */
const recordBytesMax = 512 * 1024;

/** The users that are locked out of a tenant or a topic until that is lifted, whoever has signed their tokens. It depends on no clock. */
export class RevokedUsers {
  readonly #store: MetadataStore;
  readonly #live: LiveRecords;

  constructor(parts: BrokerContext) {
    this.#store = parts.store;
    this.#live = new LiveRecords({ ...parts, pathOf: paths.revokedUsers, read: async (tenant) => ({ names: new Set(await this.list(tenant)) }) });
  }

  async list(tenant: string): Promise<readonly string[]> {
    return usersIn((await readRecord(this.#store, paths.revokedUsers(tenant)))?.record);
  }

  /** `AUTH_TOO_MANY_REVOKED_USERS`. */
  async set(tenant: string, user: string, isRevoked: boolean): Promise<void> {
    const changed = (record: Record<string, unknown>): Record<string, unknown> => {
      const users = usersIn(record).filter((other) => other !== user);
      if (isRevoked && encodeRecord([...users, user]).length > recordBytesMax) throw authErrors.TOO_MANY_REVOKED_USERS(recordBytesMax);
      return { users: isRevoked ? [...users, user] : users };
    };
    await changeRecord(this.#store, paths.revokedUsers(tenant), changed, {});
    await this.#live.refresh(tenant);
  }

  /** The single topics, as `TENANT/NAMESPACE/TOPIC`. */
  async listTopics(tenant: string, user: string): Promise<readonly string[]> {
    const entries = await this.list(revocationShardOf(tenant, user));
    return entries.filter((entry) => entry.startsWith(`${user}\0`)).map((entry) => entry.slice(user.length + 1));
  }

  setTopic(topic: TopicName, user: string, isRevoked: boolean): Promise<void> {
    return this.set(revocationShardOf(topic.tenant, user), entryOf(user, topic), isRevoked);
  }

  /** A cached revocation is read again, because a user who has just been let back in must not be refused. */
  hasTopic(topic: TopicName, user: string): false | Promise<boolean> {
    const shard = revocationShardOf(topic.tenant, user);
    const entry = entryOf(user, topic);
    const isCached = namesIn(this.#live.known(shard))?.has(entry);
    if (isCached === false) return false;
    const isStored = this.list(shard).then((entries) => entries.includes(entry));
    return isCached ? isStored.catch(() => true) : isStored;
  }

  /** Calls `inDoubt` whenever the cached record has the revocation. */
  watchTopic(topic: TopicName, user: string, inDoubt: () => void): Watch {
    return this.#live.follow(revocationShardOf(topic.tenant, user), (record) => namesIn(record)?.has(entryOf(user, topic)) && inDoubt());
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

  /** It also keeps the user's shards cached, so that a connected user opens a topic without a read. */
  watch(user: User, revoked: () => void): Watch {
    const listener = (record: Readonly<Record<string, unknown>>): unknown => namesIn(record)?.has(user.name) && revoked();
    const scopes = tenantsOf(user).flatMap((tenant) => [tenant, revocationShardOf(tenant, user.name)]);
    return allOf(scopes.map((scope) => this.#live.follow(scope, listener)));
  }
}

/** It covers every domain, partition and segment of the name. No user's name has a NUL. Persisted. */
function entryOf(user: string, topic: TopicName): string {
  return `${user}\0${topic.namespaceName}/${partitionedTopicOf(topic).local}`;
}

export function usersIn(record: Readonly<Record<string, unknown>> | undefined): readonly string[] {
  return (record?.users ?? []) as string[];
}

function namesIn(record: Readonly<Record<string, unknown>> | undefined): ReadonlySet<string> | undefined {
  return record?.names as ReadonlySet<string> | undefined;
}
