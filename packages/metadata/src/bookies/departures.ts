import { asBookieId, type BookieId } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { deleteKey } from '../store/delete-key.ts';
import { metadataErrors } from '../store/errors.ts';
import type { MetadataStore, Watch } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';
import { updateKey } from '../store/update-key.ts';
import type { BookieRegistry } from './bookie-registry.ts';

/**
 * Who wants a bookie to leave. A bookie that was scaled away is wanted again as soon as somebody starts it, so its start takes the wish back; an operator's wish
 * holds until the operator takes it back.
 */
export type DepartureReason = 'scale-down' | 'operator';

/** A bookie that leaves the cluster for good: its copies go to others, and what it has is read until no ledger names it. */
export interface Departure {
  bookieId: BookieId;
  /** `left`: a complete listing showed that no ledger names it. Its disks may be wiped, or it may come back. */
  state: 'leaving' | 'left';
  reason: DepartureReason;
  sinceMs: number;
  /** Written by the auditor. */
  progress?: DepartureProgress;
  /** Of the record, for {@link Departures.update}. */
  version: number;
}

export interface DepartureProgress {
  /** Ledgers that named the bookie, and those that still do. */
  ledgersTotal: number;
  ledgersLeft: number;
  /** When the auditor looked last: an old time says that no auditor is at work. */
  lookedAtMs: number;
  /** When a ledger was moved last. */
  movedAtMs: number;
  /** Until the last one, from the speed so far. */
  remainingMs?: number;
  /** What holds it up, and what to do. */
  heldUpBy?: string;
}

/** The auditor looks every few seconds. */
const auditorSilentMs = 45_000;

/** Why a bookie is still there, and what to do about it; undefined while all goes its way. */
export function departureObstacle({ state, sinceMs, progress }: Departure, nowMs: number): string | undefined {
  if (state === 'left') return undefined;
  const isForgotten = nowMs - Math.max(progress?.lookedAtMs ?? 0, sinceMs) > auditorSilentMs;
  return isForgotten ? 'autorecovery is not running: start `daybook autorecovery`, and stop that of Apache BookKeeper, if any' : progress?.heldUpBy;
}

/** The bookies that are leaving or have left, as written in the metadata: the wish survives whoever had it, and whoever works on it. */
export class Departures {
  readonly #store: MetadataStore;
  readonly #clock: Pick<Clock, 'wallMs'>;

  constructor(store: MetadataStore, clock: Pick<Clock, 'wallMs'>) {
    this.#store = store;
    this.#clock = clock;
  }

  async list(): Promise<Departure[]> {
    // In this order, so that a mark that is being migrated is in at least one of the lists.
    const names = new Set([...(await this.#store.children(paths.drainingBookies)), ...(await this.#store.children(paths.departures))]);
    const ids = [...names].sort().flatMap((name) => asBookieId(name) ?? []);
    return (await Promise.all(ids.map((id) => this.read(id)))).filter((found) => found !== undefined);
  }

  async read(bookieId: BookieId): Promise<Departure | undefined> {
    await this.#migrate(bookieId);
    const found = await this.#store.get(paths.departure(bookieId));
    return found && { ...decode(found.value), bookieId, version: found.version };
  }

  /** Idempotent: a bookie that is leaving, or has left, stays what it is. An operator's wish replaces that of a scale-down. */
  async begin(bookieId: BookieId, reason: DepartureReason): Promise<void> {
    const fresh = { state: 'leaving', reason, sinceMs: this.#clock.wallMs() } as const;
    await this.#migrate(bookieId);
    await updateKey(this.#store, paths.departure(bookieId), (found) => {
      const before = found && decode(found.value);
      if (before?.reason === reason || before?.reason === 'operator') return undefined;
      return encode({ ...(before ?? fresh), reason });
    });
  }

  /** Wanted again: whatever it still has stays there. */
  async cancel(bookieId: BookieId): Promise<void> {
    await deleteKey(this.#store, paths.drainingBookie(bookieId));
    await deleteKey(this.#store, paths.departure(bookieId));
  }

  /** Deletes the departure that the caller has read, unless another has replaced it, or an operator has taken it over. */
  async end({ bookieId, sinceMs, reason }: Departure): Promise<void> {
    // A version alone is not enough, because that of a later departure starts at 0 again.
    const isSame = (now: Departure | undefined): now is Departure => now?.sinceMs === sinceMs && now.reason === reason;
    for (let now = await this.read(bookieId); isSame(now); now = await this.read(bookieId))
      await deleteKey(this.#store, paths.departure(bookieId), now.version);
  }

  /** Writes state and progress, unless the wish was changed or taken back since `departure` was read: then false. */
  update(departure: Departure, change: Pick<Departure, 'state' | 'progress'>): Promise<boolean> {
    return this.#put(departure.bookieId, { ...departure, ...change }, departure.version);
  }

  /** Calls after bookies were added or taken away, not when progress is written. */
  watch(listener: () => void): Watch {
    return this.#store.watch(paths.departures, listener);
  }

  watchOne(bookieId: BookieId, listener: () => void): Watch {
    return this.#store.watch(paths.departure(bookieId), listener);
  }

  /** Turns a draining mark of release 0.1.0 into a departure. Safe to repeat after a crash. */
  async #migrate(bookieId: BookieId): Promise<void> {
    if ((await this.#store.get(paths.drainingBookie(bookieId))) === undefined) return;
    await this.#put(bookieId, { state: 'leaving', reason: 'operator', sinceMs: this.#clock.wallMs() }, 'absent');
    await deleteKey(this.#store, paths.drainingBookie(bookieId));
  }

  async #put(bookieId: BookieId, value: Omit<Departure, 'bookieId' | 'version'>, expected: number | 'absent'): Promise<boolean> {
    try {
      await this.#store.put(paths.departure(bookieId), encode(value), expected);
      return true;
    } catch (error) {
      if (!metadataErrors.EXISTS.is(error) && !metadataErrors.BAD_VERSION.is(error)) throw error;
      return false;
    }
  }
}

function encode({ state, reason, sinceMs, progress }: Omit<Departure, 'bookieId' | 'version'>): Buffer {
  return Buffer.from(JSON.stringify({ state, reason, sinceMs, progress }));
}

/** A record that somebody wrote by hand still says that the bookie shall leave. */
function decode(bytes: Buffer): Omit<Departure, 'bookieId' | 'version'> {
  const byHand = { state: 'leaving', reason: 'operator', sinceMs: 0 } as const;
  try {
    const found: unknown = JSON.parse(bytes.toString());
    return typeof found === 'object' && found !== null ? { ...byHand, ...found } : byHand;
  } catch {
    return byHand;
  }
}

/** One bookie of the cluster as operators see it. */
export interface BookieMember {
  bookieId: string;
  /** `down`: it joined, and is not up now. */
  state: 'writable' | 'read-only' | 'down' | 'leaving' | 'left';
  /** Empty while it is not up. */
  address: string;
  httpAddress: string;
  /** Of one that leaves: ledgers that still name it, how long that will take, and what holds it up. */
  ledgersLeft?: number;
  remainingMs?: number;
  heldUpBy?: string;
}

export interface MembersOptions {
  store: MetadataStore;
  registry: BookieRegistry;
  clock: Pick<Clock, 'wallMs'>;
}

/** Every bookie that joined the cluster and was not sent away, up or not, sorted by id. */
export async function listBookieMembers({ store, registry, clock }: MembersOptions): Promise<BookieMember[]> {
  const departures = new Map((await new Departures(store, clock).list()).map((departure) => [departure.bookieId, departure]));
  const joined = (await store.children(paths.cookies)).flatMap((name) => asBookieId(name) ?? []);
  const ids = new Set([...registry.list().map(({ bookieId }) => bookieId), ...joined]);
  return [...ids].sort().map((bookieId): BookieMember => {
    const { address = '', httpAddress = '', isWritable } = registry.get(bookieId) ?? {};
    const departure = departures.get(bookieId);
    if (departure === undefined)
      return { bookieId, state: isWritable === undefined ? 'down' : isWritable ? 'writable' : 'read-only', address, httpAddress };
    const { ledgersLeft, remainingMs } = departure.progress ?? {};
    const heldUpBy = departureObstacle(departure, clock.wallMs());
    return {
      bookieId,
      state: departure.state,
      address,
      httpAddress,
      ...(ledgersLeft !== undefined && { ledgersLeft }),
      ...(remainingMs !== undefined && { remainingMs }),
      ...(heldUpBy !== undefined && { heldUpBy }),
    };
  });
}
