import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import { sentBytesOf } from '@daybook/runtime/internal';

const checkIntervalMs = 10_000;

/**
 * Calls `onStall` if pending output, or input that `expectsInput`, makes no progress between two checks. TCP keepalive does not
 * detect a frozen process, which would otherwise hold memory that all connections share.
 */
export function watchForStall(socket: Socket, clock: Clock, expectsInput: () => boolean, onStall: () => void): void {
  let previous: (number | undefined)[] = [];
  const check = (): void => {
    const sentBytes = socket.writableLength > 0 ? sentBytesOf(socket) : undefined;
    const receivedBytes = expectsInput() && !socket.isPaused() ? socket.bytesRead : undefined;
    const current = [sentBytes, receivedBytes];
    if (current.some((bytes, index) => bytes !== undefined && bytes === previous[index])) onStall();
    else timer = clock.after(checkIntervalMs, check);
    previous = current;
  };
  let timer = clock.after(checkIntervalMs, check);
  socket.once('close', () => timer.cancel());
}
