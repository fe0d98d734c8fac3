import { messageChecksum } from '@daybook/proto/internal';
import type { Clock, Logger } from '@daybook/runtime';
import { topicErrors } from '../../../common/contract/errors.js';
import type { MessageFacts } from '../../../common/contract/topic.js';
import { type Cursor, type ManagedLedger, sourcePositionsCursor } from '../../../storage/managed-ledger-api.js';
import { entriesOf } from '../../../storage/read/entries-of.js';
import { EntryDelivery } from '../../subscriptions/base/consumer.js';
import { DueTimer } from '../../subscriptions/base/due-timer.js';
import { type SourceEntry, SourceHistory } from './source-history.js';
import { sourcePositionOf } from './source-position.js';

/** A snapshot follows a second after so many entries, or ten seconds after fewer. */
const snapshotEntries = 1000;
const busyPauseMs = 1000;
const idlePauseMs = 10_000;

export interface SourcePositionsParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly topicName: string;
  readonly log: ManagedLedger;
  readonly isSegment?: boolean;
  /** Appends that the log has not confirmed yet. */
  underWayCount(): number;
}

/**
 * Deduplicates the entries of remote replicators. Its cursor holds a snapshot and keeps the entries after it, from which the rest is
 * rebuilt after a crash. Only a topic that has had a replicator has one.
 */
export class SourcePositions {
  readonly #parts: SourcePositionsParts;
  readonly #timer: DueTimer;
  /** By cluster. They include appends that are under way. */
  #histories = new Map<string, SourceHistory>();
  /** Undefined until recovery has finished. */
  #cursor: Cursor | undefined;
  #recovery: Promise<void> | undefined;
  #writing: Promise<void> | undefined;
  #storedCount = 0;
  #storedAtSnapshotCount = 0;
  readonly #waiting: { readonly storedCount: number; readonly task: (isStored: boolean) => void }[] = [];
  #isClosed = false;

  constructor(parts: SourcePositionsParts) {
    this.#parts = parts;
    this.#timer = new DueTimer(parts.clock, () => void this.release());
  }

  /** Replicators may publish once this has resolved. `TOPIC_UNAVAILABLE`. */
  ready(): Promise<void> {
    this.#recovery ??= this.#recover().catch((error: Error) => {
      this.#recovery = undefined;
      throw topicErrors.UNAVAILABLE(this.#parts.topicName, `the positions of its remote replicators cannot be read: ${error.message}`);
    });
    return this.#recovery;
  }

  isDuplicate(entry: Uint8Array, facts: MessageFacts): boolean {
    const source = sourceEntry(entry, facts);
    return source !== undefined && this.#histories.get(facts.replicatedFrom as string)?.has(source) === true;
  }

  /** The entry was appended, or found in the log. */
  published(entry: Uint8Array, facts: MessageFacts): void {
    const source = sourceEntry(entry, facts);
    if (source !== undefined) this.#historyOf(facts.replicatedFrom as string).add(source);
  }

  /** The log has confirmed its oldest `count` appends. */
  stored(count: number): void {
    this.#storedCount += count;
    while ((this.#waiting[0]?.storedCount ?? Number.POSITIVE_INFINITY) <= this.#storedCount) this.#waiting.shift()?.task(true);
    if (count > 0) this.#arm();
  }

  /** Calls `task` from {@link stored} once all earlier appends are confirmed, or with false if the topic closes first. */
  whenStored(task: (isStored: boolean) => void): void {
    this.#waiting.push({ storedCount: this.#storedCount + this.#parts.underWayCount(), task });
  }

  /** Takes a snapshot now, so that the log can be trimmed up to its end. Never rejects. */
  async release(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
    if (this.#isClosed) return;
    const { logger, topicName } = this.#parts;
    this.#writing = this.#writeSnapshot().catch((error: unknown) => {
      if (this.#isClosed) return;
      logger.info({ topic: topicName, error }, 'could not store the positions of remote replicators: retrying');
      this.#timer.arm(this.#parts.clock.monoMs() + idlePauseMs);
    });
    await this.#writing;
    this.#writing = undefined;
    this.#arm();
  }

  /** `isClean`: every append is confirmed, so a last snapshot spares the next owner the replay. */
  close({ isClean }: { isClean: boolean }): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.arm(undefined);
    for (const { task } of this.#waiting.splice(0)) task(false);
    if (!isClean) return;
    this.#cursor?.setProperties(this.#snapshot());
    this.#cursor?.acknowledgeUpTo(this.#parts.log.lastConfirmed);
  }

  async #recover(): Promise<void> {
    const { log } = this.#parts;
    const cursor = log.cursors.get(sourcePositionsCursor) ?? (await log.openCursor(sourcePositionsCursor, log.lastConfirmed));
    this.#histories = new Map();
    for (const [key, checksum] of cursor.properties) {
      const [cluster = '', range = ''] = key.split(' ');
      this.#historyOf(cluster).restore(range, checksum);
    }
    for await (const entry of entriesOf(log, cursor.markDelete, log.lastConfirmed)) {
      if (this.#isClosed) return;
      const metadata = new EntryDelivery(entry).message?.metadata;
      if (metadata !== undefined) this.published(entry.payload, metadata);
    }
    this.#cursor = cursor;
  }

  /** The snapshot may be ahead of the mark, because replaying an entry that it has changes nothing in the end. */
  async #writeSnapshot(): Promise<void> {
    await this.ready();
    const cursor = this.#cursor;
    if (cursor === undefined || this.#isClosed) return;
    const { log, underWayCount } = this.#parts;
    const upTo = log.lastConfirmed;
    const snapshot = this.#snapshot();
    this.#storedAtSnapshotCount = this.#storedCount;
    if (underWayCount() > 0) await new Promise((resolve) => this.whenStored(resolve));
    if (this.#isClosed) return;
    cursor.setProperties(snapshot);
    await cursor.flush();
    if (!this.#isClosed) cursor.acknowledgeUpTo(upTo);
  }

  #snapshot(): Map<string, bigint> {
    return new Map([...this.#histories].flatMap(([cluster, history]) => history.snapshot().map(([range, sum]) => [`${cluster} ${range}`, sum])));
  }

  #historyOf(cluster: string): SourceHistory {
    const history = this.#histories.get(cluster) ?? new SourceHistory({ isInterleaved: this.#parts.isSegment === true });
    this.#histories.set(cluster, history);
    return history;
  }

  #arm(): void {
    const newCount = this.#storedCount - this.#storedAtSnapshotCount;
    if (newCount === 0 || this.#isClosed || this.#writing !== undefined) return;
    this.#timer.arm(this.#parts.clock.monoMs() + (newCount >= snapshotEntries ? busyPauseMs : idlePauseMs));
  }
}

function sourceEntry(entry: Uint8Array, facts: MessageFacts): SourceEntry | undefined {
  const position = facts.replicatedFrom === undefined ? undefined : sourcePositionOf(facts);
  if (position === undefined) return undefined;
  const [ledgerId, entryId] = [Number(position[0]), Number(position[1])];
  if (!Number.isSafeInteger(ledgerId) || !Number.isSafeInteger(entryId)) return undefined;
  return { ledgerId, entryId, checksum: messageChecksum(entry), publishTimeMs: facts.publishTimeMs };
}
