import type { Bookie } from '@daybook/bookie';
import { isOnlyMisplaced } from '@daybook/ledger/internal';
import type { RepairTools } from '@daybook/ledger/repair';
import type { LedgerRecords } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';

export interface RolloutOptions {
  bookie: Pick<Bookie, 'identity' | 'status'>;
  records: LedgerRecords;
  tools(): Promise<Pick<RepairTools, 'underReplication'>>;
  clock: Clock;
}

/** One bookie lost elsewhere must not stop an update for ever. */
const patienceMs = 600_000;
/** Records read for one answer; with more marks than that much is being copied. */
const marksMax = 100;
const misplacedMax = 1_000;

/**
 * For `/readyz?for=rollout`: may the next bookie be restarted? Resolves to what speaks against it: this one may have lost entries, or a ledger that has copies here
 * lacks some, so that one more restart could leave it without a quorum. After ten minutes nothing speaks against it any more.
 */
export function rolloutObstacle({ bookie, records, tools, clock }: RolloutOptions): () => Promise<string | undefined> {
  const startMs = clock.monoMs();
  return async () => {
    if (clock.monoMs() - startMs > patienceMs) return undefined;
    if (bookie.status().isLimbo) return 'in limbo until possibly lost entries are re-replicated';
    let count = 0;
    let misplacedCount = 0;
    const { underReplication } = await tools();
    for await (const ledgerId of underReplication.list()) {
      const marked = await underReplication.read(ledgerId);
      if (marked !== undefined && isOnlyMisplaced(marked) && ++misplacedCount <= misplacedMax) continue;
      if (++count > marksMax) return 'many ledgers are being re-replicated';
      const segments = (await records.read(ledgerId))?.metadata.segments ?? [];
      if (segments.some(({ ensemble }) => ensemble.includes(bookie.identity.bookieId)))
        return `ledger ${ledgerId} on this bookie is under-replicated`;
    }
    return undefined;
  };
}
