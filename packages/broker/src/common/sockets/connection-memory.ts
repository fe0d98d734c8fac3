import type { Socket } from 'node:net';
import { sentBytesOf } from '@daybook/runtime/internal';
import type { MemoryAccount } from '../memory/fair-budget.ts';
import type { Direction, MessageMemory } from '../memory/message-memory.ts';

/** One connection's accounts. Its owner closes them. */
export type ConnectionMemory = Readonly<Record<Direction, MemoryAccount>>;

export interface MemoryClient {
  /** The broker does not read from the connection for reasons of its own. */
  isPaused(): boolean;
  /** Ends the connection. */
  evict(direction: Direction): void;
}

export function connectionMemory(memory: MessageMemory, socket: Socket, tenant: string, client: MemoryClient): ConnectionMemory {
  const open = (direction: Direction): MemoryAccount => new ConnectionHolder(memory, socket, client, direction, tenant).account;
  return { receiving: open('receiving'), delivering: open('delivering') };
}

class ConnectionHolder {
  readonly account: MemoryAccount;
  readonly #memory: MessageMemory;
  readonly #socket: Socket;
  readonly #client: MemoryClient;
  readonly #direction: Direction;

  constructor(memory: MessageMemory, socket: Socket, client: MemoryClient, direction: Direction, tenant: string) {
    this.#memory = memory;
    this.#socket = socket;
    this.#client = client;
    this.#direction = direction;
    this.account = memory[direction].account(tenant, this);
  }

  movedBytes(): number {
    return this.#direction === 'receiving' ? this.#socket.bytesRead : sentBytesOf(this.#socket);
  }

  isPaused(): boolean {
    return this.#direction === 'receiving' && this.#client.isPaused();
  }

  evict(): void {
    const { remoteAddress, remotePort } = this.#socket;
    this.#memory.noteEviction(this.#direction, { tenant: this.account.tenant, address: `${remoteAddress}:${remotePort}` });
    this.#client.evict(this.#direction);
  }
}
