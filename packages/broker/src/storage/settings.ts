import type { LedgerClient } from '@daybook/ledger';
import type { BookieRegistry, MetadataStore } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import { Backoff, type Clock, type Logger, type Random } from '@daybook/runtime';
import type { AppendBudget } from './append/append-budget.js';
import type { Tier } from './offload/tier.js';
import type { BacklogPacer } from './read/backlog-pacer.js';
import type { EntryCache } from './read/entry-cache.js';
import type { LedgerReaders } from './read/log-reads.js';
import type { ReadAheadCache } from './read/read-ahead-cache.js';

/** What all logs of a broker share. */
export interface LogContext {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: MetadataStore;
  /** Set if `store` ends with a lease: the context for work that needs no ownership and may outlast it. */
  readonly unleased?: LogContext;
  readonly ledgers: LedgerClient;
  readonly registry: BookieRegistry;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly settings: Readonly<ManagedLedgersSettings>;
  readonly features?: Pick<Features, 'supports'> | undefined;
  readonly cache: EntryCache;
  readonly readers: LedgerReaders;
  readonly readAhead: ReadAheadCache;
  readonly pacer: BacklogPacer;
  /** Undefined without an offload driver. */
  readonly tier?: Tier | undefined;
  readonly budget: AppendBudget;
  /** Work that nobody waits for, like deleting ledgers: it is joined on close. It never rejects. */
  background(task: Promise<unknown>): void;
  /** Aborts when the broker's logs are closed. */
  readonly stop: AbortSignal;
  /** Removes state that belongs to a log but is stored elsewhere. Part of every deletion, and repeated if that is interrupted. */
  readonly onDeleting?: ((name: string, store: MetadataStore) => Promise<void>) | undefined;
}

export function retryDelay(context: Pick<LogContext, 'random' | 'settings'>): Backoff {
  const { retryDelayMinMs, retryDelayMaxMs } = context.settings;
  return new Backoff({ random: context.random, delayMsMin: retryDelayMinMs, delayMsMax: retryDelayMaxMs });
}

/** Their bounds and delays. */
export interface ManagedLedgersSettings {
  /** How long an acknowledgement may wait for others before it is written; a promise of 1 s stands behind it. */
  cursorFlushDelayMs: number;
  cursorEntriesPerLedgerMax: number;
  cursorBytesPerLedgerMax: number;
  cursorRolloverTimeMs: number;
  /** A cursor state larger than this goes into several entries; below the bookies' limit of 5 MiB. */
  cursorEntryBytesMax: number;
  /** A cursor state up to this many bytes may live in the metadata (on close, while it changes rarely, or while no ledger can be made). */
  cursorInlineBytesMax: number;
  /** A ledger costs several writes of metadata, so a cursor gets one only when it changes twice within this time. */
  cursorRareWriteMs: number;
  /** A cursor's ledger that does not answer within this time is left for a new one. */
  cursorWriteWaitMaxMs: number;
  /** Unanswered appends of one log, and of all logs together. */
  appendBytesMax: number;
  totalAppendBytesMax: number;
  /** After this long without an answer an append fails (the message may exist all the same). */
  appendWaitMaxMs: number;
  /** How long a backlog read waits for appends in flight; see {@link BacklogPacer}. */
  backlogYieldMaxMs?: number;
  tailCacheBytesMax: number;
  tailCacheAgeMaxMs: number;
  /** Opened readers kept over all logs. */
  openReadersMax: number;
  readersIdleMaxMs: number;
  retryDelayMinMs: number;
  retryDelayMaxMs: number;
  /** A roll that nothing forces is tried again after this long when no ledger could be made. */
  rollRetryDelayMs: number;
  /** How long a roll or a close waits for what was appended last. */
  drainWaitMaxMs: number;
  /** How soon a log moves to a full ensemble after enough bookies came up. */
  fullSizeDelayMs: number;
  /** How soon ledgers that nobody needs any more go by themselves. */
  trimDelayMs: number;
  /** How long opening a log tries to write its list. */
  openWaitMaxMs: number;
  /** So many of a log's oldest ledgers go into a record of their own, as soon as its list has more than twice as many: 22 KB, and up to 45 KB. */
  ledgersPerRecord: number;
  /** A ledger that no log names is left alone until it is this old: somebody may be about to name it. */
  unnamedLedgerAgeMinMs: number;
  sweepIntervalMs: number;
}

const mebibyte = 1024 * 1024;

export const defaultSettings: Readonly<ManagedLedgersSettings> = Object.freeze({
  cursorFlushDelayMs: 100,
  cursorEntriesPerLedgerMax: 50_000,
  cursorBytesPerLedgerMax: 64 * mebibyte,
  cursorRolloverTimeMs: 4 * 60 * 60 * 1000,
  cursorEntryBytesMax: 4 * mebibyte,
  cursorInlineBytesMax: 128 * 1024,
  cursorRareWriteMs: 60_000,
  cursorWriteWaitMaxMs: 5_000,
  appendBytesMax: 16 * mebibyte,
  totalAppendBytesMax: 128 * mebibyte,
  appendWaitMaxMs: 30_000,
  backlogYieldMaxMs: 4,
  tailCacheBytesMax: 64 * mebibyte,
  tailCacheAgeMaxMs: 2_000,
  openReadersMax: 256,
  readersIdleMaxMs: 60_000,
  retryDelayMinMs: 100,
  retryDelayMaxMs: 5_000,
  rollRetryDelayMs: 10_000,
  drainWaitMaxMs: 5_000,
  fullSizeDelayMs: 1_000,
  trimDelayMs: 30_000,
  openWaitMaxMs: 10_000,
  ledgersPerRecord: 1_000,
  unnamedLedgerAgeMinMs: 60_000,
  sweepIntervalMs: 1_000,
});
