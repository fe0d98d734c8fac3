import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { UndeliverableReport } from '../../../common/contract/topic.ts';
import type { MessageFilter } from '../../../common/filters/message-filter.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { justBefore } from '../../../storage/managed-ledger-api.ts';
import { latestOf } from '../../../storage/position-order.ts';
import { isHeld, isPassed, lastStable } from '../../../storage/visibility.ts';
import { splitMessagesMax } from '../base/batch-indexes.ts';
import type { Consumer } from '../base/consumer.ts';
import { DecodedEntry, EntryDelivery, messageIn } from '../base/decoded-entry.ts';
import { missingOf, type RedeliveryRun } from '../base/ready-messages.ts';
import type { Throttle } from '../base/throttle.ts';
import { awaitsCodec, isInKeyRanges } from '../dispatchers/key-shared.ts';
import { cancelIfOvertaken } from '../jobs/cancelled-jobs.ts';
import type { DelayedDelivery } from '../jobs/delayed-delivery.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { KeyGate } from '../jobs/key-gate.ts';
import type { EntryReader } from '../reading/entry-reader.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Deliveries } from './deliveries.ts';
import { ScreenedEntry, unreadableBatch, verdictOn } from './screening.ts';
import type { Settlement } from './settlement.ts';

/** A redriven message that waits for an earlier one of its job is read again after this time. */
const twinCheckMs = 500;

/** The dispatch loop, as far as handing out needs it. */
export interface HandOutOwner {
  readonly reader: EntryReader;
  readonly delayed: DelayedDelivery;
  readonly gate: KeyGate;
  readonly throttle: Throttle;
  readonly filter: MessageFilter | undefined;
  /** The consumer that the read position was set for. */
  readonly served: Consumer | undefined;
  missed(count: number): void;
  reportUndeliverable(report: UndeliverableReport): void;
}

/** Decides what becomes of each entry that was read: it is passed over, waits, or goes to a consumer. */
export class HandOut {
  /** The last read has brought entries that do not match. */
  hasRejected: boolean = false;
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #deliveries: Deliveries;
  readonly #settlement: Settlement;
  readonly #loop: HandOutOwner;

  constructor(parts: SubscriptionParts, jobs: Jobs, deliveries: Deliveries, settlement: Settlement, loop: HandOutOwner) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#deliveries = deliveries;
    this.#settlement = settlement;
    this.#loop = loop;
  }

  /** What finds no room is forgotten: the position stays before it, and it is read again. */
  newEntries(entries: readonly StoredEntry[], touched: Consumer[], upTo: Position | undefined): void {
    const isSecondTime = comparePositions(this.#loop.reader.position, this.#jobs.table.knownUpTo) < 0;
    this.hasRejected = false;
    for (const entry of entries) {
      if (upTo !== undefined) this.#passUnmatched(this.#parts.log.previous(entry.position));
      if (isHeld(this.#parts.log, entry.position) || this.#deliveries.splitCount >= splitMessagesMax) break;
      const isKnown = isSecondTime && this.#jobs.table.has(entry.position);
      if (isKnown) this.#noteChunk(entry);
      else if (!this.#handOut(entry, touched)) break;
      this.#loop.reader.position = entry.position;
    }
    if (upTo !== undefined && (entries.length === 0 || this.#loop.reader.position === entries.at(-1)?.position)) this.#passUnmatched(upTo);
    this.#jobs.table.knownUpTo = latestOf(this.#loop.reader.position, this.#jobs.table.knownUpTo);
  }

  /** A reclaimed or restored job may be the last chunk of a message. */
  #noteChunk(entry: StoredEntry): void {
    const { chunks } = this.#deliveries;
    const facts = chunks === undefined || chunks.groupOf(entry.position) !== undefined ? undefined : messageIn(entry)?.metadata;
    if (facts?.chunkId !== undefined) this.#deliveries.note(entry, facts);
  }

  /** False if the entry finds no room. */
  #handOut(entry: StoredEntry, touched: Consumer[]): boolean {
    if (isPassed(this.#parts.log, this.#parts.cursor, entry.position)) {
      this.#deliveries.passAcknowledged(entry);
      return true;
    }
    if (!this.#passesFilter(entry)) return true;
    const delivery = new EntryDelivery(entry);
    if (this.#passIfForOthers(delivery) || this.#isDelayed(delivery, this.#loop.reader.position)) return true;
    const consumer = this.#consumerFor(delivery, true);
    if (consumer === 'later') this.#jobs.table.enqueue(entry.position);
    else if (typeof consumer === 'object') this.#give(consumer, delivery, touched);
    return consumer !== undefined;
  }

  /** Stops before the entries that an open transaction holds back. */
  #passUnmatched(upTo: Position): void {
    const last = isHeld(this.#parts.log, upTo) ? lastStable(this.#parts.log) : upTo;
    if (comparePositions(this.#loop.reader.position, last) >= 0) return;
    this.#settlement.passUnmatched(this.#loop.reader.position, last);
    this.#loop.reader.position = last;
  }

  again(entries: readonly StoredEntry[], run: RedeliveryRun, touched: Consumer[]): void {
    const missing = missingOf(run, entries).filter((position) => this.#jobs.table.ready.has(position));
    // The compacted view has later values of their keys.
    const areSuperseded = this.#loop.reader.compacted?.covers(justBefore(run.first)) === true;
    for (const position of missing) {
      if (areSuperseded) this.#settlement.settle(position);
      else this.#jobs.finish(position);
    }
    if (missing.length > 0 && !areSuperseded) this.#loop.missed(missing.length);
    for (const entry of entries) {
      if (this.#deliveries.splitCount >= splitMessagesMax) return;
      if (!this.#jobs.table.ready.has(entry.position)) continue;
      if (this.#parts.cursor.isAcknowledged(entry.position) || !this.#passesFilter(entry)) {
        this.#jobs.finish(entry.position);
        continue;
      }
      // It was ready before its first read, which keeps the order.
      if (comparePositions(entry.position, this.#loop.reader.position) > 0) {
        this.#jobs.table.ready.take(entry.position);
        continue;
      }
      const delivery = new EntryDelivery(entry);
      if (this.#passIfForOthers(delivery)) continue;
      // Consumers of another type may have had it before.
      if (this.#jobs.table.find(entry.position)?.batch?.parts === undefined && this.#isDelayed(delivery, undefined)) {
        this.#jobs.table.ready.take(entry.position);
        continue;
      }
      const consumer = this.#consumerFor(delivery, false);
      if (consumer === undefined) return;
      if (typeof consumer === 'string') continue;
      this.#jobs.table.ready.take(entry.position);
      this.#give(consumer, delivery, touched);
    }
  }

  /** Acknowledges what does not match. An entry that cannot be judged stays in a durable backlog. */
  #passesFilter(entry: StoredEntry): boolean {
    const { filter } = this.#loop;
    if (filter === undefined) return true;
    const { cursor } = this.#parts;
    const decoded = entry instanceof DecodedEntry ? entry : new DecodedEntry(entry);
    const verdict = entry instanceof ScreenedEntry ? entry.verdict : (verdictOn(filter, decoded) ?? 'unreadable');
    this.hasRejected ||= verdict === 'none';
    if (verdict === 'unreadable')
      this.#loop.reportUndeliverable({ positions: [entry.position], cause: unreadableBatch, isSkipped: !cursor.isDurable });
    this.#settlement.pass(decoded, verdict === 'unreadable' && !cursor.isDurable ? 'none' : verdict);
    return verdict !== 'unreadable' && verdict !== 'none' && !cursor.isAcknowledged(entry.position);
  }

  /** A redriven message is only for the subscription that failed on it, unless that has cancelled its job. */
  #passIfForOthers({ entry, message }: EntryDelivery): boolean {
    if (message?.metadata.onlyForSubscription === undefined) return false;
    const { name, cursor, clock } = this.#parts;
    if (message.metadata.onlyForSubscription === name && !cancelIfOvertaken(cursor, entry.position, message.metadata, clock.wallMs())) return false;
    this.#settlement.pass({ position: entry.position, message }, 'none');
    return true;
  }

  /** `shelved`: the entry waits in the lanes of its keys. A scan reads more than a rate allows, so it then delivers nothing itself. */
  #consumerFor(delivery: EntryDelivery, isNew: boolean): Consumer | 'later' | 'shelved' | undefined {
    const { lanes } = this.#jobs.table;
    if (lanes.isActive && awaitsCodec(delivery)) return undefined;
    const isAdmitted =
      !lanes.isActive || (!(isNew && lanes.isFair && this.#loop.throttle.rates.length > 0) && this.#loop.gate.admits(delivery, isNew));
    const next = !isAdmitted || this.#deliveries.awaitsEarlierChunks(delivery) ? undefined : this.#jobs.table.dispatcher?.next(delivery);
    const consumer = typeof next === 'object' && this.#deliveries.awaitsIdleConsumer(delivery, next) ? undefined : next;
    if (consumer !== undefined || (isAdmitted && !(isNew && lanes.isFair))) return consumer;
    if (lanes.isFair) this.#loop.gate.shelve(delivery);
    this.#jobs.table.ready.take(delivery.entry.position);
    return 'shelved';
  }

  /** An entry outside the key ranges of an Exclusive consumer stays in a durable backlog for the next consumer. */
  #give(consumer: Consumer, delivery: EntryDelivery, touched: Consumer[]): void {
    if (!consumer.filtersKeys || isInKeyRanges(delivery, consumer.keyRanges)) this.#deliveries.give(consumer, delivery, touched);
    else if (!this.#parts.cursor.isDurable) this.#settlement.settle(delivery.entry.position);
    else {
      this.#jobs.finish(delivery.entry.position);
      consumer.filteredCount++;
    }
  }

  /** True when its time is still to come, and this type waits for it. */
  #isDelayed({ entry: { position }, message }: EntryDelivery, after: Position | undefined): boolean {
    const { table } = this.#jobs;
    const { deliverAtMs, jobId, chunkId } = message?.metadata ?? {};
    if ((deliverAtMs ?? jobId) === undefined || (table.dispatcher?.isOrdered && this.#loop.served?.worker === undefined)) return false;
    if (jobId !== undefined && chunkId === undefined && this.#jobs.hasEarlierMessage(jobId, position, this.#parts.log))
      return this.#loop.delayed.holds(position, this.#parts.clock.wallMs() + twinCheckMs, after);
    if (deliverAtMs === undefined || !this.#parts.host.limits.isDelaying || table.find(position)?.record?.isDue) return false;
    return this.#loop.delayed.holds(position, deliverAtMs, after);
  }
}
