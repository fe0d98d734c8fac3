import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import { isPlainBatch } from '../../common/codecs/decompress.ts';
import { backupErrors, type EntryPage, origin } from '../../common/contract/backups.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Work } from '../../common/contract/work.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import { eachMessage, readUnpacked } from '../../common/payloads/unpack.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import type { AbortedWord } from '../../features/transactions/aborted-entries.ts';
import { justBefore, precedesTrimmed, type RestoredEntry } from '../../storage/managed-ledger-api.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { loadable } from './topic-load.ts';

/* Writes the entries of a backup at their original positions: docs/adr/0009-restored-message-ids.md. */

/** Limits the placeholders that one request can cause. */
const gapMax = 10_000_000;
const noBytes = Buffer.alloc(0);

interface Placed extends RestoredEntry {
  readonly position: Position;
  readonly payload: Buffer;
}

/** The last entry that the topic has taken. It moves back if the topic is reopened with a ledger or its view unfinished. */
function reachedBy({ log, compaction }: PersistentTopic): Position {
  return log.restorer.last ?? compaction.restoredUpTo ?? origin;
}

/** Stores the entries that follow `page.reached`, unless earlier ones are missing. Returns where to continue. */
export async function restoreEntries(work: Work, topic: PersistentTopic, page: EntryPage, isLast: boolean): Promise<Position> {
  const { log, compaction, name } = topic;
  const reached = reachedBy(topic);
  if (comparePositions(page.reached, reached) > 0) return reached;
  const entries = checked(topic, page).filter(({ position }) => comparePositions(position, reached) > 0);
  const isInView = ({ position }: Placed): boolean => precedesTrimmed(log, justBefore(position));
  const inLog = entries.filter((entry) => !isInView(entry));
  if (inLog[0] !== undefined && log.ledger(inLog[0].position.ledgerId) !== undefined)
    throw backupErrors.LOAD_CONFLICT(name.full, `its ledger ${inLog[0].position.ledgerId} is already complete`);
  try {
    for (const entry of entries.filter(isInView))
      await compaction.restoreEntry({ entry, droppedIndexes: await compactedOutOf(work, entry), tombstoneIndexes: [] }, entry.facts.publishTimeMs);
    if (isLast || inLog.length > 0) await compaction.finishRestoredView();
    for (const [ledgerId, ofLedger] of Map.groupBy(inLog, ({ position }) => position.ledgerId)) await writeLedger(topic, ledgerId, ofLedger);
    if (isLast) await log.restorer.finish();
  } catch (cause) {
    topic.lose(cause as Error);
    throw topicErrors.UNAVAILABLE(name.full, (cause as Error).message, { cause });
  }
  return reachedBy(topic);
}

function checked({ log }: PersistentTopic, { reached, entries }: EntryPage): Placed[] {
  const current = log.ledgers().at(-1)?.ledgerId as LedgerId;
  let previous = reached;
  let gapsCount = 0;
  return entries.map(({ position, payload }) => {
    const { ledgerId, entryId } = position;
    if (comparePositions(position, previous) <= 0 || ledgerId < 0 || entryId < 0 || ledgerId >= current)
      throw backupErrors.INVALID("positions must ascend, and precede the topic's own ledger");
    if (!precedesTrimmed(log, justBefore(position))) gapsCount += entryId - (ledgerId === previous.ledgerId ? previous.entryId + 1 : 0);
    if (gapsCount > gapMax) throw backupErrors.INVALID(`more than ${gapMax} positions are skipped`);
    previous = position;
    const { entry, facts } = loadable(payload, false);
    const { messagesInBatch = 1, publishTimeMs, storedAtMs, deliverAtMs = 0 } = facts;
    const dueMs = deliverAtMs > (storedAtMs ?? 0) ? deliverAtMs : undefined;
    return {
      position,
      payload: entry as Buffer,
      facts: { messagesCount: isLeadingChunk(facts) ? 0 : messagesInBatch, publishTimeMs, dueMs, storedAtMs },
    };
  });
}

async function compactedOutOf(work: Work, entry: Placed): Promise<number[]> {
  const { message } = new EntryDelivery(entry);
  if (message === undefined || !isPlainBatch(message)) return [];
  return readUnpacked(work, message, function* (unpacked) {
    const indexes: number[] = [];
    yield* eachMessage(unpacked?.batch ?? [], ({ metadata }, index) => metadata.isCompactedOut && indexes.push(index));
    return indexes;
  });
}

/** A backup omits the entries of aborted and open transactions. Empty entries that are marked as aborted take their places. */
async function writeLedger({ log, transactions }: PersistentTopic, ledgerId: LedgerId, entries: readonly Placed[]): Promise<void> {
  const { last } = log.restorer;
  const firstId = last?.ledgerId === ledgerId ? last.entryId + 1 : 0;
  const gapBefore = (index: number): [from: number, to: number] => [
    index === 0 ? firstId : (entries[index - 1] as Placed).position.entryId + 1,
    (entries[index] as Placed).position.entryId,
  ];
  const words = entries.flatMap((_, index) => wordsOf(ledgerId, ...gapBefore(index)));
  if (words.length > 0) await transactions.markAborted(words, { ledgerId: log.ledgers().at(-1)?.ledgerId as LedgerId, entryId: -1 as EntryId });
  function* filled(): Generator<RestoredEntry> {
    for (const [index, entry] of entries.entries()) {
      const [from, to] = gapBefore(index);
      for (let id = from; id < to; id++) yield { payload: noBytes, facts: { ...entry.facts, messagesCount: 1, publishTimeMs: 0 } };
      yield entry;
    }
  }
  await log.restorer.write(ledgerId, filled());
}

/** The entries from `from` up to, but without, `to`. */
function wordsOf(ledgerId: LedgerId, from: number, to: number): AbortedWord[] {
  const words: AbortedWord[] = [];
  for (let id = from; id < to;) {
    const count = Math.min(32 - (id % 32), to - id);
    words.push([ledgerId, Math.floor(id / 32), (-1 >>> (32 - count)) << (id % 32)]);
    id += count;
  }
  return words;
}
