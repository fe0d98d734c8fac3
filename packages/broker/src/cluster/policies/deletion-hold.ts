import { type MetadataStore, paths } from '@daybook/metadata';
import { deleteEmptyKey, type HoldRecord } from '@daybook/metadata/internal';
import type { Clock } from '@daybook/runtime';
import { changeRecord, encodeRecord, readRecord } from './records.ts';

/** Replaces the hold of an earlier reconciliation, released or not. */
export async function holdDeletion({ store, clock }: { store: MetadataStore; clock: Clock }, firstNewId?: number): Promise<void> {
  const record: HoldRecord = { reconciledAtMs: Math.floor(clock.wallMs()), ...(firstNewId !== undefined && { firstNewId }) };
  await store.put(paths.rollback.hold, encodeRecord(record), 'any');
}

export async function readHold(store: MetadataStore): Promise<HoldRecord | undefined> {
  return (await readRecord(store, paths.rollback.hold))?.record as HoldRecord | undefined;
}

export interface DeletionHold {
  read(): Promise<HoldRecord | undefined>;
  /** Does nothing without a hold. `isFinal` also ends the period in which lost subscriptions can return. */
  release(options: { readonly isFinal: boolean }): Promise<void>;
}

/** `changed` resolves once this broker has applied the stored record. */
export function storedHold({ store, clock }: { store: MetadataStore; clock: Clock }, changed: () => Promise<void>): DeletionHold {
  return {
    read: () => readHold(store),
    async release({ isFinal }) {
      if (isFinal) await deleteEmptyKey(store, paths.rollback.hold);
      else await changeRecord(store, paths.rollback.hold, (record) => ({ releasedAtMs: Math.floor(clock.wallMs()), ...record }));
      await changed();
    },
  };
}
