import { close, constants, fdatasync, fstat, ftruncate, open, read, write } from 'node:fs';
import type { DiskFile, OpenOptions, TransferHints } from '../base/disk.ts';
import { diskErrors } from '../base/disk-errors.ts';
import { invariant } from '../base/invariant.ts';
import { ByteBudget } from '../tasks/byte-budget.ts';
import { directBlockBytes } from './aligned-memory.ts';
import { DirectFile } from './direct-io.ts';
import { diskFailure } from './disk-failure.ts';
import { privateFileMode } from './file-modes.ts';

/** macOS has the flag but keeps the data in the drive's cache, Windows has no such flag: there a write is followed by a sync. */
const syncFlagWorks = process.platform === 'linux' || process.platform === 'freebsd';

const largeReadBytes = 128 * 1024;
/** Large reads get half of Node's thread pool, so that a journal write never queues behind the backlogs of many consumers. */
const largeReadThreads = new ByteBudget(Math.max(1, Math.floor((Number(process.env.UV_THREADPOOL_SIZE) || 4) / 2)));

const modeFlags = {
  read: constants.O_RDONLY,
  write: constants.O_RDWR | constants.O_CREAT,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
};

export function openRealFile(path: string, { mode = 'write', syncEachWrite = false }: OpenOptions = {}): Promise<DiskFile> {
  const flags = modeFlags[mode] | (syncEachWrite && syncFlagWorks ? constants.O_DSYNC : 0);
  return new Promise((resolve, reject) => {
    open(path, flags, privateFileMode, (error, handle) => {
      if (error === null) resolve(new RealDiskFile(path, handle, flags, syncEachWrite && !syncFlagWorks));
      else reject(diskFailure(path, error));
    });
  });
}

/**
 * Callbacks instead of fs/promises: one trip to the thread pool and one promise per call.
 * `close` waits for what is under way, as the number of a closed file may be given to another one.
 */
class RealDiskFile implements DiskFile {
  readonly path: string;
  readonly #handle: number;
  readonly #flags: number;
  readonly #syncAfterWrite: boolean;
  #direct: DirectFile | undefined;
  #pendingCalls = 0;
  #writing = false;
  #closed: Promise<void> | undefined;
  #idle: (() => void) | undefined;

  constructor(path: string, handle: number, flags: number, syncAfterWrite: boolean) {
    this.path = path;
    this.#handle = handle;
    this.#flags = flags;
    this.#syncAfterWrite = syncAfterWrite;
  }

  bytes(): Promise<number> {
    return this.#call((done, fail) => {
      fstat(this.#handle, (error, stats) => (error === null ? done(stats.size) : fail(error)));
    });
  }

  readAt(position: number, target: Uint8Array, hints?: TransferHints): Promise<number> {
    let hasThread = false;
    const reading = this.#call<number>((done, fail) => {
      let filled = 0;
      const next = () => {
        read(this.#handle, target, filled, target.length - filled, position + filled, (error, count) => {
          if (error !== null) return fail(error);
          filled += count;
          if (count === 0 || filled === target.length) done(filled);
          else next();
        });
      };
      const rest = (count: number) => {
        filled = count;
        if (filled === target.length) done(filled);
        else next();
      };
      const begin = () => (hints?.isDirect ? void this.#directFile().read(position, target).then(rest, fail) : rest(0));
      hasThread = target.length >= largeReadBytes;
      if (hasThread) largeReadThreads.acquireThen(1, begin);
      else begin();
    });
    return hasThread ? reading.finally(() => largeReadThreads.release(1)) : reading;
  }

  writeAt(position: number, source: Uint8Array, hints?: TransferHints): Promise<void> {
    invariant(!this.#writing, `two writes at a time to ${this.path}`);
    this.#writing = true;
    return this.#call<void>((done, fail) => {
      let written = 0;
      const end = (error: NodeJS.ErrnoException | null) => {
        this.#writing = false;
        if (error === null) done();
        else fail(error);
      };
      let isDirect = hints?.isDirect === true;
      const advance = (count: number) => {
        if (count === 0) isDirect = false;
        written += count;
        next();
      };
      const next = (): void => {
        const at = position + written;
        const left = source.length - written;
        if (left === 0) {
          this.#syncAfterWrite ? fdatasync(this.#handle, end) : end(null);
          return;
        }
        const unalignedBytes = (directBlockBytes - (at % directBlockBytes)) % directBlockBytes;
        isDirect &&= left >= unalignedBytes + directBlockBytes;
        if (isDirect && unalignedBytes === 0) {
          void this.#directFile().write(at, source.subarray(written)).then(advance, end);
          return;
        }
        write(this.#handle, source, written, isDirect ? unalignedBytes : left, at, (error, count) => {
          if (error !== null || count === 0) end(error ?? new Error('the system wrote nothing'));
          else advance(count);
        });
      };
      next();
    });
  }

  sync(): Promise<void> {
    return this.#call((done, fail) => fdatasync(this.#handle, (error) => (error === null ? done() : fail(error))));
  }

  truncate(bytes: number): Promise<void> {
    return this.#call((done, fail) => ftruncate(this.#handle, bytes, (error) => (error === null ? done() : fail(error))));
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve, reject) => {
      const closeOwn = (earlier?: NodeJS.ErrnoException) =>
        close(this.#handle, (own) => {
          const error = earlier ?? own;
          if (error == null) resolve();
          else reject(diskFailure(this.path, error));
        });
      const end = () => (this.#direct === undefined ? closeOwn() : void this.#direct.close().then(() => closeOwn(), closeOwn));
      if (this.#pendingCalls === 0) end();
      else this.#idle = end;
    });
    return this.#closed;
  }

  #directFile(): DirectFile {
    this.#direct ??= new DirectFile(this.#handle, this.#flags & ~(constants.O_CREAT | constants.O_EXCL));
    return this.#direct;
  }

  #call<T>(begin: (done: (value: T) => void, fail: (error: NodeJS.ErrnoException) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) return reject(diskErrors.IO(this.path, 'the file is closed'));
      this.#pendingCalls++;
      begin(
        (value) => {
          this.#ended();
          resolve(value);
        },
        (error) => {
          this.#ended();
          reject(diskFailure(this.path, error));
        },
      );
    });
  }

  #ended(): void {
    this.#pendingCalls--;
    if (this.#pendingCalls === 0) this.#idle?.();
  }
}
