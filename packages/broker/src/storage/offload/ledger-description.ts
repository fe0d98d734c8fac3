import { type MetadataStore, paths } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import type { EntryStamp } from '../entry-stamp.ts';
import type { LedgerPlace } from '../managed-ledger-api.ts';

/** The description in an offloaded object. It has all that a reconciliation needs to return the ledger to its log. Persisted. */
export type LedgerDescription = {
  readonly kind: 'ledger';
  readonly log: string;
  readonly ledgerId: LedgerId;
  readonly entries: number;
  readonly bytes: number;
  readonly closedAtMs: number;
  /* Releases before 0.8.0 wrote none of the following. */
  /** Tells this cluster's objects from those of another one that uses the bucket. */
  readonly instanceId?: string;
  readonly restoredId?: LedgerId | undefined;
  readonly lastStamp?: EntryStamp | undefined;
  readonly hashRange?: LedgerPlace['hashRange'];
};

/** With separate metadata for the ledgers, that of the brokers has only a copy of the id. */
export async function readInstanceId(store: MetadataStore): Promise<string | undefined> {
  return ((await store.get(paths.instanceId)) ?? (await store.get(paths.ledgersInstanceId)))?.value.toString();
}
