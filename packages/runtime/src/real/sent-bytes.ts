import type { Socket } from 'node:net';

interface Handle {
  bytesWritten?: number;
  writeQueueSize?: number;
  /** The TCP handle below a TLS one. */
  _parent?: Handle;
}

/** The bytes that the kernel has taken. Only the TCP handle shows the progress within one large write. */
export function sentBytesOf(socket: Socket): number {
  const handle = (socket as { _handle?: Handle })._handle;
  const { bytesWritten, writeQueueSize } = handle?._parent ?? handle ?? {};
  return bytesWritten === undefined || writeQueueSize === undefined ? socket.bytesWritten - socket.writableLength : bytesWritten - writeQueueSize;
}
