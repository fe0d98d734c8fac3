import { defineErrors } from '@daybook/runtime';
import type { RateLimit } from './cluster/policies/message-rate.ts';
import { rateLimit } from './cluster/policies/rates.ts';
import type { BrokerConfig } from './common/config/config.ts';
import type { MemoryLimits } from './common/memory/message-memory.ts';
import type { DispatchLimits } from './features/subscriptions/reading/subscription-parts.ts';
import { webSocketLimits } from './front-ends/shared/session-limits.ts';
import type { ManagedLedgerOptions } from './storage/managed-ledger-api.ts';

export const brokerConfigErrors = defineErrors('BROKER_CONFIG', {
  INVALID: { retry: 'never', text: (detail: string) => `conflicting settings: ${detail}` },
});

const mebibyte = 1024 * 1024;
const minuteMs = 60_000;
/** Of one subscription: the places of some 16 million messages. */
const delayedBytesMax = 64 * mebibyte;

/** Half of what may be queued for one bookie, so that producers are paused before appends are refused. */
const appendBytesCap = 64 * mebibyte;

export interface BrokerLimits {
  ledgers: ManagedLedgerOptions;
  dispatch: DispatchLimits;
  /** Of all topics together; undefined: not limited. */
  rates: { publishRate: RateLimit | undefined; dispatchRate: RateLimit | undefined };
  /** How long deduplication remembers a producer that is away, and an idempotency key. */
  deduplication: { producerInactiveMs: number; idempotencyWindowMs: number };
  tailCacheBytesMax: number;
  backlogYieldMaxMs: number;
  memory: MemoryLimits;
}

/** The settings as the parts of the broker need them. `BROKER_CONFIG_INVALID` when they contradict each other. */
export function brokerLimits(config: BrokerConfig, usableMemoryBytes = Number.POSITIVE_INFINITY): BrokerLimits {
  const ensembleSize = config.managedLedgerDefaultEnsembleSize;
  const writeQuorumSize = config.managedLedgerDefaultWriteQuorum;
  const ackQuorumSize = config.managedLedgerDefaultAckQuorum;
  if (ensembleSize < writeQuorumSize || writeQuorumSize < ackQuorumSize) {
    const given = `${ensembleSize}, ${writeQuorumSize}, ${ackQuorumSize}`;
    throw brokerConfigErrors.INVALID(
      `managedLedgerDefaultEnsembleSize >= managedLedgerDefaultWriteQuorum >= managedLedgerDefaultAckQuorum must hold, they are ${given}`,
    );
  }
  const rolloverTimeMinMs = config.managedLedgerMinLedgerRolloverTimeMinutes * minuteMs;
  const rolloverTimeMaxMs = config.managedLedgerMaxLedgerRolloverTimeMinutes * minuteMs;
  if (rolloverTimeMinMs > rolloverTimeMaxMs) {
    throw brokerConfigErrors.INVALID('managedLedgerMinLedgerRolloverTimeMinutes is above managedLedgerMaxLedgerRolloverTimeMinutes');
  }
  return {
    ledgers: {
      ensembleSize,
      writeQuorumSize,
      ackQuorumSize,
      entriesPerLedgerMax: config.managedLedgerMaxEntriesPerLedger,
      bytesPerLedgerMax: config.managedLedgerMaxSizePerLedgerMbytes * mebibyte,
      rolloverTimeMinMs,
      rolloverTimeMaxMs,
    },
    dispatch: {
      quotaCheckMs: config.backlogQuotaCheckIntervalInSeconds * 1000,
      readEntriesMax: config.dispatcherMaxReadBatchSize,
      readBytesMax: config.dispatcherMaxReadSizeBytes,
      delayedBytesMax,
    },
    rates: {
      publishRate: rateLimit({ messages: config.brokerPublisherThrottlingMaxMessageRate, bytes: config.brokerPublisherThrottlingMaxByteRate }),
      dispatchRate: rateLimit({ messages: config.dispatchThrottlingRateInMsg, bytes: config.dispatchThrottlingRateInByte }),
    },
    deduplication: {
      producerInactiveMs: config.brokerDeduplicationProducerInactivityTimeoutMinutes * minuteMs,
      idempotencyWindowMs: config.idempotencyWindowMinutes * minuteMs,
    },
    backlogYieldMaxMs: config.backlogReadYieldMs,
    tailCacheBytesMax: config.managedLedgerCacheSizeMB * mebibyte,
    memory: memoryLimits(
      Math.min(config.inFlightMaxSizeMB * mebibyte, usableMemoryBytes / 4),
      Math.max(webSocketLimits(config.maxMessageSize).frameBytesMax, config.dispatcherMaxReadSizeBytes),
    ),
  };
}

/** Receiving and delivering get a quarter each, and at least one message. Appends get half, because they are in the tail cache too. */
function memoryLimits(bytesMax: number, messageBytesMax: number): MemoryLimits {
  const quarter = Math.max(Math.floor(bytesMax / 4), messageBytesMax);
  return { bytesMax: quarter, appendBytesMax: Math.min(quarter, appendBytesCap) };
}
