import type { LedgerId, Position } from '@daybook/proto';

/** When a log's closed ledgers move. Infinity means never. */
export interface OffloadRules {
  /** The newest ledgers that fit in this size stay on the bookies. */
  readonly thresholdBytes: number;
  /** Counted from when a ledger was closed. */
  readonly thresholdMs: number;
  /** How long the bookies keep their copy of an offloaded ledger. */
  readonly deletionLagMs: number;
}

/** What offloading needs from a log's topic. A log without one is never offloaded. */
export interface OffloadOwner {
  readonly rules: OffloadRules;
  /** Resolves to true once loading the topic no longer replays entries up to here: producers must not depend on the bucket. */
  checkpoint(upTo: Position): Promise<boolean>;
}

export interface OffloadRequest {
  /** Only earlier ledgers move. */
  readonly before: number;
  /** Keeps the newest ledgers that fit in this size, and closes the current ledger if it does not fit. */
  readonly keepBytes?: number | undefined;
}

export interface OffloadStatus {
  /** Of the last request or automatic run since the log was opened. After an error, the work is retried. */
  readonly status: 'NOT_RUN' | 'RUNNING' | 'SUCCESS' | 'ERROR';
  readonly lastError: string;
  readonly firstUnoffloadedLedgerId: LedgerId;
  /** One replica. During the deletion lag, a ledger counts in both tiers. */
  readonly bookieBytes: number;
  readonly offloadedBytes: number;
  /** Due and not yet uploaded. */
  readonly pendingBytes: number;
  /** These three are 0 until it has happened. */
  readonly lastLedgerId: number;
  readonly lastSuccessMs: number;
  readonly lastFailureMs: number;
}

export interface OffloadedLedger {
  readonly key: string;
  readonly isOnBookies: boolean;
}

/** The tiered storage of one log. */
export interface Offload {
  /** Whether this broker has a driver. */
  readonly isEnabled: boolean;
  readonly status: OffloadStatus;
  follow(owner: OffloadOwner): void;
  /** Resolves once the work has started. Rejects with `MANAGED_LEDGER_OFFLOAD_RUNNING`. */
  request(request: OffloadRequest): Promise<void>;
}

export interface ScanRequest {
  readonly logPrefix: string;
  /** Includes the objects that no log of the cluster has a record of. */
  readonly withUnknown: boolean;
}

/** An object of `scanOffloadedLedgers`, with Pulsar's names. `MISSING` is Daybook's own: a ledger whose object is gone. */
export interface ScannedObject {
  readonly status: 'OK' | 'NOT-OFFLOADED' | 'NOT-FOUND' | 'MISSING' | 'UNKNOWN';
  readonly name: string;
  readonly uri: string;
  readonly size: number | undefined;
  readonly ledger?: number;
  readonly uuid?: string;
  readonly managedLedgerName?: string;
  readonly numEntries?: number | undefined;
  readonly offloaded?: boolean;
}
