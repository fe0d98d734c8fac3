import type { Clock } from '@daybook/runtime';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import { TickedSet } from '../shared/ticked-set.ts';

/** A socket whose messages wait for a rate limit, a quota, storage or memory. */
export interface HeldSocket {
  /** Called once per period. It may now buffer up to `bytesMax` of waiting frames, to find the pings among them. */
  readAhead(bytesMax: number): void;
}

const periodMs = 1000;
const socketBytesMax = 4 * 1024 * 1024;
const sharedBytes = 16 * 1024 * 1024;

/** Shares a read-ahead allowance among held sockets. It acts on a timer, so brief back-pressure costs no copying. */
export function readingAhead(clock: Clock): Set<HeldSocket> {
  const held: Set<HeldSocket> = new TickedSet<HeldSocket>(clock, periodMs, (socket) =>
    socket.readAhead(Math.max(smallMessageBytes, Math.min(socketBytesMax, sharedBytes / held.size))),
  );
  return held;
}
