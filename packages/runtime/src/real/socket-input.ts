import { Socket } from 'node:net';

// Node.js allocates a buffer for every socket read. Its `onread` option avoids that, but servers cannot pass it, so this file
// sets the same fields on an accepted socket. Where those are missing, ordinary `data` events remain.

interface Internals {
  [field: symbol]: unknown;
  readonly _handle?: { useUserBuffer?(buffer: Buffer): void } | null;
}

const sharedByDefault = Buffer.allocUnsafeSlow(64 * 1024);
const fields = Object.getOwnPropertySymbols(new Socket());
const bufferField = fields.find(({ description }) => description === 'kBuffer');
const callbackField = fields.find(({ description }) => description === 'kBufferCb');

/**
 * Like a `data` listener, except that the bytes are valid only during the call: all sockets read into one buffer.
 * Once the socket has other `data` listeners in its place, they get copies.
 */
export function onInput(socket: Socket, received: (bytes: Buffer) => void, shared: Buffer = sharedByDefault): void {
  socket.on('data', received);
  const internals = socket as unknown as Internals;
  if (bufferField === undefined || callbackField === undefined || internals._handle?.useUserBuffer === undefined) return;
  internals[bufferField] = shared;
  internals[callbackField] = (count: number): boolean => {
    const bytes = shared.subarray(0, count);
    if (!socket.readableFlowing || socket.readableLength > 0 || socket.listenerCount('data', received) === 0) return socket.push(Buffer.from(bytes));
    received(bytes);
    return true;
  };
  internals._handle.useUserBuffer(shared);
  socket.on('pause', watchForClose);
}

/** With `onread`, pausing stops reading at once, which would hide that the client has gone. */
function watchForClose(this: Socket): void {
  if (this.readableLength === 0) this.read(0);
}
