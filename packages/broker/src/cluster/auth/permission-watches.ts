import { paths, type Watch } from '@daybook/metadata';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { Target } from '../../common/contract/gate.ts';
import { allOf } from '../../common/contract/watches.ts';
import type { StoredDirectory } from '../policies/directory.ts';
import { Grants } from '../policies/grants.ts';
import { LiveRecords } from '../policies/live-records.ts';
import { readRecord } from '../policies/records.ts';
import { grantShardPath } from '../policies/topic-grants.ts';
import type { Facts } from './rules.ts';
import { issuerKeyIn, type TenantIssuer } from './tenant-issuers.ts';

export interface PermissionWatchesParts extends BrokerContext {
  readonly directory: Pick<StoredDirectory, 'tenant' | 'namespace'>;
}

/** Notices when a connected client may have lost a permission. All clients share one read of each changed record. */
export class PermissionWatches {
  readonly #tenants: LiveRecords;
  readonly #namespaces: LiveRecords;
  /** By path. */
  readonly #shards: LiveRecords;

  constructor({ directory, ...parts }: PermissionWatchesParts) {
    this.#tenants = new LiveRecords({ ...parts, pathOf: paths.tenant, read: async (name) => ({ ...(await directory.tenant(name)) }) });
    this.#namespaces = new LiveRecords({ ...parts, pathOf: paths.namespace, read: (name) => directory.namespace(name) });
    this.#shards = new LiveRecords({ ...parts, pathOf: (path) => path, read: async (path) => (await readRecord(parts.store, path))?.record });
  }

  /** Calls `changed` with the cached records, and after each change. They may lag behind the store. */
  watch({ tenant, namespaceName, topic }: Target, changed: (facts: Pick<Facts, 'tenantAdmins' | 'policies'>) => void): Watch {
    if (tenant === undefined || namespaceName === undefined) return allOf([]);
    let shardPath: string | undefined;
    let shardWatch: Watch | undefined;
    const evaluate = (): void => {
      const info = this.#tenants.known(tenant);
      let policies = this.#namespaces.known(namespaceName);
      if (info === undefined || policies === undefined) return;
      const path = topic && grantShardPath(namespaceName, policies, topic.full);
      if (path !== shardPath) {
        shardWatch?.stop();
        shardPath = path;
        shardWatch = path === undefined ? undefined : this.#shards.follow(path, evaluate);
      }
      if (path !== undefined) {
        const shard = this.#shards.known(path);
        if (shard === undefined) return;
        policies = new Grants(policies).withTopicGrants(shard);
      }
      changed({ tenantAdmins: (info.adminRoles ?? []) as string[], policies });
    };
    return allOf([this.#tenants.follow(tenant, evaluate), this.#namespaces.follow(namespaceName, evaluate), { stop: () => shardWatch?.stop() }]);
  }

  /** Calls `inDoubt` whenever the tenant's cached record lacks this issuer. */
  watchIssuer({ tenant, name, publicKey }: TenantIssuer, inDoubt: () => void): Watch {
    return this.#tenants.follow(tenant, (record) => issuerKeyIn(record, name) === publicKey || inDoubt());
  }
}
