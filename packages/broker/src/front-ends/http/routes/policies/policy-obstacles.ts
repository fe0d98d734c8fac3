import { parseBookieGroups } from '@daybook/ledger';
import type { BrokerApi } from '../../../../admin/broker-api.ts';
import type { ExplainedPolicy } from '../../../../cluster/policies/explain-policies.ts';
import { ledgerPlace } from '../../../../cluster/policies/ledger-place.ts';
import type { Policies } from '../../../../cluster/policies/namespace-policies.ts';
import { holdIn } from '../../../../common/rules/deletion-hold.ts';
import { Refused } from '../../../shared/error-mapping.ts';

const deletingPolicies = ['retention', 'messageTTL', 'subscriptionExpirationTime', 'inactiveTopicPolicies'];

/** Refuses a `persistence` or affinity that the cluster could not satisfy even with all its bookies up. A standalone only stores them. */
export async function requireBookiesFor(broker: BrokerApi, { persistence, bookieAffinityGroup }: Readonly<Policies>): Promise<void> {
  const { bookieOperations } = broker;
  if (bookieOperations.layout.isStandalone) return;
  const wanted = Number((persistence as Policies | undefined)?.bookkeeperEnsemble ?? 0);
  const { bookieGroups } = ledgerPlace({ bookieAffinityGroup });
  if (bookieGroups !== undefined) {
    const groups = [...bookieGroups.first, ...bookieGroups.second];
    const racks = await bookieOperations.racks();
    const count = new Set(groups.flatMap((group) => Object.keys(racks[group] ?? {}))).size;
    const needed = Number((persistence as Policies | undefined)?.bookkeeperAckQuorum ?? bookieOperations.defaultSizes.ackQuorumSize);
    if (count < needed)
      throw new Refused(
        412,
        `Storing a message needs ${needed} bookies, and the groups ${groups.join(', ').slice(0, 200)} have ${count}: assign bookies to them first`,
      );
  }
  if (wanted <= broker.bookies.list().length) return;
  const { length } = await bookieOperations.members();
  if (wanted > length) throw new Refused(412, `An ensemble of ${wanted} needs ${wanted} bookies, and the cluster has ${length}: add bookies first`);
}

/** Marks the policies that this cluster does not or cannot obey now. */
export function withObstacles(broker: BrokerApi, policies: readonly ExplainedPolicy[]): Promise<ExplainedPolicy[]> {
  const marked = policies.map(async (policy) => {
    const obstacle = await obstacleTo(broker, policy);
    return obstacle === undefined ? policy : { ...policy, isObeyed: false, obstacle };
  });
  return Promise.all(marked);
}

async function obstacleTo(broker: BrokerApi, { name, value }: ExplainedPolicy): Promise<string | undefined> {
  const { isStandalone, hasTier } = broker.bookieOperations.layout;
  if (name.startsWith('offload') && !hasTier) return 'the broker has no tiered storage';
  if (deletingPolicies.includes(name) && holdIn(broker.policies) === 'held') return 'deletion is on hold after a reconciliation';
  if (!name.startsWith('persistence')) return undefined;
  if (isStandalone) return 'a standalone has one bookie, and keeps one replica';
  const { bookkeeperEnsemble = 0, bookkeeperAffinityGroupPrimary, bookkeeperAffinityGroupSecondary } = (value ?? {}) as Policies;
  const { length } = broker.bookies.list().filter(({ isWritable }) => isWritable);
  if (Number(bookkeeperEnsemble) > length) return `it needs ${bookkeeperEnsemble} writable bookies, and the cluster has ${length}`;
  const groups = parseBookieGroups(bookkeeperAffinityGroupPrimary, bookkeeperAffinityGroupSecondary);
  if (groups === undefined) return undefined;
  const racks = await broker.bookieOperations.racks();
  const hasBookie = [...groups.first, ...groups.second].some((group) => Object.keys(racks[group] ?? {}).length > 0);
  return hasBookie ? undefined : 'its groups have no bookies, so no message can be stored';
}
