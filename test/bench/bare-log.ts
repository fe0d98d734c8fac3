// The least work that makes bytes durable: no format, checksum, index or second copy.
import { constants, openSync, writeSync, writev } from 'node:fs';
import { connect, createServer, type Server, Socket, type SocketConstructorOpts } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '@daybook/runtime/testing';
import { type ChildProgram, until } from '../cluster/processes.ts';
import { spawnServer } from './processes.ts';

export type Append = (bytes: Buffer) => void;
/** Called with the total number of durable bytes, and of those whose buffers the log no longer needs. */
type OnDurable = (totalBytes: number, releasedBytes: number) => void;

const ringBytes = 64 * 1024 * 1024;
const totalFieldBytes = 8;
const slabBytes = 1024 * 1024;
const readBytesMin = 64 * 1024;
/** Smaller groups are cheaper to copy than to write in parts. */
const copiedBytesMax = 64 * 1024;

/** Reads into reused buffers: `data` events allocate for each read, and read at most 64 KiB. All bytes must go to one log. */
export class Intake {
  receivedBytes = 0;
  /** As the log reports it. */
  releasedBytes = 0;
  readonly #full: { slab: Buffer; endBytes: number }[] = [];

  /** Takes over a socket accepted with `pauseOnConnect`, because Node.js offers `onread` only in the constructor. */
  adopt(accepted: Socket, onBytes: (bytes: Buffer) => void): Socket {
    let slab: Buffer = Buffer.allocUnsafeSlow(slabBytes);
    let at = 0;
    const buffer = (): Buffer => {
      if (slabBytes - at < readBytesMin) {
        this.#full.push({ slab, endBytes: this.receivedBytes });
        const reused = (this.#full[0]?.endBytes as number) <= this.releasedBytes ? this.#full.shift() : undefined;
        slab = reused?.slab ?? Buffer.allocUnsafeSlow(slabBytes);
        at = 0;
      }
      return slab.subarray(at);
    };
    const callback = (count: number): void => {
      at += count;
      this.receivedBytes += count;
      onBytes(slab.subarray(at - count, at));
    };
    const options = { handle: (accepted as Socket & { _handle: unknown })._handle, onread: { buffer, callback } };
    const socket = new Socket(options as unknown as SocketConstructorOpts);
    return socket.on('error', () => socket.destroy());
  }
}

/** Group commit into a preallocated ring. */
export function syncedLog(path: string, onDurable: OnDurable): Append {
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC);
  const zeros = Buffer.alloc(128 * 1024);
  for (let at = 0; at < ringBytes; at += zeros.length) writeSync(file, zeros);
  const queue: Buffer[] = [];
  let totalBytes = 0;
  let isCommitting = false;
  const commit = (): void => {
    isCommitting = queue.length > 0;
    if (!isCommitting) return;
    const group = queue.splice(0);
    writev(file, group, totalBytes % ringBytes, (error, count) => {
      if (error !== null) throw error;
      totalBytes += count;
      commit();
      onDurable(totalBytes, totalBytes);
    });
  };
  return (bytes) => {
    queue.push(bytes);
    if (!isCommitting) setImmediate(commit);
    isCommitting = true;
  };
}

/** Syncs what its one client sends, and reports the total. */
export function replicaServer(path: string): Server {
  return createServer({ noDelay: true, pauseOnConnect: true }, (accepted) => {
    const intake = new Intake();
    const append = syncedLog(path, (totalBytes) => {
      intake.releasedBytes = totalBytes;
      socket.write(Buffer.from(Float64Array.of(totalBytes).buffer));
    });
    const socket = intake.adopt(accepted, append);
  });
}

/** Three processes that run {@link replicaServer}. */
export async function startReplicas(folder: string): Promise<{ ports: number[]; programs: ChildProgram[] }> {
  const program = fileURLToPath(new URL('bare-sockets.ts', import.meta.url));
  const ports = [await freePort(), await freePort(), await freePort()];
  const programs = ports.map((port, index) => spawnServer(process.execPath, [program, String(port), 'replica', join(folder, `log-${index}`)]));
  await until('the replicas listen', 30_000, () => programs.every(({ output }) => output.includes('listening')));
  return { ports, programs };
}

/** One write per turn to each replica. Bytes are durable once a majority has synced them. */
export function replicatedLog(ports: readonly number[], onDurable: OnDurable): Append {
  const totals = new Float64Array(ports.length);
  const sockets = ports.map((port, index) =>
    connect({ port, host: '127.0.0.1', noDelay: true }).on('data', (bytes: Buffer) => {
      totals[index] = bytes.readDoubleLE(bytes.length - totalFieldBytes);
      const sorted = totals.slice().sort();
      onDurable(sorted[(ports.length - 1) >> 1] as number, sorted[0] as number);
    }),
  );
  const queue: Buffer[] = [];
  const send = (): void => {
    let group = queue.splice(0);
    if (group.length > 1 && group.reduce((sum, { length }) => sum + length, 0) <= copiedBytesMax) group = [Buffer.concat(group)];
    for (const socket of sockets) {
      socket.cork();
      for (const bytes of group) socket.write(bytes);
      socket.uncork();
    }
  };
  return (bytes) => {
    if (queue.push(bytes) === 1) setImmediate(send);
  };
}
