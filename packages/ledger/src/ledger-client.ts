import { type BookieRegistry, type BookieTopology, type LedgerRecords, metadataErrors, type VersionedLedger } from '@daybook/metadata';
import { type BookieId, createDigest, type EntryId, type LedgerId, type LedgerMetadata } from '@daybook/proto';
import { type Clock, type Logger, type Random, silentLogger } from '@daybook/runtime';
import { lastSegment } from './base/distribution.ts';
import { ledgerErrors } from './base/errors.ts';
import type {
  AdvLedgerWriter,
  CreateAdvLedgerOptions,
  CreateLedgerOptions,
  DiskSpace,
  LedgerClient,
  LedgerReader,
  LedgerWriter,
  OpenLedgerOptions,
} from './base/ledger-api.ts';
import { defaultLedgerClientOptions, type LedgerClientOptions } from './base/ledger-client-options.ts';
import { checkQuorumSizes, type QuorumSizes } from './base/quorum.ts';
import type { BookiePool } from './bookies/bookie-pool.ts';
import { type Placed, Placement } from './placement/placement.ts';
import { regionRuleProblem } from './placement/rack-placement.ts';
import { readLastAddConfirmed } from './read/lac.ts';
import { EnsembleReader, type ReaderDependencies } from './read/ledger-reader.ts';
import { type RecoveryDependencies, recoverLedger } from './recovery/recovery-op.ts';
import { EnsembleAdvWriter } from './write/adv-writer.ts';
import { FlushPacer } from './write/flush-pacer.ts';
import { EnsembleWriter, type WriterDependencies, writerLimits } from './write/ledger-writer.ts';
import type { MemberIdentity } from './write/writer-state.ts';

export interface LedgerClientDependencies {
  clock: Clock;
  random: Random;
  records: LedgerRecords;
  registry: BookieRegistry;
  /** Shared by all clients of a process; whoever made it closes it, after the clients. */
  bookies: BookiePool;
  /** Where bookies stand; without it all stand in one rack. Whoever made it closes it. */
  topology?: BookieTopology;
  logger?: Logger;
  options?: Partial<LedgerClientOptions>;
  /** Told of ledgers with entries that were confirmed without all their copies, as soon as repair can add them: nobody writes to that part any more. */
  onMissingCopies?: (ledgerId: LedgerId) => void;
}

export function createLedgerClient(dependencies: LedgerClientDependencies): LedgerClient {
  return new EnsembleClient(dependencies);
}

const noPassword = new Uint8Array(0);
/** Smaller ledgers stay on crowded bookies, so that idle topics do not all roll over. */
const fillingBytesMin = 1024 * 1024;

type SharedDependencies = WriterDependencies & ReaderDependencies & RecoveryDependencies;

class EnsembleClient implements LedgerClient {
  readonly #d: SharedDependencies;
  readonly #random: Random;
  readonly #writers = new Set<EnsembleWriter>();
  /** A caller can reuse the id of a deleted ledger whose writer is still open. */
  readonly #newestWriters = new Map<LedgerId, EnsembleWriter>();
  readonly #readers = new Set<EnsembleReader>();
  readonly #registryWatch: { stop(): void };
  #isClosed = false;

  constructor(dependencies: LedgerClientDependencies) {
    const { clock, random, records, registry, bookies } = dependencies;
    const options = { ...defaultLedgerClientOptions, ...dependencies.options };
    const { topology } = dependencies;
    const placement = new Placement({ registry, health: bookies, random, topology, rule: options, local: options.networkLocation });
    const logger = dependencies.logger ?? silentLogger;
    this.#random = random;
    const limits = writerLimits(options, placement);
    const writerEnded = (writer: EnsembleWriter): void => {
      this.#writers.delete(writer);
      if (this.#newestWriters.get(writer.ledgerId) === writer) this.#newestWriters.delete(writer.ledgerId);
    };
    const distanceTo = options.networkLocation === undefined ? undefined : (bookieId: BookieId) => placement.distanceTo(bookieId);
    const { onMissingCopies = () => undefined } = dependencies;
    const pacer = options.isPaced ? new FlushPacer(clock) : undefined;
    this.#d = { pacer, clock, records, registry, bookies, placement, logger, ...options, options, limits, writerEnded, distanceTo, onMissingCopies };
    this.#registryWatch = registry.onChange(() => {
      for (const writer of this.#writers) writer.registryChanged();
    });
  }

  create(options: CreateLedgerOptions): Promise<LedgerWriter> {
    return this.#create(options);
  }

  async createAdv(options: CreateAdvLedgerOptions): Promise<AdvLedgerWriter> {
    return new EnsembleAdvWriter(await this.#create(options), this.#d.options.windowBytes);
  }

  async #create(options: CreateAdvLedgerOptions): Promise<EnsembleWriter> {
    this.#checkOpen();
    const { sizes, members, isAdhering } = this.#chooseEnsemble(options);
    if (!isAdhering)
      this.#d.logger.warn(
        { bookieIds: members.map(({ bookieId }) => bookieId) },
        'an ensemble spans fewer racks or regions than the placement policy requires',
      );
    const { ledgerId, stored } = await this.#createRecord(options.ledgerId, this.#newMetadata(sizes, members, options));
    this.#checkOpen();
    const isDeferredSync = options.writeFlags?.includes('DEFERRED_SYNC') === true;
    const writer = new EnsembleWriter(this.#d, { ledgerId, stored, members, isDeferredSync });
    this.#writers.add(writer);
    this.#newestWriters.set(ledgerId, writer);
    return writer;
  }

  /** An id that somebody chose for himself may be in the way of one that the store gives out: then the next one is taken. */
  async #createRecord(chosenId: LedgerId | undefined, metadata: LedgerMetadata): Promise<{ ledgerId: LedgerId; stored: VersionedLedger }> {
    const { records } = this.#d;
    for (;;) {
      const ledgerId = chosenId ?? (await records.nextLedgerId());
      try {
        return { ledgerId, stored: await records.create(ledgerId, metadata) };
      } catch (error) {
        if (!metadataErrors.EXISTS.is(error)) throw error;
        if (chosenId !== undefined) throw ledgerErrors.EXISTS(chosenId, { cause: error });
      }
    }
  }

  async openWithRecovery(ledgerId: LedgerId, options: OpenLedgerOptions): Promise<LedgerReader> {
    const stored = await recoverLedger(this.#d, ledgerId, await this.#readRecord(ledgerId, options));
    return this.#newReader(ledgerId, stored, stored.metadata.lastEntryId);
  }

  async openWithoutRecovery(ledgerId: LedgerId, options: OpenLedgerOptions): Promise<LedgerReader> {
    const writer = options.skipsLacQuery ? this.#newestWriters.get(ledgerId) : undefined;
    const stored = await this.#readRecord(ledgerId, options, writer?.stored);
    const { metadata } = stored;
    if (metadata.state === 'CLOSED') return this.#newReader(ledgerId, stored, metadata.lastEntryId);
    return this.#newReader(ledgerId, stored, options.skipsLacQuery ? (-1 as EntryId) : await this.#learnEnd(ledgerId, metadata), writer);
  }

  async delete(ledgerId: LedgerId): Promise<void> {
    this.#checkOpen();
    await this.#d.records.delete(ledgerId);
  }

  list(): AsyncIterable<LedgerId> {
    this.#checkOpen();
    return this.#d.records.list();
  }

  async metadata(ledgerId: LedgerId): Promise<LedgerMetadata> {
    this.#checkOpen();
    return (await this.#read(ledgerId)).metadata;
  }

  writableCount(options: Placed): number {
    return this.#d.placement.writableCount(options);
  }

  placementObstacle(options: CreateLedgerOptions): string | undefined {
    try {
      this.#chooseEnsemble(options);
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  }

  canPlaceBetter({ metadata, length }: Pick<LedgerWriter, 'metadata' | 'length'>): boolean {
    const { placement } = this.#d;
    const { ensemble } = lastSegment(metadata);
    return placement.canSpreadFurther(metadata, ensemble) || (length >= fillingBytesMin && placement.canAvoidCrowded(metadata, ensemble));
  }

  async diskSpace(bookieId: BookieId): Promise<DiskSpace | undefined> {
    const reply = await this.#d.bookies.get(bookieId)?.service.info();
    return reply?.code === 'OK' ? { totalBytes: reply.totalBytes, freeBytes: reply.freeBytes } : undefined;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#registryWatch.stop();
    for (const writer of [...this.#writers]) writer.abandon(ledgerErrors.CLIENT_CLOSED());
    await Promise.all([...this.#readers].map((reader) => reader.close()));
  }

  /** With too few bookies to tell: the end of the segment before. Who knows better (the owner) can still read what is on the others. */
  async #learnEnd(ledgerId: LedgerId, metadata: LedgerMetadata): Promise<EntryId> {
    try {
      return await readLastAddConfirmed(this.#d, { ledgerId, metadata, digest: createDigest(metadata.digestType, metadata.password) });
    } catch (error) {
      if (!ledgerErrors.LAC_UNKNOWN.is(error)) throw error;
      return (lastSegment(metadata).firstEntryId - 1) as EntryId;
    }
  }

  /** Picks the bookies, or throws before anything is written. */
  #chooseEnsemble(options: CreateLedgerOptions): { sizes: QuorumSizes; members: readonly MemberIdentity[]; isAdhering: boolean } {
    const { ensembleSize, writeQuorumSize, ackQuorumSize } = options;
    const { placement, registry } = this.#d;
    checkQuorumSizes(options);
    const regionProblem = regionRuleProblem(options, this.#d.options.minRegionsForDurability);
    if (regionProblem !== undefined) throw ledgerErrors.BAD_QUORUM(regionProblem);
    const least = this.#leastEnsembleSize(options);
    const size = Math.max(least, Math.min(ensembleSize, placement.writableCount(options)));
    const { customMetadata } = options;
    const sizes = { ensembleSize: size, writeQuorumSize: Math.min(writeQuorumSize, size), ackQuorumSize, customMetadata };
    const chosen = placement.pickEnsemble(sizes) ?? (options.orReadOnly === true ? placement.pickEnsemble(sizes, { orReadOnly: true }) : undefined);
    if (chosen === undefined) throw ledgerErrors.NOT_ENOUGH_BOOKIES(least, placement.describeWritable(options), placement.describeMissing());
    const members = chosen.members.map(({ bookieId }) => ({ bookieId, incarnation: registry.get(bookieId)?.incarnation ?? '' }));
    return { sizes, members, isAdhering: chosen.adherence !== 'fail' };
  }

  #leastEnsembleSize({ ensembleSize, writeQuorumSize, ackQuorumSize, shrinkToAvailable }: CreateLedgerOptions): number {
    if (shrinkToAvailable === true) return ackQuorumSize;
    return this.#d.options.opportunisticStriping ? writeQuorumSize : ensembleSize;
  }

  #newMetadata(sizes: QuorumSizes, members: readonly MemberIdentity[], options: CreateLedgerOptions): LedgerMetadata {
    const ensemble: BookieId[] = members.map((member) => member.bookieId);
    return {
      formatVersion: 3,
      ...sizes,
      state: 'OPEN',
      length: 0,
      lastEntryId: -1 as EntryId,
      segments: [{ firstEntryId: 0 as EntryId, ensemble }],
      digestType: options.digestType ?? 'CRC32C',
      password: options.password.length === 0 ? noPassword : Uint8Array.from(options.password),
      createdAtMs: this.#d.clock.wallMs(),
      customMetadata: new Map(options.customMetadata),
      creationToken: this.#newToken(),
    };
  }

  /** 63 random bits, never 0 (which means none). */
  #newToken(): bigint {
    return (BigInt(this.#random.u32() >>> 1) << 32n) | BigInt(this.#random.u32() | 1);
  }

  async #readRecord(ledgerId: LedgerId, options: OpenLedgerOptions, known?: VersionedLedger): Promise<VersionedLedger> {
    this.#checkOpen();
    const stored = known ?? (await this.#read(ledgerId));
    const { password, digestType } = stored.metadata;
    if (options.digestType !== undefined && options.digestType !== digestType) {
      throw ledgerErrors.WRONG_DIGEST(ledgerId, digestType, options.digestType);
    }
    if (Buffer.compare(password, options.password) !== 0) throw ledgerErrors.UNAUTHORIZED(ledgerId);
    return stored;
  }

  async #read(ledgerId: LedgerId): Promise<VersionedLedger> {
    const stored = await this.#d.records.read(ledgerId);
    if (stored === undefined) throw ledgerErrors.NOT_FOUND(ledgerId);
    return stored;
  }

  #newReader(ledgerId: LedgerId, stored: VersionedLedger, lastAddConfirmed: EntryId, writer?: EnsembleWriter): LedgerReader {
    const reader = new EnsembleReader(this.#d, { ledgerId, stored, lastAddConfirmed, writer, onClosed: (closed) => this.#readers.delete(closed) });
    this.#readers.add(reader);
    return reader;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw ledgerErrors.CLIENT_CLOSED();
  }
}
