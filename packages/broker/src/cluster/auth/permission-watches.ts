import { type MetadataStore, paths, type Watch } from '@daybook/metadata';
import type { Clock, Logger } from '@daybook/runtime';
import type { Directory } from '../../common/contract/broker.js';
import type { Rule, Target } from '../../common/contract/gate.js';
import { allOf } from '../../common/contract/watches.js';
import { LiveRecords } from '../policies/live-records.js';
import { isAllowed } from './rules.js';

export interface PermissionWatchesParts {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly directory: Pick<Directory, 'tenant' | 'namespace'>;
}

/** Notices when a connected client may have lost a permission. All clients share one read of each changed record. */
export class PermissionWatches {
  readonly #tenants: LiveRecords;
  readonly #namespaces: LiveRecords;

  constructor({ directory, ...parts }: PermissionWatchesParts) {
    this.#tenants = new LiveRecords({ ...parts, pathOf: paths.tenant, read: async (name) => ({ ...(await directory.tenant(name)) }) });
    this.#namespaces = new LiveRecords({ ...parts, pathOf: paths.namespace, read: (name) => directory.namespace(name) });
  }

  /** Calls `inDoubt` whenever the cached records do not allow the role to pass the rule. They may lag behind the store. */
  watch(rule: Rule, role: string, { tenant, namespaceName, topic, subscription }: Target, inDoubt: () => void): Watch {
    if (tenant === undefined || namespaceName === undefined) return allOf([]);
    const evaluate = (): void => {
      const info = this.#tenants.known(tenant);
      const policies = this.#namespaces.known(namespaceName);
      if (info === undefined || policies === undefined) return;
      if (!isAllowed(rule, role, { tenantAdmins: (info.adminRoles ?? []) as string[], policies, topic, subscription })) inDoubt();
    };
    return allOf([this.#tenants.follow(tenant, evaluate), this.#namespaces.follow(namespaceName, evaluate)]);
  }
}
