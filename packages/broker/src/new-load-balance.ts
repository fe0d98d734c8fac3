import { paths } from '@daybook/metadata';
import type { BrokerApi } from './admin/broker-api.ts';
import type { Isolation } from './cluster/ownership/isolation.ts';
import { LoadBalance, partsOfBundle } from './cluster/ownership/load-balance.ts';
import { StoredRecords } from './cluster/policies/named-records.ts';
import type { BrokerContext } from './common/broker-context.ts';
import { bundleLoads } from './topics/metrics/topic-metrics.ts';

/** Connects the load balancer to a broker's records and topics. */
export function newLoadBalance({ store, clock, logger, config, liveBrokers }: BrokerContext, broker: BrokerApi, isolation: Isolation): LoadBalance {
  const { brokerId, directory, topics } = broker;
  return new LoadBalance({
    brokerId,
    clock,
    logger,
    loads: config.loadBalancerEnabled ? new StoredRecords(store, paths.brokerLoads) : undefined,
    places: directory.bundlePlaces,
    failureDomains: directory.failureDomains(config.clusterName),
    antiAffinityGroups: () => directory.antiAffinityGroups(),
    allowed: (namespaceName, brokerIds) => isolation.allowed(namespaceName, brokerIds),
    liveBrokers,
    ownLoads: () => bundleLoads(topics, clock.monoMs()),
    split: (bundle, hashes) => directory.splitAutomatically(...partsOfBundle(bundle), hashes),
    unload: (bundle) => topics.handover.unload(...partsOfBundle(bundle)),
  });
}
