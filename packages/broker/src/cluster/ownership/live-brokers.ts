import { deleteKey, deleteOwnKey, type MetadataStore, paths, type Watch, watchOwnKey } from '@daybook/metadata';
import type { Clock } from '@daybook/runtime';
import type { BinaryAddresses } from '../../common/contract/broker.ts';
import { changeRecord, readRecord } from '../policies/records.ts';
import { claimEphemeral } from './claim-ephemeral.ts';

/** One that lives all the same puts its key again at once, and is believed for so long. */
const believedMs = 30_000;

/** Which brokers are up: each holds an ephemeral key with its id, `host:port` of its HTTP service. */
export class LiveBrokers {
  readonly #store: MetadataStore;
  readonly #brokerId: string;
  readonly #clock: Pick<Clock, 'monoMs'>;
  readonly #struckOffMs = new Map<string, number>();
  readonly #awaited = new Set<{ readonly brokerId: string; readonly listener: () => void }>();
  #watch: Watch | undefined;
  #own: Watch | undefined;
  /** Fields that the broker adds to its registration after startup, and includes when it registers again. */
  readonly #announced: { binary?: BinaryAddresses; isEnding?: true } = {};
  /** Caches the TLS ports, so that this broker can connect to others while the metadata store is unreachable. */
  readonly #tlsPorts = new Map<string, number | undefined>();
  /** Kept up to date from the first {@link whenGone} or {@link others} on. */
  #known: ReadonlySet<string> = new Set();

  constructor(store: MetadataStore, brokerId: string, clock: Pick<Clock, 'monoMs'>) {
    this.#store = store;
    this.#brokerId = brokerId;
    this.#clock = clock;
  }

  /** Makes this broker one of them, for as long as the metadata session lasts. `removed` is called when somebody has taken its key away, and should register it again. */
  async register(record: Record<string, unknown>, removed: () => void = () => undefined): Promise<void> {
    const path = paths.broker(this.#brokerId);
    this.#own?.stop();
    await claimEphemeral(this.#store, path, { ...record, ...this.#announced });
    // Another call may have finished meanwhile.
    this.#own?.stop();
    // One that took its place has the same address: it is what clients reach now.
    this.#own = watchOwnKey(this.#store, path, (isTaken) => (isTaken ? undefined : removed()));
  }

  async advertise(binary: BinaryAddresses): Promise<void> {
    this.#announced.binary = binary;
    await changeRecord(this.#store, paths.broker(this.#brokerId), (record) => ({ ...record, binary }));
  }

  async binaryAddressesOf(brokerId: string): Promise<BinaryAddresses | undefined> {
    if (brokerId === this.#brokerId) return this.#announced.binary;
    return (await readRecord(this.#store, paths.broker(brokerId)))?.record.binary as BinaryAddresses | undefined;
  }

  /** From now on its address may refuse connections although it still closes what it has: nobody may {@link strikeOff} it for that. */
  async announceEnd(): Promise<void> {
    this.#announced.isEnding = true;
    await changeRecord(this.#store, paths.broker(this.#brokerId), (record) => ({ ...record, isEnding: true }));
  }

  async isEnding(brokerId: string): Promise<boolean> {
    const record = brokerId === this.#brokerId ? this.#announced : (await readRecord(this.#store, paths.broker(brokerId)))?.record;
    return record?.isEnding === true;
  }

  /** Whether another broker is up that is not shutting down. */
  async hasSuccessor(): Promise<boolean> {
    for (const brokerId of await this.list()) if (brokerId !== this.#brokerId && !(await this.isEnding(brokerId))) return true;
    return false;
  }

  /**
   * Takes another broker's registration away, and with it its bundles: its address refuses connections, so its process is dead, and nobody waits until its session
   * has timed out. False when it says that it is ending, or lives all the same.
   */
  async strikeOff(brokerId: string): Promise<boolean> {
    const nowMs = this.#clock.monoMs();
    for (const [id, atMs] of this.#struckOffMs) if (nowMs - atMs >= believedMs) this.#struckOffMs.delete(id);
    if (this.#struckOffMs.has(brokerId)) return false;
    const path = paths.broker(brokerId);
    const known = await readRecord(this.#store, path);
    if (known === undefined) return true;
    if (known.record.isEnding === true) return false;
    this.#struckOffMs.set(brokerId, nowMs);
    await deleteKey(this.#store, path, known.version);
    return true;
  }

  async leave(): Promise<void> {
    this.#watch?.stop();
    await this.deregister();
  }

  /** Frees this broker's bundles for the others, until the next {@link register}. */
  async deregister(): Promise<void> {
    this.#own?.stop();
    await deleteOwnKey(this.#store, paths.broker(this.#brokerId));
  }

  /** The other brokers as last seen. The first call starts following them. */
  others(): string[] {
    if (this.#watch === undefined) {
      this.#follow();
      void this.#look();
    }
    return [...this.#known].filter((brokerId) => brokerId !== this.#brokerId);
  }

  #follow(): void {
    this.#watch ??= this.#store.watch(paths.brokers, () => void this.#look());
  }

  /** Ids, sorted. */
  list(): Promise<string[]> {
    return this.#store.children(paths.brokers);
  }

  /** Where that broker takes encrypted connections; undefined: it says that it takes none. Rejects as if nobody listened there when the broker is gone. */
  async tlsPortOf(brokerId: string): Promise<number | undefined> {
    if (this.#store.session !== 'connected' && this.#tlsPorts.has(brokerId)) return this.#tlsPorts.get(brokerId);
    const found = await readRecord(this.#store, paths.broker(brokerId));
    if (found === undefined) throw Object.assign(new Error(`broker ${brokerId} is unavailable`), { code: 'ECONNREFUSED' });
    const port = /:(\d+)$/.exec(String(found.record.webServiceUrlTls))?.[1];
    this.#tlsPorts.set(brokerId, port === undefined ? undefined : Number(port));
    return this.#tlsPorts.get(brokerId);
  }

  /** Calls `listener` once, as soon as that broker is none of them. Connections to a frozen broker stay open. */
  whenGone(brokerId: string, listener: () => void): Watch {
    const awaited = { brokerId, listener };
    this.#awaited.add(awaited);
    this.#follow();
    if (!this.#known.has(brokerId)) void this.#look();
    return { stop: () => this.#awaited.delete(awaited) };
  }

  async #look(): Promise<void> {
    // Not those who come while the list is on its way: their broker may have come after it.
    const asked = [...this.#awaited];
    try {
      this.#known = new Set(await this.list());
    } catch {
      // Nobody knows now. The watch calls when the store is back.
      return;
    }
    for (const brokerId of this.#tlsPorts.keys()) if (!this.#known.has(brokerId)) this.#tlsPorts.delete(brokerId);
    for (const awaited of asked) if (!this.#known.has(awaited.brokerId) && this.#awaited.delete(awaited)) awaited.listener();
  }
}
