import { type LedgerClient, ledgerErrors } from '@daybook/ledger';
import type { BookieId, LedgerId, LedgerMetadata } from '@daybook/proto';
import { type Clock, DaybookError, forEachOf } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { noPassword } from '../../storage/chain/next-ledger.ts';

const recordsAtOnceMax = 32;
const pageLength = 1000;
/** Measuring an open ledger reads its last entry. */
const measuredMax = 1000;
const measuredAtOnceMax = 8;
/** Pulsar's name for the custom metadata that restricts a ledger to groups of bookies. */
const groupsKey = 'EnsemblePlacementPolicyConfig';

export interface Holding {
  ledgersCount: number;
  dataBytes: number;
  /** One ledger for each combination of ensemble size and bookie groups. */
  readonly samples: Map<string, LedgerMetadata>;
}

export interface BookieSurvey {
  readonly holdings: ReadonlyMap<string, Holding>;
  readonly atMs: number;
  readonly ledgersCount: number;
  readonly unmeasuredCount: number;
}

interface SurveyParts {
  readonly ledgers: LedgerClient;
  readonly clock: Clock;
  readonly stop: AbortSignal;
}

/** What each bookie holds, by the records of all ledgers. Rejects if one cannot be read. An open ledger's record has no size. */
export async function surveyBookies({ ledgers, clock, stop }: SurveyParts, { measuresOpen }: { measuresOpen: boolean }): Promise<BookieSurvey> {
  // Loaded on first use, with the rest of the repair code.
  const { bytesByBookie } = await import('@daybook/ledger/internal');
  const holdings = new Map<string, Holding>();
  const holdingOf = (id: BookieId): Holding =>
    holdings.get(id) ?? (holdings.set(id, { ledgersCount: 0, dataBytes: 0, samples: new Map() }).get(id) as Holding);
  const addBytes = (metadata: LedgerMetadata): void => {
    for (const [id, bytes] of bytesByBookie({ metadata })) holdingOf(id).dataBytes += Math.round(bytes);
  };
  const open: LedgerId[] = [];
  let ledgersCount = 0;
  const visit = async (ledgerId: LedgerId): Promise<void> => {
    stop.throwIfAborted();
    await takeTurn(clock, 'storage', 0.05);
    const metadata = await ledgers
      .metadata(ledgerId)
      .catch((error: unknown) => (ledgerErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
    if (metadata === undefined) return;
    ledgersCount++;
    for (const id of new Set(metadata.segments.flatMap(({ ensemble }) => ensemble))) {
      holdingOf(id).ledgersCount++;
      holdingOf(id).samples.set(`${metadata.ensembleSize} ${metadata.customMetadata.get(groupsKey)}`, metadata);
    }
    if (metadata.state === 'CLOSED') addBytes(metadata);
    else open.push(ledgerId);
  };
  const page: LedgerId[] = [];
  for await (const ledgerId of ledgers.list()) if (page.push(ledgerId) === pageLength) await forEachOf(page.splice(0), recordsAtOnceMax, visit);
  await forEachOf(page, recordsAtOnceMax, visit);
  let unmeasuredCount = open.length;
  await forEachOf(measuresOpen ? open.slice(0, measuredMax) : [], measuredAtOnceMax, async (ledgerId) => {
    stop.throwIfAborted();
    try {
      addBytes(await asIfClosed(ledgers, ledgerId));
      unmeasuredCount--;
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
    }
  });
  return { holdings, atMs: clock.wallMs(), ledgersCount, unmeasuredCount };
}

/** The record that an open ledger would have if it ended at its last confirmed entry. Its writer is not fenced. */
async function asIfClosed(ledgers: LedgerClient, ledgerId: LedgerId): Promise<LedgerMetadata> {
  const reader = await ledgers.openWithoutRecovery(ledgerId, { password: noPassword });
  try {
    const lastEntryId = reader.lastAddConfirmed;
    if (lastEntryId >= 0) await reader.read(lastEntryId, lastEntryId);
    return { ...reader.metadata, state: 'CLOSED', lastEntryId, length: reader.length };
  } finally {
    await reader.close();
  }
}
