import { parseBookieGroups } from '@daybook/ledger';
import type { LedgerPlace, ManagedLedgerOptions } from '../../storage/managed-ledger-api.ts';
import type { Policies } from './namespace-policies.ts';

/** How messages are stored where certain policies hold: one answer for all topics with the same ones, as an object of its own costs each topic 400 bytes. */
export function ledgerOptionsBy(defaults: ManagedLedgerOptions): (policies: Readonly<Policies>) => ManagedLedgerOptions {
  const known = new WeakMap<Readonly<Policies>, ManagedLedgerOptions>();
  return (policies) => {
    return known.getOrInsertComputed(policies, () => ({ ...defaults, ...ledgerPlace(policies) }));
  };
}

/** On which and how many bookies a topic's messages lie; a number that no policy says is left out. */
export function ledgerPlace({ persistence, bookieAffinityGroup }: Readonly<Policies>): Partial<LedgerPlace> {
  const { bookkeeperAffinityGroupPrimary, bookkeeperAffinityGroupSecondary } = (bookieAffinityGroup ?? {}) as Policies;
  const bookieGroups = parseBookieGroups(bookkeeperAffinityGroupPrimary, bookkeeperAffinityGroupSecondary);
  if (persistence === undefined) return { bookieGroups };
  const { bookkeeperEnsemble, bookkeeperWriteQuorum, bookkeeperAckQuorum } = persistence as Policies;
  const sizes = {
    ensembleSize: Number(bookkeeperEnsemble),
    writeQuorumSize: Number(bookkeeperWriteQuorum),
    ackQuorumSize: Number(bookkeeperAckQuorum),
  };
  return { ...sizes, bookieGroups };
}
