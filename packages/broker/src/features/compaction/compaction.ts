import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { DeletedKeys, KeyCursor, KeyPage } from '../../common/contract/scalable-topics.ts';
import type { CompactionStatus } from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import { beforeAll, type Cursor, type ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { LogProperty } from '../../storage/stored-state.ts';
import { compactedLogNames, compactionCursor } from '../../storage/stored-state.ts';
import { lastStable } from '../../storage/visibility.ts';
import type { CompactedEntry } from '../subscriptions/reading/compacted-entry.ts';
import { CompactedView, type ViewRecord } from '../subscriptions/reading/compacted-view.ts';
import { keysWithValues, LastOfKeys, type ReplacedKeys } from './last-of-keys.ts';
import { entriesOfLog, entriesOfView, keyBytesMax, keyPage } from './stored-keys.ts';
import { ViewWriter } from './view-writer.ts';

/** A reader that reconnects within this time learns of the keys that were deleted meanwhile. */
const tombstoneGraceMs = 24 * 60 * 60 * 1000;

/** Among the log's properties: what the last compaction left. */
export const compactionKey: LogProperty = '#compaction';
/** Set on a partition that was added to a compacted topic: it keeps its messages until its first compaction. */
export const compactionWantedKey: LogProperty = '#compactionWanted';

export interface CompactionParts {
  readonly topicName: TopicName;
  readonly log: ManagedLedger;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Here lie the compacted logs, beside the topic's own. */
  /** For each subscription that reads compacted, the position after which it still needs tombstones. */
  tombstonesNeededAfter(): readonly Position[];
  /** The keys that have older values in other logs of the topic. `everywhere` also asks partitions that should not have them. */
  readonly olderValuesAmong?: ((keys: DeletedKeys, everywhere?: boolean) => Promise<ReadonlySet<string>>) | undefined;
}

/**
 * Keeps the last message of each key for those who read the topic compacted. A run reads what the last one left and what came since, writes what is left of both into a log
 * beside the topic's own, and then says so in the topic's log: one write, before which nothing has happened. A cursor holds back what no run has seen yet.
 */
export class Compaction implements TopicFeature {
  readonly #parts: CompactionParts;
  readonly #stop = new AbortController();
  #view: CompactedView | undefined;
  #running: Promise<void> | undefined;
  #restoring: ViewWriter | undefined;
  /** 0: never. */
  failedMs = 0;
  #lastError = '';
  #hasRun = false;

  constructor(parts: CompactionParts) {
    this.#parts = parts;
    const text = parts.log.properties.get(compactionKey);
    if (text !== undefined) this.#view = this.#viewOf(JSON.parse(text) as ViewRecord);
  }

  /** The result of the last run. The next run replaces and closes it. */
  get view(): CompactedView | undefined {
    return this.#view;
  }

  get last(): ViewRecord | undefined {
    return this.#view?.record;
  }

  /** Keeps what no run has seen yet. */
  get cursor(): Cursor | undefined {
    return this.#parts.log.cursors.get(compactionCursor);
  }

  /** With a threshold, messages are kept for compaction from the first one on; without one, from the first run on. */
  isWanted(thresholdBytes: number): boolean {
    const { properties } = this.#parts.log;
    return thresholdBytes > 0 || properties.has(compactionKey) || properties.has(compactionWantedKey) || this.#running !== undefined;
  }

  /** Creates or deletes the cursor as needed, and then calls `changed`. */
  applyPolicies({ compaction_threshold: threshold }: Readonly<Record<string, unknown>>, changed: () => void): void {
    const { log, logger, topicName } = this.#parts;
    const isWanted = this.isWanted(Number(threshold ?? 0));
    if (isWanted === (this.cursor !== undefined)) return;
    const changing = isWanted ? log.openCursor(compactionCursor, this.last?.upTo ?? log.beforeFirst) : log.deleteCursor(compactionCursor);
    changing.then(changed, (error: Error) => logger.info({ topic: topicName.full, error }, 'cannot update the compaction cursor: messages are kept'));
  }

  /** Deletes the compacted data and releases the log up to `upTo`. The topic remains a compacted one. */
  async truncate(upTo: Position, keepsLaterEntries: boolean = false): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    this.cursor?.acknowledgeUpTo(upTo);
    // A view that reaches further may hold the only copy of a later entry.
    if (this.last === undefined || (keepsLaterEntries && comparePositions(this.last.upTo, upTo) > 0)) return;
    await this.#exclusively(async () => {
      await this.#parts.log.setProperties((all) => all.set(compactionWantedKey, '').delete(compactionKey));
      await this.#replaceView(undefined);
      await this.#deleteUnused();
    });
  }

  get status(): CompactionStatus {
    if (this.#running !== undefined) return { status: 'RUNNING', lastError: '' };
    if (this.#lastError !== '') return { status: 'ERROR', lastError: this.#lastError };
    return { status: this.#hasRun ? 'SUCCESS' : 'NOT_RUN', lastError: '' };
  }

  /** Of messages that no run has seen. */
  get bytesSince(): number {
    const { log } = this.#parts;
    return log.bytesAfter(this.last?.upTo ?? log.beforeFirst);
  }

  /** `TOPIC_COMPACTION_RUNNING`. */
  start(replaced?: ReplacedKeys): void {
    if (this.#running !== undefined) throw topicErrors.COMPACTION_RUNNING();
    this.#lastError = '';
    this.#hasRun = true;
    this.#running = this.#run(replaced)
      .catch((error: Error) => {
        this.#lastError = error.message;
        this.failedMs = this.#parts.clock.wallMs();
        if (!this.#stop.signal.aborted) this.#parts.logger.warn({ topic: this.#parts.topicName.full, error }, 'a topic could not be compacted');
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** Resolves once the view covers what is readable now, without the `replaced` values, and no earlier view is left. Rejects if that fails. */
  async catchUp(replaced?: ReplacedKeys): Promise<void> {
    const { log } = this.#parts;
    while (this.#running !== undefined) await this.#running;
    const isCurrent = log.countBetween(this.last?.upTo ?? log.beforeFirst, lastStable(log)) === 0 && !this.#hasOldTombstones;
    if (isCurrent && replaced === undefined) return this.finishDeletions();
    this.start(replaced);
    await this.#running;
    if (this.#lastError !== '') throw new Error(`it could not be compacted: ${this.#lastError}`);
  }

  /** Only a run drops tombstones, and with them the deleted keys. */
  get #hasOldTombstones(): boolean {
    const view = this.#view;
    if (view === undefined || comparePositions(view.tombstonesAfter, view.upTo) >= 0) return false;
    return this.#parts.clock.wallMs() - (view.record.grace?.sinceMs ?? 0) >= tombstoneGraceMs;
  }

  /** Runs `task` on the current view, and again if a compaction replaces that meanwhile. Undefined without a view. */
  async withView<T>(task: (view: CompactedView) => Promise<T>): Promise<T | undefined> {
    for (let view = this.#view; view !== undefined; view = this.#view) {
      try {
        return await task(view);
      } catch (error) {
        if (view === this.#view) throw error;
      }
    }
    return undefined;
  }

  /** Those of the keys whose last message is a value that was published by the given time. */
  async keysWithValues(keys: DeletedKeys): Promise<string[]> {
    const { clock, topicName, log } = this.#parts;
    // A reader may have got a value just before it was dropped, and still needs its tombstone.
    const { replacedAtMs = Number.NEGATIVE_INFINITY } = this.last ?? {};
    if (clock.wallMs() - replacedAtMs < tombstoneGraceMs) return keys.map(([key]) => key);
    const search = (view: CompactedView | undefined): Promise<string[]> =>
      keysWithValues({ clock, owner: topicName.tenant }, this.#entries(view, log.lastConfirmed), keys);
    const view = this.#view;
    // An open transaction's tombstone may be aborted. After a compaction, entries may have been trimmed before the search reached them.
    const found = log.countBetween(lastStable(log), log.lastConfirmed) > 0 ? undefined : await search(view);
    return (view === this.#view && found) || keys.map(([key]) => key);
  }

  async storedKeys(from: KeyCursor | undefined): Promise<KeyPage> {
    const { clock, topicName, log } = this.#parts;
    for (;;) {
      this.#assertOpen();
      const view = this.#view;
      const [outcome] = await Promise.allSettled([keyPage({ clock, owner: topicName.tenant }, log, view, from)]);
      // After a compaction, entries may have been trimmed before the listing reached them.
      if (view === this.#view) return outcome.status === 'fulfilled' ? outcome.value : Promise.reject(outcome.reason);
    }
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#restoring?.close();
    await this.#view?.close();
  }

  /** How far a restore has written the view. An unfinished view is lost when the topic closes. */
  get restoredUpTo(): Position | undefined {
    return this.#restoring?.last ?? this.last?.upTo;
  }

  /** Adds an entry of a backup's view, in a topic that has none. */
  async restoreEntry(entry: CompactedEntry, publishTimeMs: number): Promise<void> {
    if (this.#restoring === undefined) {
      this.#assertOpen();
      await this.#exclusively(async () => {
        await this.#deleteUnused();
        this.#restoring = new ViewWriter(await this.#openLog(0));
      });
    }
    await this.#restoring?.add(entry, publishTimeMs);
  }

  /** The restored entries become the view of the trimmed ledgers. Tombstones count as messages until the next run. */
  async finishRestoredView(): Promise<void> {
    const { log, clock } = this.#parts;
    if (this.#restoring === undefined) return;
    await this.#restoring.flush();
    const { bytes } = this.#restoring;
    await this.#restoring.close();
    const upTo = log.lastTrimmed as Position;
    const record: ViewRecord = { slot: 0, upTo, tombstonesAfter: beforeAll, bytes, removedCount: 0, endedMs: clock.wallMs(), tookMs: 0 };
    await log.setProperties((properties) => properties.set(compactionKey, JSON.stringify(record)));
    await this.#replaceView(record);
    this.#restoring = undefined;
  }

  /** Goes on where something has stopped an earlier run in the middle of deleting a log. One that goes on now does that itself. */
  async finishDeletions(): Promise<void> {
    if (this.#running === undefined) await this.#exclusively(() => this.#deleteUnused());
  }

  /** No compaction starts while `work` runs. */
  async #exclusively(work: () => Promise<void>): Promise<void> {
    const deleting = work();
    const ended = () => {
      this.#running = undefined;
    };
    this.#running = deleting.then(ended, ended);
    await deleting;
  }

  async #deleteUnused(): Promise<void> {
    for (const slot of [0, 1] as const) if (slot !== this.last?.slot) await this.#deleteLog(slot);
  }

  /** Once the topic is closed, its next owner may be using the slot. */
  #deleteLog(slot: 0 | 1): Promise<void> {
    this.#assertOpen();
    return this.#parts.log.sideLogs.delete(this.#nameOf(slot));
  }

  #nameOf(slot: 0 | 1): string {
    return compactedLogNames(this.#parts.log.name)[slot] as string;
  }

  async #openLog(slot: 0 | 1): Promise<ManagedLedger> {
    const { log: own } = this.#parts;
    this.#assertOpen();
    const log = await own.sideLogs.open(this.#nameOf(slot), own.options);
    // It has no subscriptions, and all of it is needed.
    log.keepAfter = log.beforeFirst;
    return log;
  }

  #viewOf(record: ViewRecord): CompactedView {
    return new CompactedView(record, () => this.#openLog(record.slot));
  }

  async #replaceView(record: ViewRecord | undefined): Promise<void> {
    const before = this.#view;
    this.#view = record && this.#viewOf(record);
    await before?.close();
  }

  async #run(replaced: ReplacedKeys | undefined): Promise<void> {
    const { log, clock, logger, topicName } = this.#parts;
    const startMs = clock.monoMs();
    const before = this.#view;
    const upTo = lastStable(log);
    const cursor = this.cursor ?? (await log.openCursor(compactionCursor, before?.upTo ?? log.beforeFirst));
    const slot = before?.record.slot === 0 ? 1 : 0;
    const tombstones = this.#tombstonesKept(upTo);
    const written = await this.#buildView(slot, upTo, tombstones, replaced);
    const tookMs = Math.round(clock.monoMs() - startMs);
    const replacedAtMs = replaced === undefined ? before?.record.replacedAtMs : clock.wallMs();
    const record: ViewRecord = { slot, upTo, ...tombstones, ...written, replacedAtMs, endedMs: clock.wallMs(), tookMs };
    await log.setProperties((properties) => properties.set(compactionKey, JSON.stringify(record)));
    await this.#replaceView(record);
    cursor.acknowledgeUpTo(upTo);
    if (before !== undefined) await this.#deleteLog(before.record.slot);
    logger.info({ topic: topicName.full, removedCount: written.removedCount, tookMs }, 'topic compacted');
  }

  /** Starts over if entries vanish between the two passes: the cursor stops neither a truncation nor a trim that began before it existed. */
  async #buildView(
    slot: 0 | 1,
    upTo: Position,
    { tombstonesAfter = upTo, grace }: Pick<ViewRecord, 'tombstonesAfter' | 'grace'>,
    replaced: ReplacedKeys | undefined,
  ): Promise<Pick<ViewRecord, 'lastLiveNumber' | 'bytes' | 'removedCount'>> {
    const { clock, topicName, olderValuesAmong } = this.#parts;
    for (;;) {
      await this.#deleteLog(slot);
      const last = new LastOfKeys({ clock, owner: topicName.tenant }, keyBytesMax, tombstonesAfter);
      last.replaced = replaced;
      if (olderValuesAmong !== undefined) last.keysWithoutOlderValues = new Set();
      for await (const entry of this.#entries(this.#view, upTo)) await last.note(entry);
      const { deleted, expired } = last;
      if (deleted.length > 0) last.keysWithOlderValues = await olderValuesAmong?.(deleted);
      // This reads all other partitions, so only the run that begins a grace period asks.
      if (expired.length > 0 && grace !== this.last?.grace) {
        const found = await olderValuesAmong?.(expired, true);
        last.keysWithoutOlderValues = new Set(expired.flatMap(([key]) => (found?.has(key) ? [] : key)));
      }
      const written = await this.#write(slot, this.#entries(this.#view, upTo), last);
      if (last.passesMatch) return { ...written, removedCount: last.removedCount };
    }
  }

  /** A tombstone stays until its grace period is over and no subscription needs it. */
  #tombstonesKept(upTo: Position): Pick<ViewRecord, 'tombstonesAfter' | 'grace'> {
    const { clock } = this.#parts;
    const keptAfter = this.#view?.tombstonesAfter ?? beforeAll;
    const renewed = { upTo, sinceMs: clock.wallMs() };
    const { grace = renewed } = this.last ?? {};
    if (renewed.sinceMs - grace.sinceMs < tombstoneGraceMs) return { tombstonesAfter: keptAfter, grace };
    const [needed = grace.upTo] = [grace.upTo, ...this.#parts.tombstonesNeededAfter()].sort(comparePositions);
    return { tombstonesAfter: comparePositions(needed, keptAfter) > 0 ? needed : keptAfter, grace: renewed };
  }

  /** The previous view, then the entries that were published since. */
  async *#entries(view: CompactedView | undefined, upTo: Position): AsyncGenerator<CompactedEntry> {
    const { log } = this.#parts;
    for (const entries of [view === undefined ? [] : entriesOfView(view), entriesOfLog(log, view?.upTo ?? log.beforeFirst, upTo)])
      for await (const entry of entries) {
        this.#assertOpen();
        yield entry;
      }
  }

  #assertOpen(): void {
    if (this.#stop.signal.aborted) throw topicErrors.UNAVAILABLE(this.#parts.topicName.full, 'it is being closed');
  }

  async #write(slot: 0 | 1, entries: AsyncGenerator<CompactedEntry>, last: LastOfKeys): Promise<Pick<ViewRecord, 'lastLiveNumber' | 'bytes'>> {
    const writer = new ViewWriter(await this.#openLog(slot));
    let lastLiveNumber = 0;
    try {
      for await (const entry of entries) {
        const left = await last.keep(entry);
        if (left === undefined) continue;
        await writer.add(left, left.publishTimeMs);
        if (left.isLive) lastLiveNumber = writer.count;
      }
      await writer.flush();
      return { lastLiveNumber, bytes: writer.bytes };
    } finally {
      await writer.close();
    }
  }
}
