import { comparePositions, type Position, type StoredMessage } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import { jobKeyLengthMax } from '../../../common/contract/jobs.ts';
import { MessageFilter } from '../../../common/filters/message-filter.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { isPassed } from '../../../storage/visibility.ts';
import { splitMessagesMax } from '../base/batch-indexes.ts';
import { EntryDelivery } from '../base/decoded-entry.ts';
import { messagesInSmallBatch } from '../dispatchers/key-shared.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import { Job } from './job.ts';
import type { Jobs } from './jobs.ts';
import { type Lane, type LaneKey, laneEntriesMax } from './key-lanes.ts';

const refillsAtOnceMax = 4;
const refillRetryMs = 500;

/** Decides which messages of an entry may go out as far as their keys are concerned, and brings the others back when they may. */
export class KeyGate {
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #wake: () => void;
  /** The lanes whose next entries are being looked up, followed by those that wait for that. */
  readonly #refilling: Set<Lane> = new Set();
  readonly #waiting: Set<Lane> = new Set();
  #isClosed: boolean = false;
  /** Nothing may be delivered while the keys of blocking jobs are read from their messages. */
  isRestoring: boolean = false;

  constructor(parts: SubscriptionParts, jobs: Jobs, wake: () => void) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#wake = wake;
    const keyless: Job[] = [];
    jobs.table.forEach((_, job) => void (job instanceof Job && !job.record?.key && job.record?.omitted?.includes('key') && keyless.push(job)));
    if (keyless.length > 0) void this.#restoreBlocks(keyless);
  }

  get isRefilling(): boolean {
    return this.#refilling.size > 0;
  }

  /** False if all of the entry waits. Otherwise it sets `admitted`, unless nothing restricts the entry. */
  admits(delivery: EntryDelivery, isNew: boolean): boolean {
    const { lanes, dispatcher } = this.#jobs.table;
    // Many retries or delayed messages may be due at once, so they too queue up in their lanes.
    const hasTurn = lanes.takeTurn(delivery.entry.position) || !lanes.isFair || (isNew && !lanes.hasOpen);
    const countMax = lanes.isFair ? Math.max(1, dispatcher?.countRoom(splitMessagesMax) ?? 0) : Number.POSITIVE_INFINITY;
    return this.#sort(delivery, hasTurn ? countMax : 0);
  }

  /** All of the entry waits for its turn. */
  shelve(delivery: EntryDelivery): void {
    this.#sort(delivery, 0);
  }

  /** Makes the entries ready whose turn has come. */
  giveTurns(countMax: number): void {
    this.#jobs.table.lanes.slots?.turn(countMax);
    const { positions, empty } = this.#jobs.table.lanes.giveTurns(countMax, (position) => this.#isUnread(position));
    for (const position of positions) if (!this.#jobs.table.has(position)) this.#jobs.table.enqueue(position);
    for (const lane of empty) if (!this.#refilling.has(lane)) this.#waiting.add(lane);
    this.#startRefills();
  }

  close(): void {
    this.#isClosed = true;
    this.#jobs.table.lanes.slots?.close();
  }

  async #restoreBlocks(jobs: readonly Job[]): Promise<void> {
    this.isRestoring = true;
    await forEachOf(jobs, refillsAtOnceMax, (job) => this.#restoreBlock(job));
    this.isRestoring = false;
    this.#wake();
  }

  /** Ends without a block if the job is acknowledged meanwhile, so that skipping an unreadable message releases the subscription. */
  async #restoreBlock(job: Job): Promise<void> {
    const { ref } = job;
    const isWanted = (): boolean => !this.#isClosed && this.#jobs.table.find(ref, ref.batch?.index) === job;
    while (isWanted()) {
      try {
        const entry = await this.#parts.log.readOne({ ledgerId: ref.ledgerId, entryId: ref.entryId });
        const keys = entry === undefined ? [] : this.#keysOf(new EntryDelivery(entry));
        const key = keys[keys.length === 1 ? 0 : (ref.batch?.index ?? 0)];
        if (key !== undefined && isWanted()) this.#jobs.block(job, key);
        return;
      } catch {
        await this.#parts.clock.sleep(refillRetryMs);
      }
    }
  }

  #sort(delivery: EntryDelivery, countMax: number): boolean {
    const { lanes } = this.#jobs.table;
    const admitted = new Map<number, LaneKey>();
    const takenCounts = new Map<LaneKey, number>();
    const waiting = new Map<LaneKey, MessageRef>();
    const keys = this.#keysOf(delivery);
    for (const [ref, key] of this.#messagesOf(delivery, keys)) {
      const takenCount = takenCounts.get(key) ?? 0;
      if (waiting.has(key)) continue;
      if (admitted.size < countMax && lanes.admits(key, ref, takenCount)) {
        admitted.set(ref.batch?.index ?? -1, key);
        takenCounts.set(key, takenCount + 1);
      } else waiting.set(key, ref);
      if (waiting.size > 0 && keys.length === 1) break;
    }
    for (const [key, ref] of waiting) lanes.add(key, ref);
    if (waiting.size > 0 || lanes.isFair) delivery.admitted = admitted;
    return admitted.size > 0;
  }

  /** The keys of a batch's messages, or one for all. A batch that cannot be read in time goes by the key of its entry. */
  #keysOf({ entry, message }: EntryDelivery): readonly LaneKey[] {
    const split = this.#jobs.table.find(entry.position)?.batch;
    if (split?.keys !== undefined) return split.keys;
    const batch = message && isSplittable(message) ? messagesInSmallBatch(message) : undefined;
    const all = batch?.map(({ metadata }) => laneKeyOf(metadata)) ?? [message && laneKeyOf(message.metadata)];
    const keys = all.every((key) => key === all[0]) ? all.slice(0, 1) : all;
    if (split !== undefined) split.keys = keys;
    return keys;
  }

  /** The messages that nobody holds. */
  *#messagesOf({ entry, message }: EntryDelivery, keys: readonly LaneKey[]): Generator<readonly [MessageRef, LaneKey]> {
    const { ledgerId, entryId } = entry.position;
    const size = message?.metadata.messagesInBatch ?? 0;
    if (message === undefined || !isSplittable(message)) yield [{ ledgerId, entryId }, keys[0]];
    else
      for (const index of this.#jobs.table.freeIndexes(entry.position, size))
        yield [{ ledgerId, entryId, batch: { index, size } }, keys[keys.length === 1 ? 0 : index]];
  }

  #isUnread(position: Position): boolean {
    return !isPassed(this.#parts.log, this.#parts.cursor, position) && !this.#jobs.table.has(position);
  }

  #startRefills(): void {
    for (const lane of this.#waiting) {
      if (this.#refilling.size >= refillsAtOnceMax || this.#isClosed) return;
      this.#waiting.delete(lane);
      this.#refilling.add(lane);
      void this.#refill(lane).then(() => {
        this.#refilling.delete(lane);
        this.#startRefills();
        this.#wake();
      });
    }
  }

  /** Finds a lane's next entries in the key index. */
  async #refill(lane: Lane): Promise<void> {
    const { host, limits, clock, cursor } = this.#parts;
    const { overflow, key } = lane;
    if (overflow === undefined) return this.#jobs.table.lanes.refill(lane, undefined, [], cursor.markDelete);
    const { ledgerId, entryId } = comparePositions(cursor.markDelete, overflow.after) > 0 ? cursor.markDelete : overflow.after;
    try {
      const { entries, upTo } = await host.index.read(
        filterFor(key),
        { ledgerId, entryId },
        { entriesMax: laneEntriesMax, bytesMax: limits.readBytesMax },
      );
      const refs = entries.flatMap((entry) => this.#firstWaiting(entry, key) ?? []);
      this.#jobs.table.lanes.refill(lane, overflow, refs, upTo);
    } catch {
      await clock.sleep(refillRetryMs);
      this.#jobs.table.lanes.refill(lane, undefined, [], overflow.after);
    }
  }

  /** A message that is not due yet comes back by itself. */
  #firstWaiting(entry: StoredEntry, key: LaneKey): MessageRef | undefined {
    const delivery = new EntryDelivery(entry);
    const isDelayed = this.#parts.host.limits.isDelaying && (delivery.message?.metadata.deliverAtMs ?? 0) > this.#parts.clock.wallMs();
    if ((isDelayed && !this.#jobs.table.find(entry.position)?.record?.isDue) || !this.#isUnread(entry.position)) return undefined;
    for (const [ref, its] of this.#messagesOf(delivery, this.#keysOf(delivery))) if (its === key) return ref;
    return undefined;
  }
}

function isSplittable(message: StoredMessage): boolean {
  return isPlainBatch(message) && (message.metadata.messagesInBatch ?? 0) <= splitMessagesMax;
}

function laneKeyOf({ partitionKey }: Pick<StoredMessage['metadata'], 'partitionKey'>): LaneKey {
  return partitionKey?.slice(0, jobKeyLengthMax);
}

/** Matches at least the messages of this lane. */
function filterFor(key: LaneKey): MessageFilter {
  if (key === undefined) return new MessageFilter({ kind: 'not', operand: { kind: 'exists', field: 'key' } });
  return new MessageFilter(
    key.length < jobKeyLengthMax ? { kind: 'in', field: 'key', values: new Set([key]) } : { kind: 'prefix', field: 'key', prefix: key },
  );
}
