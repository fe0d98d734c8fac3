import { type MetadataStore, paths } from '@daybook/metadata';
import type { Random } from '@daybook/runtime';
import { clusterDefaults } from './directory.ts';
import { newIncarnation } from './incarnation.ts';
import { defaultPolicies } from './namespace-policies.ts';
import { createRecord, readRecord } from './records.ts';

export interface BootstrapOptions {
  clusterName: string;
  bundlesCount: number;
  random: Random;
  /** The first broker's HTTP address, for clients that ask where the cluster is. */
  webServiceUrl: string;
  brokerServiceUrl: string | undefined;
}

/**
 * What a cluster has from its first start: its own record, the tenants `public` and `pulsar`, the namespaces `public/default` and `pulsar/system`. Any number
 * of brokers may do this at once: each record is made once, by whoever is first, and none is changed. What has been deleted since stays deleted.
 */
export async function bootstrap(store: MetadataStore, options: BootstrapOptions): Promise<void> {
  const { clusterName, webServiceUrl, brokerServiceUrl } = options;
  if ((await readRecord(store, paths.cluster(clusterName))) !== undefined) return;
  // After a change of `clusterName`, only the cluster's record is missing.
  if ((await store.children(paths.clusters)).length === 0) await createDefaults(store, options);
  const cluster = {
    serviceUrl: webServiceUrl,
    ...(brokerServiceUrl === undefined ? {} : { brokerServiceUrl }),
    ...clusterDefaults,
  };
  // Made last, so it says that all the others were made.
  await createRecord(store, paths.cluster(clusterName), cluster);
}

async function createDefaults(store: MetadataStore, options: BootstrapOptions): Promise<void> {
  const { clusterName } = options;
  for (const tenant of ['public', 'pulsar']) {
    await createRecord(store, paths.tenant(tenant), { adminRoles: [], allowedClusters: [clusterName], ...newIncarnation(options) });
  }
  const policies = defaultPolicies(options);
  await createRecord(store, paths.namespace('pulsar/system'), { ...policies, ...newIncarnation(options) });
  await createRecord(store, paths.namespace('public/default'), { ...policies, ...newIncarnation(options) });
}
