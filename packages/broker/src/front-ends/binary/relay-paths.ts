import type { Socket } from 'node:net';
import type { Clock } from '@daybook/runtime';
import type { Caller } from '../../common/contract/topic.ts';
import type { Forwarder } from '../shared/forward.ts';

/** Brokers relay over each other's HTTP ports, which already have TLS and failure detection. */
export const relayPath = '/ws/internal/binary';
/** A broker that has failed loses its topics within about this time. One that still has them is cut off from this one. */
const cutAfterMs = 10_000;

/** Opens the connections over which this broker relays clients, and knows to which brokers that has stopped working. */
export class RelayPaths {
  readonly #forwarder: Pick<Forwarder, 'tunnel'>;
  readonly #clock: Clock;
  /** When the first of a broker's present failures began. */
  readonly #failingSinceMs = new Map<string, number>();
  readonly #probing = new Set<string>();

  constructor(forwarder: Pick<Forwarder, 'tunnel'>, clock: Clock) {
    this.#forwarder = forwarder;
    this.#clock = clock;
  }

  async open(brokerId: string, caller?: Caller): Promise<Socket> {
    const startMs = this.#clock.monoMs();
    try {
      const socket = await this.#forwarder.tunnel(relayPath, brokerId, caller);
      this.#failingSinceMs.delete(brokerId);
      return socket;
    } catch (error) {
      this.#failingSinceMs.getOrInsert(brokerId, startMs);
      throw error;
    }
  }

  /** If true, a client is better sent to that broker's own address. No client then tries the relay, so this call probes it. */
  isCut(brokerId: string): boolean {
    const nowMs = this.#clock.monoMs();
    if (nowMs - (this.#failingSinceMs.get(brokerId) ?? nowMs) < cutAfterMs) return false;
    if (!this.#probing.has(brokerId)) void this.#probe(brokerId);
    return true;
  }

  async #probe(brokerId: string): Promise<void> {
    this.#probing.add(brokerId);
    const socket = await this.open(brokerId).catch(() => undefined);
    socket?.destroy();
    this.#probing.delete(brokerId);
  }
}
