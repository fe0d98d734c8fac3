import { chmodSync, closeSync, constants, openSync, readdirSync, renameSync, symlinkSync, unlinkSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { resolve as absolutePath, join } from 'node:path';
import type { DiskLock } from '../base/disk.ts';
import { diskErrors } from '../base/disk-errors.ts';
import { uuid } from '../base/random.ts';
import { RealClock } from './clock.ts';
import { diskFailure } from './disk-failure.ts';
import { RealRandom } from './random.ts';

/**
 * A lock without native code that the kernel ends together with the process, kill -9 included: a listening Unix socket *in the folder*.
 * Whoever wants the lock puts down a socket of its own under a fresh name, then connects to all the others there: one that answers is
 * held (its process may even be stopped), one that refuses was left by a dead process and is swept away.
 * - Of two that both got through, the later one listed the folder after the earlier one's name was there, so it saw it: at most one holds.
 *   Two that start together may both step back; they try again after random pauses.
 * - A name is listed only once its socket listens (it is renamed into place), so a living one is never taken for dead.
 * - Sockets are found through the file system, so containers that share the folder on one machine see each other (an abstract socket
 *   would not). Machines that share a folder over a network do not: one folder belongs to one machine.
 */
const lockPrefix = '.daybook-lock-';
const draftPrefix = '.daybook-locking-';
const idLength = 13;
const socketPathBytesMax = 103;
const attemptsMax = 5;
const pauseMsMax = 60;

const clock = new RealClock();
const random = new RealRandom();

/** Names the lock keeps in a folder; `RealDisk.list` does not show them. */
export function isLockName(name: string): boolean {
  return name.startsWith(lockPrefix) || name.startsWith(draftPrefix);
}

interface LockPlace {
  /** Where the names are. */
  folder: string;
  /** The same place as a short path: a socket's path has at most 107 bytes, on macOS 103. */
  shortFolder: string;
  /** Called once the lock is held, when the short path is no longer used. */
  acquired?(): void;
  leave(): void;
}

export async function lockFolder(path: string): Promise<DiskLock> {
  const place = lockPlace(path);
  try {
    for (let attempt = 1; ; attempt++) {
      const lock = await tryLock(path, place);
      if (lock !== undefined) {
        place.acquired?.();
        return lock;
      }
      if (attempt === attemptsMax) throw diskErrors.LOCKED(path);
      await clock.sleep((random.u32() / 2 ** 32) * pauseMsMax);
    }
  } catch (error) {
    place.leave();
    throw error;
  }
}

async function tryLock(path: string, place: LockPlace): Promise<DiskLock | undefined> {
  const id = uuid(random).slice(0, idLength);
  const name = lockPrefix + id;
  const server = await listen(path, join(place.shortFolder, draftPrefix + id));
  const release = async () => {
    remove(join(place.folder, name));
    await new Promise<void>((done) => server.close(() => done()));
    remove(join(place.folder, draftPrefix + id));
  };
  try {
    // Connecting needs write permission, and another user must be able to tell that this process has died.
    allowConnections(join(place.folder, draftPrefix + id));
    renameSync(join(place.folder, draftPrefix + id), join(place.folder, name));
    for (const other of readdirSync(place.folder)) {
      const isOther = (other.startsWith(lockPrefix) && other !== name) || other.startsWith(draftPrefix);
      if (!isOther) continue;
      const answers = await isAlive(join(place.shortFolder, other));
      if (!answers) remove(join(place.folder, other));
      else if (other.startsWith(lockPrefix)) {
        await release();
        return undefined;
      }
    }
  } catch (error) {
    await release();
    const failure = error as NodeJS.ErrnoException;
    // Somebody swept our draft away between its bind and its listen: it took it for a dead one.
    if (failure.code === 'ENOENT') return undefined;
    throw diskFailure(path, failure);
  }
  let released: Promise<void> | undefined;
  return {
    release: () => {
      released ??= release().then(place.leave);
      return released;
    },
  };
}

function listen(path: string, address: string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error) => reject(diskFailure(path, error)));
    server.listen(address, () => resolve(server.unref()));
  });
}

/** Only a refusal or a missing name proves death; anything else (a full backlog, no rights) counts as alive. */
function isAlive(address: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(address);
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED' && error.code !== 'ENOENT'));
  });
}

/** On Linux the folder is reached through an open handle; elsewhere directly or, if its path is long, through a temporary link. */
function lockPlace(path: string): LockPlace {
  const folder = absolutePath(path);
  try {
    if (process.platform === 'linux') {
      const handle = openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY);
      return { folder, shortFolder: `/proc/self/fd/${handle}`, leave: () => closeSync(handle) };
    }
    if (isShort(folder)) return { folder, shortFolder: folder, leave: () => undefined };
    const name = `daybook-${uuid(random).slice(0, 8)}`;
    const link = join(isShort(join(tmpdir(), name)) ? tmpdir() : '/tmp', name);
    symlinkSync(folder, link);
    return { folder, shortFolder: link, acquired: () => remove(link), leave: () => remove(link) };
  } catch (error) {
    throw diskFailure(path, error as NodeJS.ErrnoException);
  }
}

function isShort(folder: string): boolean {
  return Buffer.byteLength(join(folder, draftPrefix)) + idLength <= socketPathBytesMax;
}

function allowConnections(socketPath: string): void {
  try {
    chmodSync(socketPath, 0o666);
  } catch {
    // Some shared file systems have no modes for sockets. The lock still holds.
  }
}

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
