import { metadataErrors } from '@daybook/metadata';
import type { BookieId, LedgerId } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { LedgerListing } from './storage/garbage/deleted-ledgers.ts';

const batchLedgers = 1_000;
const readsAtOnceMax = 32;

/** Undefined when a complete listing shows that no ledger names the bookie: nobody will ask it for what it once had. Otherwise what speaks against that. */
export async function whyNamed(ledgers: LedgerListing, bookieId: BookieId): Promise<string | undefined> {
  let why: string | undefined;
  let batch: LedgerId[] = [];
  const look = async (ledgerId: LedgerId): Promise<void> => {
    try {
      const found = await ledgers.read(ledgerId);
      if (found?.metadata.segments.some(({ ensemble }) => ensemble.includes(bookieId))) why = `ledger ${ledgerId} references it`;
    } catch (error) {
      if (!metadataErrors.CORRUPT.is(error)) throw error;
      why = `the metadata of ledger ${ledgerId} cannot be read, and may reference it`;
    }
  };
  for await (const ledgerId of ledgers.list()) {
    batch.push(ledgerId);
    if (batch.length < batchLedgers) continue;
    await forEachOf(batch, readsAtOnceMax, look);
    if (why !== undefined) return why;
    batch = [];
  }
  await forEachOf(batch, readsAtOnceMax, look);
  return why;
}
