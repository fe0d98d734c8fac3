import type { Clock } from '@daybook/runtime';

/** Whom CPU work is done for. */
export interface Work {
  readonly clock: Clock;
  /** Owners share the CPU equally. A tenant's name, or an address where no tenant is known. */
  readonly owner: string;
}
