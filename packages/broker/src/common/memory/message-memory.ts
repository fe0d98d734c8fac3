import { entryPayloadBytesMax } from '@daybook/proto';
import type { Clock, Logger, Metrics } from '@daybook/runtime';
import { FairBudget } from './fair-budget.ts';

/** Messages up to this size never wait for memory, so they pass large ones that are stuck. */
export const smallMessageBytes = 64 * 1024;

const uses = ['receiving', 'delivering', 'reassembling'] as const;
type Use = (typeof uses)[number];
export type Direction = Exclude<Use, 'reassembling'>;

/** Two chunked messages of the largest size. */
const reassemblingBytesMin = 128 * 1024 * 1024;

/** Why a connection is evicted. */
export const evictionReasons: Readonly<Record<Use, string>> = {
  receiving: 'the client did not finish a large message while others waited for memory',
  delivering: 'the client did not read while others waited for memory',
  reassembling: 'incomplete chunked messages hold too much memory',
};

export interface MemoryLimits {
  /** For each direction. */
  readonly bytesMax: number;
  /** For appends in flight. */
  readonly appendBytesMax: number;
}

/** Memory for messages in flight. At a limit, sockets and logs are not read until there is room again. */
export class MessageMemory {
  /** Messages and request bodies that arrive in parts. */
  readonly receiving: FairBudget;
  /** Messages that are read for subscriptions, and whatever waits for a client to read it. */
  readonly delivering: FairBudget;
  /** Chunks that wait for the rest of their message. In `delivering`, they could block the reads that would complete them. */
  readonly reassembling: FairBudget;
  readonly appendBytesMax: number;
  readonly #logger: Logger;
  readonly #evictions = { receiving: 0, delivering: 0, reassembling: 0 };

  constructor({ clock, logger }: { clock: Clock; logger: Logger }, { bytesMax, appendBytesMax }: MemoryLimits) {
    this.receiving = new FairBudget(clock, bytesMax);
    this.delivering = new FairBudget(clock, bytesMax);
    this.reassembling = new FairBudget(clock, Math.max(bytesMax, reassemblingBytesMin));
    this.appendBytesMax = appendBytesMax;
    this.#logger = logger;
  }

  noteEviction(direction: Use, client: { tenant: string } & ({ address: string } | { topic: string; subscription: string })): void {
    this.#evictions[direction]++;
    this.#logger.warn(client, `closing a connection: ${evictionReasons[direction]}`);
  }

  addMetrics(metrics: Metrics): void {
    metrics.computedGauge({
      name: 'daybook_message_memory_bytes',
      help: 'Memory that each tenant holds for messages in flight.',
      labels: ['direction', 'tenant'],
      collect: (set) => {
        for (const direction of uses) {
          // Connections that have named no tenant yet.
          set(0, { direction, tenant: '' });
          for (const [tenant, bytes] of this[direction].usage()) set(bytes, { direction, tenant });
        }
      },
    });
    metrics.computedCounter({
      name: 'daybook_message_memory_evictions_total',
      help: 'Connections closed because they held memory without progress while it was scarce.',
      labels: ['direction'],
      collect: (set) => {
        for (const direction of uses) set(this.#evictions[direction], { direction });
      },
    });
  }
}

/** Runs a request that reads stored messages once its tenant has memory for the largest one. */
export async function withReadMemory<T>({ delivering }: MessageMemory, tenant: string, read: () => Promise<T>): Promise<T> {
  const account = delivering.account(tenant);
  await new Promise<void>((resolve) => account.acquireThen(entryPayloadBytesMax, resolve));
  try {
    return await read();
  } finally {
    account.close();
  }
}
