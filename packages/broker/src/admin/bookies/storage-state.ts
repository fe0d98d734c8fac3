import type { LedgerClient } from '@daybook/ledger';
import { type BookieRegistry, listBookieMembers, type MetadataStore } from '@daybook/metadata';
import { bookieId } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { StorageState } from '../../common/contract/broker.js';

export interface StorageParts {
  readonly store: MetadataStore;
  readonly registry: BookieRegistry;
  readonly ledgers: Pick<LedgerClient, 'diskSpace'>;
  readonly clock: Clock;
}

/** Bookies with their disks, and ledgers that wait for repair. A bookie that lets one wait is shown without its disks. */
export async function storageState({ store, registry, ledgers, clock }: StorageParts, waitMaxMs: number): Promise<StorageState> {
  // Loaded when somebody looks: brokers repair nothing.
  const { countMarkedLedgers } = await import('@daybook/ledger/repair');
  const isUp = (id: string) => registry.get(bookieId(id)) !== undefined;
  const spaceOf = (id: string) => within(clock, waitMaxMs, ledgers.diskSpace(bookieId(id)));
  const members = await listBookieMembers({ store, registry, clock });
  const bookies = members.map(async (member) => ({ ...member, ...(isUp(member.bookieId) && (await spaceOf(member.bookieId))) }));
  return { bookies: await Promise.all(bookies), ledgersMissingCopies: await countMarkedLedgers(store) };
}
