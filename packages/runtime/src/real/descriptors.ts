import { closeSync, openSync, readFileSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const reserveMax = 1024;
const retryMs = 100;
const warnAfterRetries = 50;
const shortageText = 'the process is short of file descriptors. Raise its limit of open files (ulimit -n)';

let knownLimit: number | undefined;

/** The process's `ulimit -n`. */
function descriptorsLimit(): number {
  if (knownLimit !== undefined) return knownLimit;
  let soft: unknown;
  try {
    soft = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
  } catch {
    soft = (process.report.getReport() as { userLimits?: { open_files?: { soft: unknown } } }).userLimits?.open_files?.soft;
  }
  knownLimit = Number(soft) || Number.POSITIVE_INFINITY;
  return knownLimit;
}

/** How many file descriptors clients cannot take. They remain for storage, and for connections to bookies and metadata. */
export function reservedDescriptors(): number {
  return Math.min(reserveMax, Math.floor(descriptorsLimit() / 4));
}

/** Whether a descriptor outside the reserve is free. The kernel hands out the lowest free number, so the highest ones are the reserve. */
export function hasSpareDescriptor(): boolean {
  try {
    const lowestFree = openSync('/dev/null', 'r');
    closeSync(lowestFree);
    return lowestFree < descriptorsLimit() - reservedDescriptors();
  } catch (error) {
    return !isShortage(error);
  }
}

/** The same without a system call where the socket shows its descriptor: it got the lowest free one. */
function leavesSpareDescriptor(socket: Socket): boolean {
  const { fd = -1 } = (socket as { _handle?: { fd?: number } })._handle ?? {};
  return fd < 0 ? hasSpareDescriptor() : fd + 1 < descriptorsLimit() - reservedDescriptors();
}

/** Makes a server close new connections at once while only the reserve is left, and survive a failed `accept`. */
export function keepDescriptorReserve<S extends Server>(server: S, warn?: (peer: string, text: string) => void): S {
  descriptorsLimit();
  const emit = server.emit.bind(server) as (event: string, ...args: unknown[]) => boolean;
  // A listener could not keep a refused socket from the server's other listeners.
  server.emit = (event: string, ...args: unknown[]): boolean => {
    if (event === 'connection' && !leavesSpareDescriptor(args[0] as Socket)) {
      const socket = args[0] as Socket;
      warn?.(`${socket.remoteAddress}:${socket.remotePort}`, `refused a connection: ${shortageText}`);
      socket.destroy();
    } else if (event === 'error' && (args[0] as NodeJS.ErrnoException).syscall === 'accept') {
      warn?.('unknown', `cannot accept a connection: ${(args[0] as Error).message}`);
    } else return emit(event, ...args);
    return true;
  };
  return server;
}

/** Repeats a file operation for as long as it fails for lack of descriptors, which says nothing about the disk. */
export async function whenDescriptorIsFree<T>(operation: () => Promise<T>): Promise<T> {
  for (let retriesCount = 0; ; retriesCount++) {
    try {
      return await operation();
    } catch (error) {
      if (!isShortage(error) && !isShortage((error as Error).cause)) throw error;
    }
    if (retriesCount === warnAfterRetries) process.emitWarning(`waiting to open a file: ${shortageText}`);
    await sleep(retryMs);
  }
}

function isShortage(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  return code === 'EMFILE' || code === 'ENFILE';
}
