import { type LedgerRecords, metadataErrors, type VersionedLedger } from '@daybook/metadata';
import type { BookieId, EntryId, LedgerId, LedgerMetadata } from '@daybook/proto';
import { casLoop } from '@daybook/runtime';

export interface MemberSwap {
  ledgerId: LedgerId;
  /** Of the segment. */
  firstEntryId: EntryId;
  index: number;
  from: BookieId;
  to: BookieId;
}

/** `changed`: others have changed that place, or it is written to (again): look anew. */
export type SwapOutcome = 'stored' | 'changed' | 'deleted';

/**
 * Puts `to` at one place of one segment, if `from` is still there; everything else stays as it is. Only after all entries of that place are durable on `to`.
 * The last segment of a ledger that is not closed belongs to its writer and is never touched.
 * `checkAllowed` throws to cancel the swap. It runs again if the write has to wait for a connection or is repeated.
 */
export async function storeMemberSwap(
  records: LedgerRecords,
  swap: MemberSwap,
  checkAllowed: () => undefined = () => undefined,
): Promise<SwapOutcome> {
  const { ledgerId, firstEntryId, index, from, to } = swap;
  const { value, isChanged } = await casLoop<LedgerMetadata | undefined, number>({
    target: {
      name: `ledger ${ledgerId}`,
      read: () => records.read(ledgerId).then((stored) => ({ value: stored?.metadata, version: stored?.version ?? 0 })),
      write: async (metadata, version) => {
        checkAllowed();
        return (await records.write(ledgerId, metadata as LedgerMetadata, version, { beforeAttempt: checkAllowed })).version;
      },
      isConflict: metadataErrors.BAD_VERSION.is,
    },
    transform: (metadata) => {
      if (metadata === undefined) return undefined;
      const { segments, state } = metadata;
      const place = segments.findIndex((segment) => segment.firstEntryId === firstEntryId);
      const ensemble = segments[place]?.ensemble;
      if (ensemble?.[index] !== from || ensemble.includes(to) || (place === segments.length - 1 && state !== 'CLOSED')) return undefined;
      return { ...metadata, segments: segments.with(place, { firstEntryId, ensemble: ensemble.with(index, to) }) };
    },
  });
  if (value === undefined) return 'deleted';
  return isChanged ? 'stored' : 'changed';
}

/** Raises the record's version, so that a swap in flight fails and has to check its target again. */
export async function fenceSwaps(records: LedgerRecords, ledgerId: LedgerId, { metadata, version }: VersionedLedger): Promise<void> {
  const hasClosedSegment = metadata.state === 'CLOSED' || metadata.segments.length > 1;
  if (!hasClosedSegment || metadata.namesNoDigest === true) return;
  try {
    await records.write(ledgerId, metadata, version);
  } catch (error) {
    // Another write has raised the version, or deleted the record.
    if (!metadataErrors.BAD_VERSION.is(error)) throw error;
  }
}
