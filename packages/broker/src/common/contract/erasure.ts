import type { ErasurePart } from '@daybook/metadata/internal';

export interface ErasureStatus {
  /** `confirmed` only if every part is; `failed` once none is running any more. */
  readonly state: ErasurePart['state'] | 'none';
  /** It covers what was deleted before this time. */
  readonly startedAtMs?: number;
  readonly parts: readonly ErasurePart[];
}

/** Forces deleted, truncated and expired messages off the bookies' disks and the offload store: docs/internals/erasure.md. */
export interface Erasure {
  /** Replaces any earlier request, and resolves once the new one is stored. `TOPIC_UPGRADE_PENDING`. */
  start(): Promise<void>;
  /** Of the latest request. */
  status(): Promise<ErasureStatus>;
  /** See `BrokerCalls.sweep`. */
  sweep(id: string): Promise<readonly string[] | null>;
}
