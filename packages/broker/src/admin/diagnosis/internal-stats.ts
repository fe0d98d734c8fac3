import { ledgerErrors } from '@daybook/ledger';
import { formEncode, type LedgerId, type LedgerMetadata } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { isoTime } from '../../common/codecs/iso-time.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { SubscriptionReading, TopicInternalStats } from '../../common/contract/topic.ts';
import { creationKeys } from '../../features/subscriptions/base/creation-time.ts';
import { subscriptionIdKey } from '../../features/subscriptions/base/subscription-id.ts';
import { type CursorStats, positionText } from '../../storage/managed-ledger-api.ts';
import { dueAfterKey } from '../../topics/base/waiting-messages.ts';

/** The managed ledger's state as Pulsar's PersistentTopicInternalStats: names are Pulsar's, `ensemble` is ours. */
export function internalStatsJson(
  { log: stats, reading }: TopicInternalStats,
  records: ReadonlyMap<LedgerId, LedgerMetadata> = new Map(),
): Record<string, unknown> {
  const { lastLedgerCreationFailureMs: failureMs } = stats;
  return {
    entriesAddedCounter: stats.entriesAddedCounter,
    numberOfEntries: stats.numberOfEntries,
    totalSize: stats.totalBytes,
    currentLedgerEntries: stats.currentLedgerEntries,
    currentLedgerSize: stats.currentLedgerBytes,
    lastLedgerCreatedTimestamp: isoTime(stats.lastLedgerCreatedMs),
    ...(failureMs === undefined ? {} : { lastLedgerCreationFailureTimestamp: isoTime(failureMs) }),
    waitingCursorsCount: stats.waitingCursorsCount,
    pendingAddEntriesCount: stats.pendingAppendsCount,
    lastConfirmedEntry: positionText(stats.lastConfirmed),
    state: stats.state,
    ledgers: stats.ledgers.map(({ ledgerId, storedIn, entries, bytes, isUnderReplicated, offloaded }) => ({
      ledgerId,
      ...(storedIn !== undefined && { storedIn }),
      entries,
      size: bytes,
      offloaded: offloaded !== undefined,
      ...(offloaded && { offloadedKey: offloaded.key, bookkeeperDeleted: !offloaded.isOnBookies }),
      metadata: textOf(records.get(ledgerId)),
      underReplicated: isUnderReplicated,
    })),
    cursors: Object.fromEntries(Array.from(stats.cursors, ([name, cursor]) => [name, cursorJson(cursor, reading.get(name))])),
    schemaLedgers: [],
    compactedLedger: { ledgerId: -1, entries: -1, size: -1, offloaded: false, underReplicated: false },
    ensemble: stats.ensemble,
  };
}

/** Without a subscription (it is being deleted) nothing is known to be read beyond the mark-delete position. */
function cursorJson(cursor: CursorStats, reading: SubscriptionReading | undefined): Record<string, unknown> {
  const { ledgerId, entryId } = reading?.position ?? cursor.markDeletePosition;
  const ranges = cursor.individuallyDeletedRanges.map(({ after, upTo }) => `(${positionText(after)}..${positionText(upTo)}]`);
  const isReading = reading?.isReading ?? false;
  const isReadingAgain = reading?.isReadingAgain ?? false;
  return {
    markDeletePosition: positionText(cursor.markDeletePosition),
    readPosition: `${ledgerId}:${entryId + 1}`,
    waitingReadOp: reading?.isWaitingForAppend ?? false,
    pendingReadOps: isReading ? 1 : 0,
    messagesConsumedCounter: reading?.acknowledgedCount ?? 0,
    cursorLedger: cursor.cursorLedgerId ?? -1,
    cursorLedgerLastEntry: cursor.cursorLedgerLastEntryId,
    individuallyDeletedMessages: `[${ranges.join(',')}]`,
    lastLedgerSwitchTimestamp: isoTime(cursor.lastLedgerSwitchMs),
    state: cursor.state,
    active: reading?.hasConsumers ?? false,
    numberOfEntriesSinceFirstNotAckedMessage: reading?.entriesSinceMarkDelete ?? 0,
    totalNonContiguousDeletedMessagesRange: cursor.individuallyDeletedRangesCount,
    subscriptionHavePendingRead: (isReading && !isReadingAgain) || (reading?.isWaitingForAppend ?? false),
    subscriptionHavePendingReplayRead: isReadingAgain,
    properties: shownProperties(cursor),
  };
}

/** The same log as its record in the metadata, as Pulsar's ManagedLedgerInfo. Nobody keeps when a record was written: it is when its ledgers were made. */
/** `createdMs` is 0 if the topic's creation time is not stored. */
export function internalInfoJson(
  { log }: TopicInternalStats,
  records: ReadonlyMap<LedgerId, LedgerMetadata>,
  createdMs: number,
): Record<string, unknown> {
  const madeMs = (ledgerId: LedgerId) => records.get(ledgerId)?.createdAtMs ?? log.lastLedgerCreatedMs;
  const modificationDate = isoTime(log.lastLedgerCreatedMs);
  return {
    version: 0,
    creationDate: isoTime(createdMs || (log.ledgers[0] === undefined ? log.lastLedgerCreatedMs : madeMs(log.ledgers[0].ledgerId))),
    modificationDate,
    ledgers: log.ledgers.map(({ ledgerId, entries, bytes, offloaded }) => ({
      ledgerId,
      entries,
      size: bytes,
      timestamp: madeMs(ledgerId),
      isOffloaded: offloaded !== undefined,
    })),
    ...(log.state === 'Terminated' && { terminatedPosition: log.lastConfirmed }),
    // Under the names that their records have.
    cursors: Object.fromEntries(Array.from(log.cursors, ([name, cursor]) => [formEncode(name), cursorInfoJson(cursor)])),
  };
}

function cursorInfoJson(cursor: CursorStats): Record<string, unknown> {
  const date = isoTime(cursor.lastLedgerSwitchMs);
  return {
    version: 0,
    creationDate: date,
    modificationDate: date,
    cursorsLedgerId: cursor.cursorLedgerId ?? -1,
    markDelete: cursor.markDeletePosition,
    individualDeletedMessages: cursor.individuallyDeletedRanges.map(({ after, upTo }) => ({ from: after, to: upTo })),
    properties: shownProperties(cursor),
  };
}

const readAtOnceMax = 16;

/** What the metadata says of each ledger, as Pulsar writes it. One that was deleted meanwhile has none. */
export async function ledgerRecords(
  broker: Pick<BrokerCore, 'ledgerMetadata'>,
  { log }: TopicInternalStats,
): Promise<ReadonlyMap<LedgerId, LedgerMetadata>> {
  const records = new Map<LedgerId, LedgerMetadata>();
  await forEachOf(log.ledgers, readAtOnceMax, async ({ ledgerId, storedIn }) => {
    try {
      records.set(ledgerId, await broker.ledgerMetadata(storedIn ?? ledgerId));
    } catch (error) {
      if (!ledgerErrors.NOT_FOUND.is(error)) throw error;
    }
  });
  return records;
}

function textOf(record: LedgerMetadata | undefined): string | undefined {
  if (record === undefined) return undefined;
  const ensembles = record.segments.map(({ firstEntryId, ensemble }) => `${firstEntryId}=[${ensemble.join(', ')}]`);
  const custom = Array.from(record.customMetadata, ([name, value]) => `${name}=base64:${Buffer.from(value).toString('base64')}`);
  const end = record.state === 'CLOSED' ? `, length=${record.length}, lastEntryId=${record.lastEntryId}` : '';
  const sizes = `ensembleSize=${record.ensembleSize}, writeQuorumSize=${record.writeQuorumSize}, ackQuorumSize=${record.ackQuorumSize}`;
  const rest = `digestType=${record.digestType}, password=OMITTED, ensembles={${ensembles.join(', ')}}, customMetadata={${custom.join(', ')}}`;
  return `LedgerMetadata{formatVersion=${record.formatVersion}, ${sizes}, state=${record.state}${end}, ${rest}}`;
}

/** Incarnation ids, creation times and start positions are internal. */
function shownProperties({ properties }: { readonly properties: ReadonlyMap<string, bigint> }): Record<string, number> {
  const isInternal = (key: string): boolean => [subscriptionIdKey, ...creationKeys].some((one) => one === key) || key.startsWith(`${dueAfterKey}.`);
  return Object.fromEntries([...properties].filter(([key]) => !isInternal(key)).map(([key, value]) => [key, Number(value)]));
}
