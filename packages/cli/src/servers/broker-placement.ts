import type { BrokerConfig } from '@daybook/broker';
import type { LedgerClientOptions } from '@daybook/ledger';
import { locationOfZone } from '@daybook/metadata/internal';

/** `zone` is that of the broker's Kubernetes node. */
export function placementOptions(config: BrokerConfig, zone: string | undefined): Partial<LedgerClientOptions> {
  const isDefault = config.networkLocation === '/default-region/default-rack';
  return {
    networkLocation: isDefault && zone !== undefined ? locationOfZone(zone) : config.networkLocation,
    // While two replicas share a zone, they must not acknowledge an entry by themselves.
    preferFaultDomainsForWrite: zone !== undefined,
    minNumRacksPerWriteQuorum: config.bookkeeperClientMinNumRacksPerWriteQuorum,
    enforceMinNumRacksPerWriteQuorum: config.bookkeeperClientEnforceMinNumRacksPerWriteQuorum,
  };
}
