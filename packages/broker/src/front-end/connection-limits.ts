import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, DaybookError, Metrics } from '@daybook/runtime';
import type { Gate } from '../contract/gate.js';
import { accessErrors } from './access.js';
import { isFromBroker } from './forward.js';

/** How long a refused client may take to ask for something, and so to hear why. */
const silenceMs = 10_000;

export interface ConnectionLimitsOptions {
  /** 0: any number, here and below. */
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly clock: Clock;
  readonly gate: Pick<Gate, 'isBroker'>;
  readonly metrics: Metrics | undefined;
}

/**
 * Refuses connections beyond a number. It does so when their first request comes: the answer says why, and other brokers, which always get in, show only then who
 * they are.
 */
export class ConnectionLimits {
  readonly #options: ConnectionLimitsOptions;
  #count = 0;
  readonly #countByAddress = new Map<string, number>();
  /** Connections beyond a limit, which are not counted above. */
  readonly #refusals = new WeakMap<Socket, DaybookError>();
  #refusedCount = 0;

  constructor(options: ConnectionLimitsOptions) {
    this.#options = options;
    const { metrics } = options;
    metrics?.computedGauge({ name: 'daybook_connections', help: 'Open connections of clients and brokers.', collect: (set) => set(this.#count, {}) });
    metrics?.computedCounter({
      name: 'daybook_connections_refused_total',
      help: 'Connections beyond brokerMaxConnections or brokerMaxConnectionsPerIp.',
      collect: (set) => set(this.#refusedCount, {}),
    });
  }

  opened(socket: Socket): void {
    const address = socket.remoteAddress ?? 'unknown';
    const refusal = this.#refusalFor(address);
    if (refusal === undefined) {
      this.#count++;
      this.#countByAddress.set(address, this.#countOf(address) + 1);
      socket.once('close', () => this.#closed(address));
      return;
    }
    this.#refusals.set(socket, refusal);
    const timer = this.#options.clock.after(silenceMs, () => {
      if (this.#refusals.has(socket)) socket.destroy();
    });
    socket.once('close', () => timer.cancel());
  }

  /** Why the connection of a request is refused; undefined when it is not. */
  async refusalOf(request: IncomingMessage): Promise<DaybookError | undefined> {
    const refusal = this.#refusals.get(request.socket);
    if (refusal === undefined) return undefined;
    if (await isFromBroker(request, this.#options.gate)) {
      this.#refusals.delete(request.socket);
      return undefined;
    }
    this.#refusedCount++;
    return refusal;
  }

  /** The same for a connection that cannot be another broker's. */
  refusalOfClient(socket: Socket): DaybookError | undefined {
    if (this.#refusals.has(socket)) this.#refusedCount++;
    return this.#refusals.get(socket);
  }

  #refusalFor(address: string): DaybookError | undefined {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (connectionsMax > 0 && this.#count >= connectionsMax) return accessErrors.TOO_MANY_CONNECTIONS(connectionsMax);
    if (connectionsPerAddressMax > 0 && this.#countOf(address) >= connectionsPerAddressMax)
      return accessErrors.TOO_MANY_CONNECTIONS_OF_ADDRESS(address, connectionsPerAddressMax);
    return undefined;
  }

  #countOf(address: string): number {
    return this.#countByAddress.get(address) ?? 0;
  }

  #closed(address: string): void {
    this.#count--;
    const left = this.#countOf(address) - 1;
    if (left === 0) this.#countByAddress.delete(address);
    else this.#countByAddress.set(address, left);
  }
}
