/** Bookies and metadata in memory; real bookies on simulated disks; or a standalone's bookie and embedded metadata on one simulated disk. */
export const storageKinds = ['memory', 'bookies', 'standalone'] as const;
export type StorageKind = (typeof storageKinds)[number];

export type Space = 'free' | 'nearly full' | 'full';

export interface Work {
  entriesRead: number;
  /** To all bookies together. */
  bytesWritten: number;
}

/** Where the brokers of one cluster keep their ledgers and metadata. */
export interface Storage {
  readonly areBookiesUp: boolean;
  /** Call it before the brokers start. */
  start(): Promise<void>;
  /** As by SIGTERM, after the brokers have stopped. */
  stop(): Promise<void>;
  /** Nothing of it runs any more. */
  kill(): void;
  /** Another program takes space on every disk, or gives it back. */
  setSpace(space: Space): Promise<void>;
  /** The bookie fails, and starts again when `duration` resolves. */
  killBookie(name: string, duration: Promise<void>): Promise<void>;
  /** Counts what the bookies do, until the result is called. */
  countWork(): () => Work;
  /** The keys of the metadata and their values. */
  metadata(): Promise<Map<string, Buffer>>;
  /** The contents of all files, by machine and path. */
  files(): Iterable<[string, Buffer]>;
  /** Copies the metadata of a stopped cluster. The result puts that copy back, also while all is stopped, and accepts that it is older. */
  copyMetadata(): () => Promise<void>;
}
