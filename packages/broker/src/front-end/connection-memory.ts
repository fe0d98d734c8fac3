import type { Socket } from 'node:net';
import type { MemoryAccount } from '../contract/fair-budget.js';
import type { Direction, MessageMemory } from '../contract/message-memory.js';

/** One connection's accounts. Its owner closes them. */
export type ConnectionMemory = Readonly<Record<Direction, MemoryAccount>>;

export interface MemoryClient {
  /** The broker does not read from the connection for reasons of its own. */
  isPaused(): boolean;
  /** Ends the connection. */
  evict(direction: Direction): void;
}

export function connectionMemory(memory: MessageMemory, socket: Socket, tenant: string, client: MemoryClient): ConnectionMemory {
  const open = (direction: Direction): MemoryAccount => {
    const account = memory[direction].account(tenant, {
      movedBytes: () => (direction === 'receiving' ? socket.bytesRead : sentBytesOf(socket)),
      isPaused: () => direction === 'receiving' && client.isPaused(),
      evict: () => {
        memory.noteEviction(direction, { tenant: account.tenant, address: `${socket.remoteAddress}:${socket.remotePort}` });
        client.evict(direction);
      },
    });
    return account;
  };
  return { receiving: open('receiving'), delivering: open('delivering') };
}

interface Handle {
  bytesWritten?: number;
  writeQueueSize?: number;
  /** The TCP handle below a TLS one. */
  _parent?: Handle;
}

/** The bytes that the kernel has taken. Only the TCP handle shows the progress within one large write. */
function sentBytesOf(socket: Socket): number {
  const handle = (socket as { _handle?: Handle })._handle;
  const { bytesWritten, writeQueueSize } = handle?._parent ?? handle ?? {};
  return bytesWritten === undefined || writeQueueSize === undefined ? socket.bytesWritten - socket.writableLength : bytesWritten - writeQueueSize;
}
