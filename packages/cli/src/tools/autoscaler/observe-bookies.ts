import { bookieGroupsOf } from '@daybook/ledger';
import { forEachLedger, parseLocation } from '@daybook/ledger/internal';
import type { RepairTools } from '@daybook/ledger/repair';
import type { BookieTopology } from '@daybook/metadata';
import { type BookieId, bookieId, type LedgerId } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import type { BookieSample, Sample } from './zone-loads.ts';

const infoMsMax = 3_000;

export interface LedgerNeeds {
  readonly count: number;
  /** A ledger whose record cannot be decoded. It may need more. */
  readonly unreadableId?: LedgerId | undefined;
}

/** Reads what the autoscaler needs to know about the bookies of one StatefulSet, whose ids are their pod names. */
export class BookieObserver {
  readonly #tools: RepairTools;
  readonly #topology: BookieTopology;
  readonly #setName: string;

  constructor(tools: RepairTools, topology: BookieTopology, setName: string) {
    this.#tools = tools;
    this.#topology = topology;
    this.#setName = setName;
  }

  async sample(replicas: number): Promise<Sample> {
    const { clock, bookies, registry, departures } = this.#tools;
    const leaving = new Set((await departures.list()).map((departure) => departure.bookieId));
    const measure = async (id: BookieId): Promise<BookieSample> => {
      const asked = leaving.has(id) ? undefined : bookies.get(id)?.service.info();
      const { code, totalBytes = 0, freeBytes = 0, writtenBytes = 0, overheadBytes = 0 } = (asked && (await within(clock, infoMsMax, asked))) ?? {};
      const location = this.#topology.locationOf(id);
      return {
        bookieId: id,
        // A rack without a region is not a zone.
        zone: location !== undefined && location.lastIndexOf('/') > 0 ? parseLocation(location).region : undefined,
        isWritable: registry.get(id)?.isWritable === true,
        disk: code === 'OK' && totalBytes > 0 ? { totalBytes, usedBytes: totalBytes - freeBytes, writtenBytes, overheadBytes } : undefined,
      };
    };
    return { atMs: clock.monoMs(), bookies: await Promise.all(this.#ids(replicas).map(measure)) };
  }

  /** Why no bookie should be removed now. */
  async busyWith(): Promise<string | undefined> {
    const { settings, departures, underReplication, rebalancing } = this.#tools;
    if (!(await settings.isEnabled())) return 'autorecovery is disabled';
    if ((await departures.list()).some(({ state }) => state === 'leaving')) return 'a bookie is leaving';
    for await (const _ of underReplication.list()) return 'ledgers are being repaired';
    return (await rebalancing.read())?.state === 'running' ? 'a rebalance is running' : undefined;
  }

  /** The fewest replicas that hold every ledger's ensemble, and include every bookie of a group that a ledger is restricted to. Reads all ledgers. */
  async needs(replicas: number, stop: AbortSignal): Promise<LedgerNeeds> {
    const groupsByOrdinal = this.#ids(replicas).map((id) => this.#topology.groupOf(id) ?? '');
    let count = 0;
    let unreadableId: LedgerId | undefined;
    await forEachLedger({ ...this.#tools, stop, onUnreadable: (id) => (unreadableId ??= id) }, (_, { metadata }) => {
      const { first = [], second = [] } = bookieGroupsOf(metadata.customMetadata) ?? {};
      const inGroups = groupsByOrdinal.findLastIndex((group) => first.includes(group) || second.includes(group)) + 1;
      count = Math.max(count, metadata.ensembleSize, inGroups);
    });
    return { count, unreadableId };
  }

  #ids(replicas: number): BookieId[] {
    return Array.from({ length: replicas }, (_, ordinal) => bookieId(`${this.#setName}-${ordinal}`));
  }
}
