import type { BookieRegistry, MetadataStore } from '@daybook/metadata';
import type { BookieId } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerProbes } from '../../common/contract/broker.ts';

/** The service that a withdrawn broker cannot reach. */
export type Partition = 'metadata' | 'bookies';

export interface PartitionMonitorParts extends Pick<BrokerContext, 'brokerId' | 'clock' | 'stop'> {
  readonly store: Pick<MetadataStore, 'session' | 'sessionTimeoutMs'>;
  readonly registry: Pick<BookieRegistry, 'list'>;
  readonly ackQuorumSize: number;
  readonly probes: BrokerProbes;
  /** The other brokers, as last seen in the metadata. */
  peers(): readonly string[];
  pingBookie(bookieId: BookieId): Promise<boolean>;
  /** Called after each check that finds the partition. */
  partitioned(partition: Partition, witness: string | undefined): void;
  /** Called after each check once the bookies have been reachable for a while. */
  bookiesReachable(): void;
}

const intervalMsMin = 500;
const peersAskedMax = 3;
/** A finding must last this many intervals. An interval is a tenth of the session timeout. */
const confirmation = 4;
/** After an outage for everyone, brokers reconnect at different times. */
const confirmationAfterOutage = 30;

/**
 * Finds out whether this broker alone is cut off from the metadata store or the bookies. It asks the other brokers,
 * so an outage for everyone changes nothing. Safety does not depend on it: fencing decides who writes.
 */
export class PartitionMonitor {
  readonly #parts: PartitionMonitorParts;
  readonly #intervalMs: number;
  /** A quorum of the bookies that responded last. While they respond, no others are pinged. */
  #responding: readonly BookieId[] = [];
  #reachableSinceMs: number | undefined;
  /** When a peer first passed its health check while this broker reached too few bookies. */
  #aloneSinceMs: number | undefined;
  #isolatedSinceMs: number | undefined;
  #wasOutageShared = false;
  #round = 0;

  constructor(parts: PartitionMonitorParts) {
    this.#parts = parts;
    this.#intervalMs = Math.max(intervalMsMin, parts.store.sessionTimeoutMs / 10);
  }

  /** Resolves once `stop` has aborted. */
  async run(): Promise<void> {
    const { clock, stop, store } = this.#parts;
    for (; !stop.aborted; this.#round++) {
      const startMs = clock.monoMs();
      const isConnected = store.session === 'connected';
      await (isConnected ? this.#checkBookies() : this.#checkRegistration());
      const intervalMs = isConnected ? this.#intervalMs : this.#intervalMs / 4;
      await clock.sleep(Math.max(intervalMs / 10, startMs + intervalMs - clock.monoMs()), stop);
    }
  }

  /** Only a ZooKeeper server can report an expired session, so a broker that reaches none asks the other brokers. */
  async #checkRegistration(): Promise<void> {
    const { brokerId, clock, probes, store, partitioned } = this.#parts;
    this.#aloneSinceMs = undefined;
    const startMs = clock.monoMs();
    const [witness, isIsolated] = await Promise.all([
      this.#findPeer(this.#intervalMs, async (peer) => !(await probes.liveBrokers(peer)).includes(brokerId)),
      this.#isIsolated(),
    ]);
    this.#isolatedSinceMs = isIsolated ? (this.#isolatedSinceMs ?? startMs) : undefined;
    const staysIsolated = this.#isolatedSinceMs !== undefined && this.#hasLasted(this.#isolatedSinceMs, confirmation);
    if ((witness !== undefined || staysIsolated) && store.session !== 'connected') partitioned('metadata', witness);
  }

  /** A broker that reaches no peer and too few bookies gets no evidence, but it cannot serve anything either. */
  async #isIsolated(): Promise<boolean> {
    const { probes, peers } = this.#parts;
    if (peers().length === 0) return false;
    const responding = await this.#findPeer(this.#intervalMs, (peer) => probes.wallMs(peer).then(() => true));
    return responding === undefined && !(await this.#reachesQuorum());
  }

  #hasLasted(sinceMs: number, intervals: number): boolean {
    return this.#parts.clock.monoMs() - sinceMs >= intervals * this.#intervalMs;
  }

  async #checkBookies(): Promise<void> {
    const { clock, probes, partitioned, bookiesReachable } = this.#parts;
    this.#isolatedSinceMs = undefined;
    // A lone broker has nobody to hand its topics to.
    if (this.#parts.peers().length === 0 || (await this.#reachesQuorum())) {
      this.#aloneSinceMs = undefined;
      this.#wasOutageShared = false;
      this.#reachableSinceMs ??= clock.monoMs();
      if (this.#hasLasted(this.#reachableSinceMs, confirmation)) bookiesReachable();
      return;
    }
    this.#reachableSinceMs = undefined;
    const witness = await this.#findPeer(confirmation * this.#intervalMs, (peer) => probes.checkHealth(peer).then(() => true));
    if (witness === undefined) {
      // A failed check after a passed one means a busy peer, not a shared outage.
      this.#wasOutageShared ||= this.#aloneSinceMs === undefined;
      return;
    }
    this.#aloneSinceMs ??= clock.monoMs();
    if (this.#hasLasted(this.#aloneSinceMs, this.#wasOutageShared ? confirmationAfterOutage : confirmation)) partitioned('bookies', witness);
  }

  async #reachesQuorum(): Promise<boolean> {
    const { clock, registry, ackQuorumSize, pingBookie } = this.#parts;
    const registered = registry.list().map(({ bookieId }) => bookieId);
    const needed = Math.min(ackQuorumSize, registered.length);
    const known = this.#responding.filter((bookieId) => registered.includes(bookieId));
    for (const candidates of known.length >= needed ? [known, registered] : [registered]) {
      const responses = await Promise.all(candidates.map((bookieId) => within(clock, this.#intervalMs, pingBookie(bookieId))));
      this.#responding = candidates.filter((_, index) => responses[index]).slice(0, needed);
      if (this.#responding.length === needed) return true;
    }
    return false;
  }

  /** Asks a few peers, other ones in each round, and resolves to the first for which `holds` is true. */
  async #findPeer(waitMaxMs: number, holds: (peer: string) => Promise<boolean>): Promise<string | undefined> {
    const peers = this.#parts.peers();
    const asked = Array.from(
      { length: Math.min(peersAskedMax, peers.length) },
      (_, index) => peers[(this.#round * peersAskedMax + index) % peers.length] as string,
    );
    const first = Promise.any(asked.map(async (peer) => ((await holds(peer)) ? peer : Promise.reject())));
    return within(this.#parts.clock, waitMaxMs, first).catch(() => undefined);
  }
}
