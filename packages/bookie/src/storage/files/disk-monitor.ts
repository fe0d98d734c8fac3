import { type Clock, DaybookError, type Disk, type DiskUsage, type Logger, type Timer } from '@daybook/runtime';
import { bookieErrors } from '../../errors.ts';
import { type DiskLevel, type DiskObservation, type DiskThresholds, levelOf, reserveBytesFor, usedShare } from './disk-usage.ts';
import type { LedgerDirectories } from './ledger-directories.ts';
import { ReserveFile } from './reserve-file.ts';
import { ReserveRations, rationedBytesOf } from './reserve-rations.ts';

export interface DiskMonitorOptions {
  disk: Disk;
  clock: Clock;
  logger: Logger;
  journalDirectories: readonly string[];
  ledgers: LedgerDirectories;
  thresholds: DiskThresholds;
  intervalMs: number;
  /** Kept back in each directory; less on small disks. */
  reserveBytes: number;
  /** Used-up journal files and the like: given back before the reserve is touched. */
  giveBackSpares(): Promise<void>;
  /** A full disk stays full while this holds: whatever its usage, it has no room for what was already accepted. */
  isFlushFailing(): boolean;
  /** A sync failed, of a directory that cannot be taken out. */
  onFatal(error: unknown): void;
  /** After each check. */
  onChecked(): void;
}

/** A journal or ledger directory as of the last check. */
export interface DirectoryStatus extends DiskUsage {
  path: string;
  isJournal: boolean;
  isLedgers: boolean;
  level: DiskLevel;
  /** Kept back, part of what is in use. */
  reserveBytes: number;
  /** To be kept back. */
  reserveBytesAim: number;
  /** Why it was taken out. */
  error?: string;
}

interface Watched extends DirectoryStatus {
  reserve: ReserveFile;
  rations: ReserveRations;
  hadNoRoom: boolean;
  /** When the configured thresholds last made it full. */
  lastFullMs: number;
}

const fullIntervalMs = 1_000;
/** A disk just below the threshold would fill again at once, so garbage collection gets this long to free this share. */
const recovery = { ms: 30_000, share: 0.05 };
/** Soon, as a small disk can be full a second after the start, and without what is kept back garbage collection could not free it. */
const firstFillDelayMs = 100;

/** Watches how full the disks are, and holds the space that is kept back on them. One check at a time. */
export class DiskMonitor {
  readonly #options: DiskMonitorOptions;
  readonly #watched: readonly Watched[];
  #checking: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isClosed = false;
  /** The first check writes nothing, as a start must be quick; the next one follows at once. */
  #mayFill = false;

  constructor(options: DiskMonitorOptions) {
    this.#options = options;
    const { disk, journalDirectories, ledgers } = options;
    this.#watched = [...new Set([...journalDirectories, ...ledgers.all])].map((path) => ({
      path,
      isJournal: journalDirectories.includes(path),
      isLedgers: ledgers.all.includes(path),
      totalBytes: 0,
      freeBytes: 0,
      level: 'ok' as DiskLevel,
      reserveBytes: 0,
      reserveBytesAim: 0,
      reserve: new ReserveFile(disk, path),
      rations: new ReserveRations(),
      hadNoRoom: false,
      lastFullMs: Number.NEGATIVE_INFINITY,
    }));
  }

  get directories(): readonly DirectoryStatus[] {
    return this.#watched.map(({ reserve, rations, hadNoRoom, lastFullMs, ...status }) => status);
  }

  get isAnyFull(): boolean {
    return this.#watched.some(({ level }) => level === 'full');
  }

  get isNearlyFull(): boolean {
    return this.#watched.every(({ level, isLedgers }) => !isLedgers || level !== 'ok');
  }

  async close(): Promise<void> {
    this.stop();
    await this.#checking;
  }

  /** Writes nothing any more. */
  stop(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Looks at all disks now, and from then on again and again; whoever asks while a check runs gets the outcome of that one. */
  check(): Promise<void> {
    this.#checking ??= this.#check().finally(() => {
      this.#checking = undefined;
      this.#options.onChecked();
      this.#schedule();
      this.#mayFill = true;
    });
    return this.#checking;
  }

  /**
   * A write found no room, in `path` if that is known: gives away some of what is kept back on the disks that are full. When it resolves, what may not
   * wait can be tried again.
   */
  async noteNoRoom({ path, isForEntries = false }: { path?: string; isForEntries?: boolean } = {}): Promise<void> {
    await this.#checking;
    await this.#options.giveBackSpares();
    const known = this.#watched.find((watched) => watched.path === path);
    const full = known === undefined ? await this.#withoutRoom() : [known];
    for (const watched of full) {
      watched.hadNoRoom = true;
      watched.level = 'full';
      await this.#unlessFailing(watched, () => this.#giveAway(watched, isForEntries));
    }
    await this.check();
  }

  async #giveAway(watched: Watched, isForEntries: boolean): Promise<void> {
    const { clock, disk, reserveBytes } = this.#options;
    const { totalBytes, freeBytes } = await disk.usage(watched.path);
    const need = { keptBytes: await watched.reserve.bytes(), aimBytes: reserveBytesFor(totalBytes, reserveBytes), isForEntries };
    watched.rations.noteFree(freeBytes, clock.monoMs());
    const keptBytes = watched.rations.bytesToKeep(need, clock.monoMs());
    if (keptBytes < need.keptBytes) await watched.reserve.shrinkTo(keptBytes);
    watched.reserveBytes = await watched.reserve.bytes();
  }

  /** A disk is without room when less is free than is kept back; when none looks like that, any may be (quotas): all are taken for full. */
  async #withoutRoom(): Promise<readonly Watched[]> {
    const full: Watched[] = [];
    for (const watched of this.#watched) {
      if (watched.level === 'failed') continue;
      const usage = await this.#unlessFailing(watched, () => this.#options.disk.usage(watched.path));
      if (usage === undefined) continue;
      const { totalBytes, freeBytes } = usage;
      if (freeBytes <= Math.max(reserveBytesFor(totalBytes, this.#options.reserveBytes), totalBytes / 50)) full.push(watched);
    }
    return full.length > 0 ? full : this.#watched.filter(({ level }) => level !== 'failed');
  }

  #schedule(): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    let delayMs = this.#options.intervalMs;
    // Space that comes back is noticed soon.
    if (this.isAnyFull) delayMs = Math.min(delayMs, fullIntervalMs);
    if (!this.#mayFill) delayMs = Math.min(delayMs, firstFillDelayMs);
    this.#timer = this.#options.clock.after(delayMs, () => {
      this.check().catch((error: unknown) => this.#options.logger.error({ error }, 'the disks cannot be checked'));
    });
  }

  async #check(): Promise<void> {
    for (const watched of this.#watched) await this.#unlessFailing(watched, () => this.#look(watched));
    const isFull = ({ level }: Watched): boolean => level === 'full';
    this.#options.ledgers.noteFull(new Set(this.#watched.filter(isFull).map(({ path }) => path)));
  }

  /** A ledger directory that fails is taken out; a journal that fails says so itself when it is written. */
  async #unlessFailing<T>(watched: Watched, task: () => Promise<T>): Promise<T | undefined> {
    try {
      return await task();
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
      const { ledgers, logger, onFatal } = this.#options;
      if (ledgers.takeOut(watched.path, error)) return undefined;
      logger.error({ error, directory: watched.path }, 'the disk cannot be checked');
      if (bookieErrors.FAILED.is(error)) onFatal(error);
      return undefined;
    }
  }

  #levelOf(watched: Watched, observation: DiskObservation): DiskLevel {
    const { clock, thresholds } = this.#options;
    if (levelOf(observation, thresholds) === 'full') watched.lastFullMs = clock.monoMs();
    if (clock.monoMs() - watched.lastFullMs >= recovery.ms) return levelOf(observation, thresholds);
    return levelOf(observation, { ...thresholds, lowWater: Math.min(thresholds.lowWater, thresholds.full - recovery.share) });
  }

  async #look(watched: Watched): Promise<void> {
    const { disk, ledgers, thresholds } = this.#options;
    const failed = ledgers.failed.find(({ path }) => path === watched.path);
    if (failed !== undefined) {
      watched.level = 'failed';
      watched.error = failed.error instanceof Error ? failed.error.message : String(failed.error);
      return;
    }
    const before = watched.level;
    Object.assign(watched, await disk.usage(watched.path));
    watched.rations.noteFree(watched.freeBytes, this.#options.clock.monoMs());
    watched.reserveBytes = await watched.reserve.bytes();
    const reserveBytes = reserveBytesFor(watched.totalBytes, this.#options.reserveBytes);
    watched.reserveBytesAim = reserveBytes;
    const missing = (): number => Math.max(0, reserveBytes - watched.reserveBytes);
    let { hadNoRoom } = watched;
    watched.hadNoRoom = false;
    // Only with room to spare: the reserve must not be what fills the disk.
    const share = usedShare({ totalBytes: watched.totalBytes, freeBytes: watched.freeBytes - missing() });
    const isWholeDue = (missing() > 0 || watched.reserve.isZeros) && share < Math.min(thresholds.full, thresholds.lowWater);
    // The rations come back earlier, because the disk may stay full until another program takes the rest again.
    const areRationsDue = watched.reserveBytes < rationedBytesOf(reserveBytes) && watched.freeBytes > reserveBytes;
    if (!hadNoRoom && this.#mayFill && !this.#isClosed && (isWholeDue || areRationsDue)) {
      hadNoRoom = !(await watched.reserve.fill(isWholeDue ? reserveBytes : rationedBytesOf(reserveBytes)));
      watched.reserveBytes = await watched.reserve.bytes();
      Object.assign(watched, await disk.usage(watched.path));
    }
    hadNoRoom ||= before === 'full' && this.#options.isFlushFailing();
    watched.level = this.#levelOf(watched, { ...watched, before, hadNoRoom, missingReserveBytes: missing() });
    if (watched.level !== before) {
      const { path, level, freeBytes, totalBytes } = watched;
      this.#options.logger[level === 'ok' ? 'info' : 'warn'](
        { directory: path, state: level, before, freeBytes, totalBytes },
        'the state of a disk changed',
      );
    }
  }
}
