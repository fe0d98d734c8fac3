import { type Departure, type Departures, departureObstacle } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import { type Clock, DaybookError, type Logger } from '@daybook/runtime';
import type { BookiePlace } from './bookie-place.ts';

export interface LeavingOptions {
  place: BookiePlace;
  departures: Departures;
  bookieId: BookieId;
  clock: Clock;
  logger: Logger;
}

const askAgainMs = 10_000;
const lookMs = 1_000;
const tellMs = 60_000;
/** Without its StatefulSet and without the metadata store for this long, the cluster has been removed. */
const abandonedMs = 120_000;

/**
 * Called when the process is told to end, while it still serves. A bookie whose place is wanted ends at once. One that was scaled away writes down that it leaves,
 * goes on serving reads while the cluster copies what it has, and ends when no ledger names it, or when its place is wanted again. Killed in between, the copying
 * goes on without it.
 */
export async function leaveIfUnwanted(options: LeavingOptions): Promise<void> {
  const { place, logger } = options;
  const answer = await place.ask();
  if (answer.is === 'unknown') {
    logger.warn(
      { why: answer.why },
      'cannot determine whether this bookie was scaled down; shutting down as for a restart. Its replicas count as lost if it does not return',
    );
    return;
  }
  if (answer.is === 'unwanted') await new Leaving(options).run();
}

class Leaving {
  readonly #o: LeavingOptions;
  #toldMs = Number.NEGATIVE_INFINITY;
  #told: string | undefined;
  #aloneSinceMs: number | undefined;

  constructor(options: LeavingOptions) {
    this.#o = options;
  }

  async run(): Promise<void> {
    const { clock, logger, place } = this.#o;
    logger.info({}, 'this bookie was scaled down; serving reads until its ledgers are re-replicated');
    for (let askAtMs = clock.monoMs() + askAgainMs; ; await clock.sleep(lookMs)) {
      const departure = await this.#look();
      if (departure?.state === 'left') {
        logger.info({ ledgers: departure.progress?.ledgersTotal }, 'no ledger references this bookie; shutting down');
        return;
      }
      this.#tell(departure);
      if (clock.monoMs() < askAtMs) continue;
      const answer = await place.ask();
      askAtMs = clock.monoMs() + Math.max(askAgainMs, (answer.is === 'unknown' && answer.retryAfterMs) || 0);
      // Uninstalling deletes the service account too, so the API server never reports the StatefulSet as deleted.
      const isStalled = departure === undefined || departureObstacle(departure, clock.wallMs()) !== undefined;
      if (answer.is === 'unknown' && answer.isDenied && isStalled) {
        logger.warn({ why: answer.why }, 'API access was revoked and the decommission cannot proceed; shutting down with the remaining data');
        return;
      }
      this.#aloneSinceMs = answer.is === 'absent' && departure === undefined ? (this.#aloneSinceMs ?? clock.monoMs()) : undefined;
      if (this.#aloneSinceMs !== undefined && clock.monoMs() - this.#aloneSinceMs >= abandonedMs) {
        logger.warn({}, 'the StatefulSet and the metadata store are gone; shutting down with the remaining data');
        return;
      }
      if (answer.is !== 'wanted') continue;
      // If the cancellation fails, the bookie repeats it at startup. An operator's departure stays.
      const latest = await this.#look();
      if (latest?.reason === 'scale-down') await this.#ignoringTheStore(() => this.#o.departures.end(latest));
      logger.info({}, 'scale-down was cancelled; shutting down to restart with the remaining data');
      return;
    }
  }

  /** Says each time that it leaves, as an operator who does not know may have taken that back; undefined while the store is away. */
  #look(): Promise<Departure | undefined> {
    const { departures, bookieId } = this.#o;
    return this.#ignoringTheStore(async () => {
      await departures.begin(bookieId, 'scale-down');
      return departures.read(bookieId);
    });
  }

  async #ignoringTheStore<T>(task: () => Promise<T>): Promise<T | undefined> {
    try {
      return await task();
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
      this.#o.logger.warn({ error }, 'the metadata store is unreachable; still serving reads');
      return undefined;
    }
  }

  #tell(departure: Departure | undefined): void {
    const { clock, logger } = this.#o;
    if (departure === undefined) return;
    const { ledgersLeft, ledgersTotal, remainingMs } = departure.progress ?? {};
    const heldUpBy = departureObstacle(departure, clock.wallMs());
    const nowMs = clock.monoMs();
    if (nowMs - this.#toldMs < tellMs && heldUpBy === this.#told) return;
    this.#toldMs = nowMs;
    this.#told = heldUpBy;
    const seconds = remainingMs === undefined ? undefined : Math.round(remainingMs / 1_000);
    logger[heldUpBy === undefined ? 'info' : 'warn'](
      { ledgersLeft, ledgersTotal, remainingSeconds: seconds, heldUpBy },
      'decommissioning this bookie',
    );
  }
}
