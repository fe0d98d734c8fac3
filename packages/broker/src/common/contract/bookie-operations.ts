import type { DiskSpace } from '@daybook/ledger';
import type { BookieMember, Rebalancing } from '@daybook/metadata';
import type { BookieScaling, ErasurePart } from '@daybook/metadata/internal';
import { defineRequestErrors } from './request-errors.ts';

export const bookieOperationErrors = defineRequestErrors('STORAGE', {
  STANDALONE: { status: 412, retry: 'never', text: () => 'A standalone has one built-in bookie: decommissioning and rebalancing need a cluster' },
  BOOKIE_UNKNOWN: { status: 404, retry: 'never', text: (id: string) => `Bookie ${id} is not a member of this cluster` },
  NOT_LEAVING: { status: 409, retry: 'never', text: (id: string) => `Bookie ${id} is not being decommissioned` },
  NOT_REMOVABLE: { status: 409, retry: 'later', text: (id: string, cause: string) => `Bookie ${id} cannot be removed: ${cause}` },
  NO_AUTORECOVERY: { status: 412, retry: 'later', text: (remedy: string) => `Only autorecovery moves ledgers, and it is ${remedy}` },
  TOO_FEW_BOOKIES: {
    status: 412,
    retry: 'later',
    text: (id: string, needed: number, others: string) =>
      `Ledgers need ${needed} writable bookies, and without ${id} there would be too few (${others}): add a bookie first`,
  },
});

export interface BookieReport extends BookieMember, Partial<DiskSpace> {
  /** The zone that placement uses: that of its rack, or else of its Kubernetes node. A rack without a zone is given as `/rack`. */
  readonly zone?: string | undefined;
  /** From the last survey of all ledgers; absent until the first has finished. The bytes are an estimate. */
  readonly ledgersCount?: number;
  readonly dataBytes?: number;
  /** Of one that is leaving: the ledgers that it had when that began. */
  readonly ledgersTotal?: number | undefined;
  /** Why a decommission would be refused now. */
  readonly decommissionRefusal?: string | undefined;
}

export interface StorageReport {
  readonly bookies: readonly BookieReport[];
  readonly ledgersMissingCopies: number;
  /** `unmeasuredCount` open ledgers are missing from the bytes. */
  readonly survey: { readonly atMs: number; readonly ledgersCount: number; readonly unmeasuredCount: number } | undefined;
  readonly surveyError: string | undefined;
  readonly isStandalone: boolean;
  /** Why no ledger can be repaired or moved now. */
  readonly obstacle: string | undefined;
  readonly rebalance: Rebalancing | undefined;
  readonly scaling?: BookieScaling | undefined;
}

export interface ErasureStatus {
  /** `confirmed` only if every part is; `failed` once none is running any more. */
  readonly state: ErasurePart['state'] | 'none';
  /** It covers what was deleted before this time. */
  readonly startedAtMs?: number;
  readonly parts: readonly ErasurePart[];
}

export interface SweepRequest {
  readonly id: string;
  /** Nobody waits for a confirmation, so a deleted value that a rule keeps is no failure. */
  readonly isPeriodic?: boolean;
}
