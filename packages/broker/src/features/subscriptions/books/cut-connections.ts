import type { Position } from '@daybook/proto';
import { PositionMap } from '../base/position-map.ts';

/** A single cut is usually the network's fault, and should not slow the subscription down. */
const cutsBeforeIsolation = 2;

interface Cuts {
  readonly count: number;
  /** Those at which the consumer held other messages too, so that none can be blamed yet. */
  readonly sharedCount: number;
}

/**
 * The cut connections that each message was held on, for consumers with a dead-letter policy. A message that has seen several is
 * delivered alone. Its cuts count as failures only once a connection is cut while it is alone. For a worker, only those cuts count.
 */
export class CutConnections {
  readonly #cuts = new PositionMap<Cuts>();

  get isEmpty(): boolean {
    return this.#cuts.size === 0;
  }

  /** Returns by how much the message's redelivery count rises. */
  add(position: Position, wasAlone: boolean, isWorker: boolean): number {
    const { count = 0, sharedCount = 0 } = this.#cuts.get(position) ?? {};
    this.#cuts.set(position, { count: count + 1, sharedCount: wasAlone ? 0 : sharedCount + 1 });
    return wasAlone ? 1 + (isWorker ? 0 : sharedCount) : 0;
  }

  isSuspect(position: Position, maxRedeliverCount: number): boolean {
    const cuts = this.#cuts.get(position);
    return cuts !== undefined && cuts.count >= Math.min(cutsBeforeIsolation, maxRedeliverCount);
  }

  /** The messages of a batch that is split start with the cuts of their entry. */
  handOver(entry: Position, to: CutConnections, keys: () => readonly Position[]): void {
    const cuts = this.#cuts.delete(entry);
    if (cuts !== undefined) for (const key of keys()) to.#cuts.set(key, cuts);
  }

  forget(position: Position): void {
    this.#cuts.delete(position);
  }
}
