import { messageChecksum } from '@daybook/proto/internal';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { MessageFacts } from '../../../common/contract/topic.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { type Snapshot, SnapshotCursor, type SnapshotHost, type SnapshotState } from '../../../storage/snapshot-cursor.ts';
import { EntryDelivery } from '../../subscriptions/base/decoded-entry.ts';
import { type SourceEntry, SourceHistory } from './source-history.ts';
import { sourcePositionOf } from './source-position.ts';

const pace = { idleMs: 10_000, busyMs: 1000, busyEntries: 1000 };

export interface SourcePositionsParts extends SnapshotHost {
  readonly topicName: string;
  readonly isSegment?: boolean;
  /** Appends that the log has not confirmed yet. */
  underWayCount(): number;
}

/** Deduplicates the entries of remote replicators. Only a topic that has had a replicator has one. */
export class SourcePositions implements SnapshotState {
  readonly #parts: SourcePositionsParts;
  readonly #cursor: SnapshotCursor;
  /** By cluster. They include appends that are under way. */
  #histories = new Map<string, SourceHistory>();
  #storedCount = 0;
  readonly #waiting: { readonly storedCount: number; readonly task: (isStored: boolean) => void }[] = [];

  constructor(parts: SourcePositionsParts) {
    this.#parts = parts;
    this.#cursor = new SnapshotCursor(parts, { kind: 'sourcePositions', pace }, this);
  }

  /** Replicators may publish once this has resolved. `TOPIC_UNAVAILABLE`. */
  ready(): Promise<void> {
    return this.#cursor.ready().catch((error: Error) => {
      throw topicErrors.UNAVAILABLE(this.#parts.topicName, `the positions of its remote replicators cannot be read: ${error.message}`);
    });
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
    this.#cursor.stored(count);
  }

  /** Calls `task` from {@link stored} once all earlier appends are confirmed, or with false if the topic closes first. */
  whenStored(task: (isStored: boolean) => void): void {
    this.#waiting.push({ storedCount: this.#storedCount + this.#parts.underWayCount(), task });
  }

  /** Takes a snapshot now, so that the log can be trimmed up to its end. Never rejects. */
  release(): Promise<void> {
    return this.#cursor.release();
  }

  /** `isClean`: every append is confirmed, so a last snapshot spares the next owner the replay. */
  close({ isClean }: { isClean: boolean }): void {
    this.#cursor.finish(isClean ? this.#current() : undefined);
    for (const { task } of this.#waiting.splice(0)) task(false);
  }

  /** @internal For the cursor, as are the two below. */
  restore(snapshot: Snapshot): void {
    this.#histories = new Map();
    for (const [key, checksum] of snapshot) {
      const [cluster = '', range = ''] = key.split(' ');
      this.#historyOf(cluster).restore(range, checksum);
    }
  }

  replay(entry: StoredEntry): void {
    const metadata = new EntryDelivery(entry).message?.metadata;
    if (metadata !== undefined) this.published(entry.payload, metadata);
  }

  /** The histories include the appends in flight, so the snapshot waits for them. */
  async snapshot(): Promise<Snapshot> {
    const snapshot = this.#current();
    if (this.#parts.underWayCount() > 0) await new Promise((resolve) => this.whenStored(resolve));
    return snapshot;
  }

  #current(): Snapshot {
    return new Map([...this.#histories].flatMap(([cluster, history]) => history.snapshot().map(([range, sum]) => [`${cluster} ${range}`, sum])));
  }

  #historyOf(cluster: string): SourceHistory {
    return this.#histories.getOrInsertComputed(cluster, () => new SourceHistory({ isInterleaved: this.#parts.isSegment === true }));
  }
}

function sourceEntry(entry: Uint8Array, facts: MessageFacts): SourceEntry | undefined {
  const position = facts.replicatedFrom === undefined ? undefined : sourcePositionOf(facts);
  if (position === undefined) return undefined;
  const ledgerId = Number(position[0]);
  const entryId = Number(position[1]);
  if (!Number.isSafeInteger(ledgerId) || !Number.isSafeInteger(entryId)) return undefined;
  return { ledgerId, entryId, checksum: messageChecksum(entry), publishTimeMs: facts.publishTimeMs };
}
