import type { Socket } from 'node:net';
import type { Clock, Random } from '@daybook/runtime';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import type { Caller } from '../../common/contract/topic.ts';

export interface ClientConnection {
  readonly caller: Caller;
  uses(): Iterable<ConnectionUse>;
  /** Closes it in a way that lets the client reconnect. */
  disconnect(): void;
}

export interface ListedConnection {
  /** Not used again, also after a restart, so a stale list cannot name another client. */
  readonly id: string;
  readonly sinceMs: number;
  readonly client: ClientConnection;
}

/** The authenticated clients of all protocols that this broker serves. A relayed one is listed by the broker at the far end. */
export class ClientConnections {
  readonly #clock: Clock;
  readonly #idPrefix: string;
  readonly #bySocket = new Map<Socket, ListedConnection>();
  #addedCount = 0;

  constructor({ clock, random }: { clock: Clock; random: Random }) {
    this.#clock = clock;
    this.#idPrefix = Buffer.from(random.bytes(4)).toString('hex');
  }

  /** Lists a client until its socket closes. It replaces an earlier client of that socket. */
  add(socket: Socket, client: ClientConnection): void {
    if (socket.destroyed) return;
    if (!this.#bySocket.has(socket)) socket.once('close', () => this.remove(socket));
    this.#bySocket.set(socket, { id: `${this.#idPrefix}-${++this.#addedCount}`, sinceMs: this.#clock.wallMs(), client });
  }

  /** Runs for every authenticated REST request. An HTTP connection is listed with the role of its latest one. */
  requested(socket: Socket, caller: Caller): void {
    const known = this.#bySocket.get(socket);
    if (known !== undefined && known.client.caller.role === caller.role) return;
    this.add(socket, { caller, uses: () => [], disconnect: () => void socket.destroy() });
  }

  remove(socket: Socket): void {
    this.#bySocket.delete(socket);
  }

  list(): ListedConnection[] {
    return [...this.#bySocket.values()];
  }
}
