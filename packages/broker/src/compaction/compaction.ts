import type { Position, TopicName } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { CompactionStatus, EndReason } from '../contract/topic.js';
import { type Cursor, compactedLogNames, compactionCursor, type ManagedLedger, type ManagedLedgers } from '../managed-ledger/managed-ledger-api.js';
import { entriesOf } from '../managed-ledger/read/entries-of.js';
import { isAborted, lastStable } from '../managed-ledger/visibility.js';
import { type CompactedEntry, decodeCompactedEntry, encodeCompactedEntry } from './compacted-entry.js';
import { LastOfKeys } from './last-of-keys.js';

/** A topic with more has to be divided. */
const keyBytesMax = 128 * 1024 * 1024;

/** Among the log's properties: what the last compaction left. */
export const compactionKey = '#compaction';
/** Set on a partition that was added to a compacted topic: it keeps its messages until its first compaction. */
export const compactionWantedKey = '#compactionWanted';

/** What is left of everything up to a position. */
interface Compacted {
  /** One log is read while the next one is written into the other. */
  readonly slot: 0 | 1;
  readonly upTo: Position;
  readonly removedCount: number;
  readonly endedMs: number;
  readonly tookMs: number;
}

export interface CompactionParts {
  readonly topicName: TopicName;
  readonly log: ManagedLedger;
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Here lie the compacted logs, beside the topic's own. */
  readonly ledgers: Pick<ManagedLedgers, 'open' | 'delete'>;
}

/**
 * Keeps the last message of each key for those who read the topic compacted. A run reads what the last one left and what came since, writes what is left of both into a log
 * beside the topic's own, and then says so in the topic's log: one write, before which nothing has happened. A cursor holds back what no run has seen yet.
 */
export class Compaction {
  readonly #parts: CompactionParts;
  readonly #stop = new AbortController();
  /** The compacted log that is read now. */
  #opened: { readonly slot: number; readonly log: Promise<ManagedLedger>; readonly readers: Set<(reason: EndReason) => void> } | undefined;
  #running: Promise<void> | undefined;
  /** 0: never. */
  failedMs = 0;
  #lastError = '';
  #hasRun = false;

  constructor(parts: CompactionParts) {
    this.#parts = parts;
  }

  get last(): Compacted | undefined {
    const text = this.#parts.log.properties.get(compactionKey);
    return text === undefined ? undefined : (JSON.parse(text) as Compacted);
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
  apply(thresholdBytes: number, changed: () => void): void {
    const { log, logger, topicName } = this.#parts;
    const isWanted = this.isWanted(thresholdBytes);
    if (isWanted === (this.cursor !== undefined)) return;
    const changing = isWanted ? log.openCursor(compactionCursor, this.last?.upTo ?? log.beforeFirst) : log.deleteCursor(compactionCursor);
    changing.then(changed, (error: Error) => logger.info({ topic: topicName.full, error }, 'cannot update the compaction cursor: messages are kept'));
  }

  /** Deletes the compacted data and releases the log up to `upTo`. The topic remains a compacted one. */
  async truncate(upTo: Position): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    this.cursor?.acknowledgeUpTo(upTo);
    if (this.last === undefined) return;
    await this.#exclusively(async () => {
      await this.#parts.log.setProperties((all) => all.set(compactionWantedKey, '').delete(compactionKey));
      await this.#closeOpened('unloaded');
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
  start(): void {
    if (this.#running !== undefined) throw topicErrors.COMPACTION_RUNNING();
    this.#lastError = '';
    this.#hasRun = true;
    this.#running = this.#run()
      .catch((error: Error) => {
        this.#lastError = error.message;
        this.failedMs = this.#parts.clock.wallMs();
        if (!this.#stop.signal.aborted) this.#parts.logger.warn({ topic: this.#parts.topicName.full, error }, 'a topic could not be compacted');
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** The compacted log, for a reader that is told when another one takes its place. Undefined: there is none. */
  async open(ended: (reason: EndReason) => void): Promise<{ log: ManagedLedger; upTo: Position; stop(): void } | undefined> {
    const { last } = this;
    if (last === undefined) return undefined;
    this.#opened ??= { slot: last.slot, log: this.#openLog(last.slot), readers: new Set() };
    const opened = this.#opened;
    opened.readers.add(ended);
    try {
      return { log: await opened.log, upTo: last.upTo, stop: () => opened.readers.delete(ended) };
    } catch (error) {
      opened.readers.delete(ended);
      if (this.#opened === opened) this.#opened = undefined;
      throw error;
    }
  }

  async close(reason: EndReason): Promise<void> {
    this.#stop.abort();
    await this.#running;
    await this.#closeOpened(reason);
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
    for (const slot of [0, 1] as const) if (slot !== this.last?.slot) await this.#parts.ledgers.delete(this.#nameOf(slot));
  }

  #nameOf(slot: 0 | 1): string {
    return compactedLogNames(this.#parts.log.name)[slot] as string;
  }

  async #openLog(slot: 0 | 1): Promise<ManagedLedger> {
    const { ledgers, log: own } = this.#parts;
    const log = await ledgers.open(this.#nameOf(slot), own.options);
    // It has no subscriptions, and all of it is needed.
    log.keepAfter = log.beforeFirst;
    return log;
  }

  async #closeOpened(reason: EndReason): Promise<void> {
    const opened = this.#opened;
    this.#opened = undefined;
    if (opened === undefined) return;
    for (const ended of [...opened.readers]) ended(reason);
    await opened.log.then(
      (log) => log.close(),
      () => undefined,
    );
  }

  async #run(): Promise<void> {
    const { log, clock, logger, topicName, ledgers } = this.#parts;
    const startMs = clock.monoMs();
    const before = this.last;
    const upTo = lastStable(log);
    const cursor = this.cursor ?? (await log.openCursor(compactionCursor, before?.upTo ?? log.beforeFirst));
    const slot = before?.slot === 0 ? 1 : 0;
    await ledgers.delete(this.#nameOf(slot));
    const last = new LastOfKeys(keyBytesMax);
    // Whoever reads the old one now shares it with this run.
    const source = await this.open(() => {});
    try {
      for await (const entry of this.#entries(source?.log, before?.upTo, upTo)) last.note(entry);
      await this.#write(slot, this.#entries(source?.log, before?.upTo, upTo), last);
    } finally {
      source?.stop();
    }
    const compacted: Compacted = {
      slot,
      upTo,
      removedCount: last.removedCount,
      endedMs: clock.wallMs(),
      tookMs: Math.round(clock.monoMs() - startMs),
    };
    await log.setProperties((properties) => properties.set(compactionKey, JSON.stringify(compacted)));
    cursor.acknowledgeUpTo(upTo);
    await this.#closeOpened('unloaded');
    if (before !== undefined) await ledgers.delete(this.#nameOf(before.slot));
    logger.info({ topic: topicName.full, removedCount: last.removedCount, tookMs: compacted.tookMs }, 'topic compacted');
  }

  /** What the last run left, then what came since. */
  async *#entries(compacted: ManagedLedger | undefined, after: Position | undefined, upTo: Position): AsyncGenerator<CompactedEntry> {
    const { log } = this.#parts;
    if (compacted !== undefined) {
      for await (const { payload } of entriesOf(compacted, compacted.beforeFirst, compacted.lastConfirmed)) {
        this.#assertOpen();
        yield decodeCompactedEntry(payload);
      }
    }
    for await (const entry of entriesOf(log, after ?? log.beforeFirst, upTo)) {
      this.#assertOpen();
      if (!isAborted(log, entry.position)) yield { entry, droppedIndexes: [] };
    }
  }

  #assertOpen(): void {
    if (this.#stop.signal.aborted) throw topicErrors.UNAVAILABLE(this.#parts.topicName.full, 'it is being closed');
  }

  async #write(slot: 0 | 1, entries: AsyncGenerator<CompactedEntry>, last: LastOfKeys): Promise<void> {
    const target = await this.#openLog(slot);
    const answers = new Answers();
    target.listen(answers);
    try {
      for await (const entry of entries) {
        const left = last.keep(entry);
        if (left === undefined) continue;
        if (target.isFull) await Promise.race([new Promise<void>((resolve) => target.onDrain(resolve)), answers.failure]);
        answers.begin();
        target.append(encodeCompactedEntry(left));
      }
      await answers.done();
    } finally {
      await target.close();
    }
  }
}

/** Waits until all that was appended is stored. */
class Answers {
  readonly failure: Promise<never>;
  #missingCount = 0;
  #fail: (error: Error) => void = () => {};
  #whenDone: (() => void) | undefined;

  constructor() {
    this.failure = new Promise((_, reject) => {
      this.#fail = reject;
    });
    this.failure.catch(() => {});
  }

  begin(): void {
    this.#missingCount++;
  }

  async done(): Promise<void> {
    if (this.#missingCount > 0) await Promise.race([new Promise<void>((resolve) => (this.#whenDone = resolve)), this.failure]);
    else await Promise.race([this.failure, Promise.resolve()]);
  }

  appended(_ledgerId: unknown, _first: unknown, count: number): void {
    this.#missingCount -= count;
    if (this.#missingCount === 0) this.#whenDone?.();
  }

  failed(_count: number, error: Error): void {
    this.#fail(error);
  }

  fenced(error: Error): void {
    this.#fail(error);
  }
}
