import { type BookieRegistry, type CookieRecords, type Departures, departureObstacle, type LedgerRecords } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { repairErrors } from './errors.ts';
import { deleteCookieOf } from './recover-bookies.ts';
import type { RepairSettings } from './repair-settings.ts';

export interface DecommissionRequest {
  bookieId: BookieId;
  /** When nothing names it any more; only of a bookie that is down. Default true. */
  deleteCookie?: boolean;
  stop?: AbortSignal;
  onProgress?: (progress: DecommissionProgress) => void;
}

export interface DecommissionProgress {
  phase: 'waiting' | 'moving' | 'done';
  /** Ledgers that named the bookie; 0 until the auditor has looked. */
  ledgersTotal: number;
  ledgersLeft: number;
  elapsedMs: number;
  /** Until the last one, from the speed so far; undefined at first. */
  remainingMs: number | undefined;
  /** What it waits for, and what to do. */
  heldUpBy: string | undefined;
}

export interface DecommissionDependencies {
  clock: Clock;
  records: LedgerRecords;
  registry: BookieRegistry;
  cookies: CookieRecords;
  departures: Departures;
  settings: RepairSettings;
  logger: Logger;
}

export interface DecommissionResult {
  ledgersMoved: number;
  isCookieDeleted: boolean;
  elapsedMs: number;
}

const pollMs = 1_000;

/**
 * Lets a bookie leave for good: writes the wish down, watches the auditor and the workers empty it, and deletes its cookie. A bookie that is up takes no entries
 * from then on, and gives what it has. Broken off, the work goes on by itself; called again, it goes on watching.
 *
 * Rejects with `REPAIR_DISABLED`, `REPAIR_BOOKIE_UP` (its cookie cannot be deleted), `REPAIR_STOPPED`.
 */
export async function decommissionBookie(dependencies: DecommissionDependencies, request: DecommissionRequest): Promise<DecommissionResult> {
  const { settings, clock, registry, departures } = dependencies;
  const { bookieId, deleteCookie = true, stop, onProgress } = request;
  // Better now than after hours of copying.
  if (deleteCookie && registry.get(bookieId) !== undefined) throw repairErrors.BOOKIE_UP(bookieId);
  if (!(await settings.isEnabled())) throw repairErrors.DISABLED();
  const startMs = clock.monoMs();
  await departures.begin(bookieId, 'operator');
  for (;;) {
    const departure = await departures.read(bookieId);
    if (departure === undefined) throw repairErrors.WANTED_AGAIN(bookieId);
    const { ledgersTotal = 0, ledgersLeft = 0, remainingMs } = departure.progress ?? {};
    const elapsedMs = clock.monoMs() - startMs;
    if (departure.state === 'left') {
      if (deleteCookie) {
        await deleteCookieOf(dependencies, bookieId, stop);
        await departures.end(departure);
      }
      onProgress?.({ phase: 'done', ledgersTotal, ledgersLeft: 0, elapsedMs, remainingMs: 0, heldUpBy: undefined });
      return { ledgersMoved: ledgersTotal, isCookieDeleted: deleteCookie, elapsedMs };
    }
    const heldUpBy = departureObstacle(departure, clock.wallMs());
    onProgress?.({ phase: ledgersTotal === 0 ? 'waiting' : 'moving', ledgersTotal, ledgersLeft, elapsedMs, remainingMs, heldUpBy });
    await clock.sleep(pollMs, stop);
    if (stop?.aborted === true) throw repairErrors.STOPPED();
  }
}
