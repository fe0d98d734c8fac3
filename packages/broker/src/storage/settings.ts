import type { LedgerClient } from '@daybook/ledger';
import type { BookieRegistry, MetadataStore } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import { Backoff, type Clock, type Logger, type Random } from '@daybook/runtime';
import type { AppendBudget } from './append/append-budget.ts';
import type { Tier } from './offload/tier.ts';
import type { BacklogPacer } from './read/backlog-pacer.ts';
import type { EntryCache } from './read/entry-cache.ts';
import type { LedgerReaders } from './read/log-reads.ts';
import type { ReadAheadCache } from './read/read-ahead-cache.ts';

/** What a broker gives to its logs. */
export interface LogSurroundings {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: MetadataStore;
  readonly ledgers: LedgerClient;
  readonly registry: BookieRegistry;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Without it, no member of an earlier release shares the logs. */
  readonly features?: Pick<Features, 'supports'> | undefined;
  /** Undefined without an offload driver. */
  readonly tier?: Tier | undefined;
  /** Removes state that belongs to a log but is stored elsewhere. Part of every deletion, and repeated if that is interrupted. */
  readonly onDeleting?: ((name: string, store: MetadataStore) => Promise<void>) | undefined;
}

/** What all logs of a broker share. */
export interface LogContext extends LogSurroundings {
  /** Set if `store` ends with a lease: the context for work that needs no ownership and may outlast it. */
  readonly unleased?: LogContext;
  readonly settings: Readonly<ManagedLedgersSettings>;
  readonly cache: EntryCache;
  readonly readers: LedgerReaders;
  readonly readAhead: ReadAheadCache;
  readonly pacer: BacklogPacer;
  readonly budget: AppendBudget;
  /** Work that nobody waits for, like deleting ledgers: it is joined on close. It never rejects. */
  background(task: Promise<unknown>): void;
  /** Aborts when the broker's logs are closed. */
  readonly stop: AbortSignal;
}

export function retryDelay(context: Pick<LogContext, 'random' | 'settings'>): Backoff {
  const { retryDelayMinMs, retryDelayMaxMs } = context.settings;
  return new Backoff({ random: context.random, delayMsMin: retryDelayMinMs, delayMsMax: retryDelayMaxMs });
}

const mebibyte = 1024 * 1024;

/** The bounds and delays of logs. */
export const defaultSettings = {
  /** How long an acknowledgement may wait for others before it is written; a promise of 1 s stands behind it. */
  cursorFlushDelayMs: 100,
  cursorEntriesPerLedgerMax: 50_000,
  cursorBytesPerLedgerMax: 64 * mebibyte,
  cursorRolloverTimeMs: 4 * 60 * 60 * 1000,
  /** A cursor state larger than this goes into several entries; below the bookies' limit of 5 MiB. */
  cursorEntryBytesMax: 4 * mebibyte,
  /** A cursor state up to this many bytes may live in its record (on close, or while it changes rarely). Also the size of a page. */
  cursorInlineBytesMax: 128 * 1024,
  /** A cursor state up to this many bytes is written whole each time. Of a larger one, only the changes are. */
  cursorSmallBytesMax: 512,
  /** A whole state is followed by changes of twice its size and so many bytes more. That bounds a recovery. */
  cursorChangesBytesMin: 128 * 1024,
  /** So many bytes of a state in pages stay in the record, which each flush writes. */
  cursorTailBytesMax: 2 * 1024,
  /** A ledger costs many requests for metadata, so a cursor gets one only when it keeps changing more often than once in this time. */
  cursorRareWriteMs: 60_000,
  /** So many writes in quick succession also go to the metadata. A consumer causes them when it catches up with a short backlog. */
  cursorBurstWritesMax: 5,
  /** A cursor's ledger that does not answer within this time is left for a new one. */
  cursorWriteWaitMaxMs: 5_000,
  /** Unanswered appends of one log, and of all logs together. */
  appendBytesMax: 16 * mebibyte,
  totalAppendBytesMax: 128 * mebibyte,
  /** After this long without an answer an append fails (the message may exist all the same). */
  appendWaitMaxMs: 30_000,
  /** How long a backlog read waits for appends in flight; see {@link BacklogPacer}. */
  backlogYieldMaxMs: 4,
  tailCacheBytesMax: 64 * mebibyte,
  tailCacheAgeMaxMs: 2_000,
  /** Opened readers kept over all logs. */
  openReadersMax: 256,
  readersIdleMaxMs: 60_000,
  retryDelayMinMs: 100,
  retryDelayMaxMs: 5_000,
  /** A roll that nothing forces is tried again after this long when no ledger could be made. */
  rollRetryDelayMs: 10_000,
  /** How long a roll or a close waits for what was appended last. */
  drainWaitMaxMs: 5_000,
  /** How soon a log moves to a full ensemble after enough bookies came up. */
  fullSizeDelayMs: 1_000,
  /** How soon ledgers that nobody needs any more go by themselves. */
  trimDelayMs: 30_000,
  /** How long opening a log tries to write its list. */
  openWaitMaxMs: 10_000,
  /** So many of a log's oldest ledgers go into a record of their own, as soon as its list has more than twice as many: 22 KB, and up to 45 KB. */
  ledgersPerRecord: 1_000,
  /** A ledger that no log names is left alone until it is this old: somebody may be about to name it. */
  unnamedLedgerAgeMinMs: 60_000,
  sweepIntervalMs: 1_000,
};
export type ManagedLedgersSettings = typeof defaultSettings;
