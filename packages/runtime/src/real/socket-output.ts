import type { Socket } from 'node:net';

/** Collects the writes of the current callback into one vectored write, which saves system calls and wake-ups of the receiver. */
export function corkUntilNextTick(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
