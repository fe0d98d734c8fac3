import type { Socket } from 'node:net';
import { sentBytesOf } from '@daybook/runtime/internal';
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
