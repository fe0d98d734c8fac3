// The least work that makes bytes durable: no format, checksum, index or second copy.
import { constants, openSync, writeSync, writev } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';

export type Append = (bytes: Buffer) => void;
/** Called with the total number of durable bytes. */
type OnDurable = (totalBytes: number) => void;

const ringBytes = 64 * 1024 * 1024;
const totalFieldBytes = 8;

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
      onDurable(totalBytes);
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
  return createServer({ noDelay: true }, (socket) => {
    const append = syncedLog(path, (totalBytes) => socket.write(Buffer.from(Float64Array.of(totalBytes).buffer)));
    socket.on('data', append).on('error', () => socket.destroy());
  });
}

/** One write per turn to each replica. Bytes are durable once a majority has synced them. */
export function replicatedLog(ports: readonly number[], onDurable: OnDurable): Append {
  const totals = new Float64Array(ports.length);
  const sockets = ports.map((port, index) =>
    connect({ port, host: '127.0.0.1', noDelay: true }).on('data', (bytes: Buffer) => {
      totals[index] = bytes.readDoubleLE(bytes.length - totalFieldBytes);
      onDurable(totals.slice().sort()[(ports.length - 1) >> 1] as number);
    }),
  );
  const queue: Buffer[] = [];
  const send = (): void => {
    const group = Buffer.concat(queue.splice(0));
    for (const socket of sockets) socket.write(group);
  };
  return (bytes) => {
    if (queue.push(bytes) === 1) setImmediate(send);
  };
}
