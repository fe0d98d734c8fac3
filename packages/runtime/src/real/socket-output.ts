import type { Socket } from 'node:net';

/** Collects the writes of the current callback into one system call, which also wakes the receiving process only once. */
export function corkUntilNextTick(socket: Socket): void {
  if (socket.writableCorked > 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
