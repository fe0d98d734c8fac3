import { createHash } from 'node:crypto';
import type { Position } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Resends, StoredSends } from '../../common/contract/idempotency.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import type { StoredEntry } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { RecordStore, type RecordStoreParts } from '../../storage/records/record-store.ts';
import { type Snapshot, SnapshotCursor, type SnapshotState } from '../../storage/snapshot-cursor.ts';
import { sideLogName } from '../../storage/stored-state.ts';
import { blockSize, SentEntries, sendsIn } from './sent-entries.ts';

/** A quiet topic rarely writes a snapshot, because its replay is short anyway. */
const pace = { idleMs: 10 * 60_000, busyMs: 2000, busyEntries: 5000 };
/** An entry takes 2 to 12 bytes, and a series of like entries no more. */
const storedBytesMax = 256 * 1024 * 1024;
const emergencyBytesMax = 100 * 1024;
/** These two apply only while snapshots fail. */
const recentBytesMax = 8 * 1024 * 1024;
const untakenEntriesMax = 500_000;
/** A log without the cursor may have been written by a release before 0.7.0. This much of its end is read, once. */
const unrecordedBytesMax = 8 * 1024 * 1024;
/** The cursor stays for a producer that has connected within this time, even if it has sent nothing yet. */
const joinedMs = 60_000;

export interface SendRecordsParts extends RecordStoreParts {
  readonly topicName: string;
  /** How long an entry is remembered. */
  readonly lifetimeMs: number;
}

/**
 * Knows which entry holds each message of a named WebSocket producer, so that a resend after a lost receipt gets that receipt. It is
 * exact, because it has every entry and not only the highest sequence id: a refused or rerouted message is never taken for a stored one.
 */
export class SendRecords implements SnapshotState {
  readonly records: RecordStore;
  readonly cursor: SnapshotCursor;
  readonly #parts: SendRecordsParts;
  /** The producers that have confirmed entries which are not in the store yet. */
  readonly #untaken = new Set<SentEntries>();
  #untakenCount = 0;
  readonly #replayed = new Map<string, SentEntries>();
  #producersCount = 0;
  #joinedAtMs = Number.NEGATIVE_INFINITY;
  /** The entries that were stored while the log had no cursor. */
  #unrecorded: { readonly after: Position; readonly upTo: Position } | undefined;
  /** Appends have failed after this position, and may be stored nevertheless. */
  #doubtfulAfter: Position | undefined;
  #failuresCount = 0;
  #catchingUp: Promise<void> | undefined;

  constructor(parts: SendRecordsParts) {
    const { log, lifetimeMs, clock } = parts;
    this.#parts = parts;
    this.records = new RecordStore(parts, {
      logName: sideLogName(log.name, 'sends') ?? `${log.name}-sends`,
      lifetimeMs,
      storedBytesMax,
      emergencyBytesMax,
    });
    this.cursor = new SnapshotCursor(parts, { kind: 'sends', pace }, this);
    // After a failure, the next caller tries again.
    if (this.cursor.exists) this.cursor.ready().catch(() => {});
    else if ((log.ledger(log.lastConfirmed.ledgerId)?.lastStamp?.storedAtMs ?? 0) > clock.wallMs() - lifetimeMs)
      this.#unrecorded = { after: log.positionBefore(unrecordedBytesMax), upTo: log.lastConfirmed };
  }

  /** Resolves when a crash can no longer lose the record of a new entry; undefined if that is so already. Nobody waits for the replay. */
  prepare(): Promise<void> | undefined {
    this.#joinedAtMs = this.#parts.clock.monoMs();
    return this.cursor.exists ? undefined : this.cursor.ready();
  }

  join(producerName: string): SentEntries {
    this.#producersCount++;
    return new SentEntries(producerName);
  }

  left(): void {
    this.#producersCount--;
  }

  /** The oldest `count` entries that this producer has in flight are stored. */
  confirm(entries: SentEntries, { ledgerId, entryId }: Position, count: number): void {
    if (entries.confirmedCount === 0) this.#untaken.add(entries);
    entries.stored(ledgerId, entryId, count);
    this.#untakenCount += count;
    if (this.#untakenCount > untakenEntriesMax) this.#takeAll();
  }

  fail(entries: SentEntries, count: number): void {
    entries.failed(count);
    this.#failuresCount++;
    this.#doubtfulAfter ??= this.#parts.log.lastConfirmed;
  }

  /** The producer's earlier appends must have their outcome. `TOPIC_UNAVAILABLE` while that is in doubt. */
  async find({ producerName, firstSequenceId, lastSequenceId }: Resends): Promise<StoredSends[]> {
    const { log, topicName } = this.#parts;
    if (log.hasAppendsInDoubt) throw topicErrors.UNAVAILABLE(topicName, 'messages that timed out may still be stored');
    if (this.cursor.exists) await this.cursor.ready();
    while (this.#unrecorded !== undefined || (this.#doubtfulAfter !== undefined && !log.hasAppendsInDoubt))
      await this.#catchUp({ readsUnrecorded: true });
    this.#takeAll();
    const keys: string[] = [];
    // The entry with the first message may begin in the block before.
    for (let block = Math.floor(firstSequenceId / blockSize) - 1; block * blockSize <= lastSequenceId; block++) keys.push(keyOf(producerName, block));
    const found = new Map<string, StoredSends>();
    for (const records of (await this.records.find(keys)).values())
      for (const record of records) for (const sends of sendsIn(record, firstSequenceId, lastSequenceId)) found.set(`${sends[2][0]}`, sends);
    return [...found.values()];
  }

  /** Before an unload: writes what a last snapshot cannot hold. */
  drain(): Promise<void> | undefined {
    this.#takeAll();
    return this.records.needsRun ? this.cursor.release() : undefined;
  }

  finish(): void {
    this.#takeAll();
    this.cursor.finish(this.#doubtfulAfter === undefined ? this.records.smallSnapshot() : undefined);
  }

  /** @internal For the cursor, as are the members below. */
  restore(snapshot: Snapshot): void {
    this.records.restore(snapshot);
  }

  /** An entry does not say which protocol has brought it. Those that a WebSocket producer cannot have batched itself are left out. */
  replay(entry: StoredEntry): void {
    const metadata = new EntryDelivery(entry).message?.metadata;
    if (metadata === undefined || metadata.replicatedFrom !== undefined || metadata.chunkId !== undefined) return;
    if (metadata.messagesInBatch !== undefined && ((metadata.compression ?? 'NONE') !== 'NONE' || metadata.encryptionKeys.length > 0)) return;
    const entries = this.#replayed.getOrInsertComputed(metadata.producerName, () => new SentEntries(metadata.producerName));
    entries.published(entry.payload, metadata);
    this.confirm(entries, entry.position, 1);
  }

  recovered(): void {
    this.#takeAll();
  }

  async snapshot(): Promise<Snapshot> {
    if (this.#doubtfulAfter !== undefined) {
      // A pass that is under way may end before the entries that this snapshot has to cover.
      await this.#catchingUp;
      await this.#catchUp({ readsUnrecorded: false });
    }
    this.#takeAll();
    return this.cursor.exists ? this.records.snapshot() : new Map();
  }

  get isUnused(): boolean {
    const hasProducers = this.#producersCount > 0 || this.#parts.clock.monoMs() - this.#joinedAtMs < joinedMs;
    return !hasProducers && this.records.isEmpty && this.#untaken.size === 0 && this.#doubtfulAfter === undefined;
  }

  #takeAll(): void {
    const storedAtMs = this.#parts.clock.wallMs();
    for (const entries of this.#untaken)
      for (const [block, value] of entries.take()) this.records.add({ key: keyOf(entries.producerName, block), storedAtMs, value });
    this.#untaken.clear();
    this.#untakenCount = 0;
    this.#replayed.clear();
    this.records.forgetOldest(recentBytesMax);
  }

  /** Reads the entries that were stored without being recorded. */
  #catchUp({ readsUnrecorded }: { readsUnrecorded: boolean }): Promise<void> {
    const { log } = this.#parts;
    const read = async (): Promise<void> => {
      if (readsUnrecorded && this.#unrecorded !== undefined) {
        for await (const entry of entriesOf(log, this.#unrecorded.after, this.#unrecorded.upTo)) this.replay(entry);
        this.#unrecorded = undefined;
      }
      if (this.#doubtfulAfter === undefined) return;
      const after = this.#doubtfulAfter;
      const upTo = log.lastConfirmed;
      const wasInDoubt = log.hasAppendsInDoubt;
      const failuresCount = this.#failuresCount;
      for await (const entry of entriesOf(log, after, upTo)) this.replay(entry);
      this.#doubtfulAfter = wasInDoubt || failuresCount !== this.#failuresCount ? upTo : undefined;
    };
    this.#catchingUp ??= read().finally(() => {
      this.#catchingUp = undefined;
    });
    return this.#catchingUp;
  }
}

function keyOf(producerName: string, block: number): string {
  return createHash('sha256').update(`${block} ${producerName}`).digest('base64url').slice(0, 22);
}
