import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, DaybookError, Metrics } from '@daybook/runtime';
import type { BrokerGate } from '../../cluster/auth/gate.ts';
import { accessErrors } from './access.ts';
import { isFromBroker } from './forward.ts';

/** How many new connections may wait for the broker, as when all its clients reconnect. The system's `somaxconn` caps it. */
export const listenBacklog = 32_768;
/** How long a refused client may take to ask for something, and so to hear why. */
const silenceMs = 10_000;
const closeFramesMs = 50;

export interface ConnectionLimitsOptions {
  /** 0: any number, here and below. */
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  readonly clock: Clock;
  readonly gate: Pick<BrokerGate, 'isBroker'>;
  readonly metrics: Metrics | undefined;
  /** A label of the metrics. */
  readonly clusterName?: string;
  /** Why the broker accepts no client at present. */
  cutOff(): DaybookError | undefined;
}

/**
 * Refuses connections beyond a number. It does so when their first request comes: the answer says why, and other brokers, which always get in, show only then who
 * they are.
 */
export class ConnectionLimits {
  readonly #options: ConnectionLimitsOptions;
  readonly #admitted = new Set<Socket>();
  readonly #countByAddress = new Map<string, number>();
  /** Connections beyond a limit, which are not counted above. */
  readonly #refusals = new WeakMap<Socket, DaybookError>();
  #refusedCount = 0;

  constructor(options: ConnectionLimitsOptions) {
    this.#options = options;
    const { metrics } = options;
    metrics?.computedGauge({
      name: 'daybook_connections',
      help: 'Open connections of clients and brokers.',
      collect: (set) => set(this.#admitted.size, {}),
    });
    metrics?.computedGauge({
      name: 'pulsar_active_connections',
      help: 'Open connections of clients and brokers.',
      labels: ['cluster'],
      collect: (set) => set(this.#admitted.size, { cluster: options.clusterName ?? '' }),
    });
    metrics?.computedCounter({
      name: 'daybook_connections_refused_total',
      help: 'Connections beyond brokerMaxConnections or brokerMaxConnectionsPerIp.',
      collect: (set) => set(this.#refusedCount, {}),
    });
  }

  opened(socket: Socket): void {
    const address = socket.remoteAddress ?? 'unknown';
    const refusal = this.#options.cutOff() ?? this.#refusalFor(address);
    if (refusal === undefined) {
      this.#admitted.add(socket);
      this.#countByAddress.set(address, this.#countOf(address) + 1);
      socket.once('close', () => this.#closed(socket, address));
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

  /** Destroys every admitted connection, after a moment in which close frames can go out. */
  destroyAll(): void {
    const sockets = [...this.#admitted];
    this.#options.clock.after(closeFramesMs, () => {
      for (const socket of sockets) socket.destroy();
    });
  }

  #refusalFor(address: string): DaybookError | undefined {
    const { connectionsMax, connectionsPerAddressMax } = this.#options;
    if (connectionsMax > 0 && this.#admitted.size >= connectionsMax) return accessErrors.TOO_MANY_CONNECTIONS(connectionsMax);
    if (connectionsPerAddressMax > 0 && this.#countOf(address) >= connectionsPerAddressMax)
      return accessErrors.TOO_MANY_CONNECTIONS_OF_ADDRESS(address, connectionsPerAddressMax);
    return undefined;
  }

  #countOf(address: string): number {
    return this.#countByAddress.get(address) ?? 0;
  }

  #closed(socket: Socket, address: string): void {
    this.#admitted.delete(socket);
    const left = this.#countOf(address) - 1;
    if (left === 0) this.#countByAddress.delete(address);
    else this.#countByAddress.set(address, left);
  }
}
