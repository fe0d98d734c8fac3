import { comparePositions, type Position } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.js';
import type { MessageFacts } from '../../common/contract/topic.js';
import type { TopicFeature } from '../../common/contract/topic-feature.js';
import { EntryDelivery } from '../../features/subscriptions/base/consumer.js';
import { DueTimer } from '../../features/subscriptions/base/due-timer.js';
import { type Cursor, deduplicationCursor, type ManagedLedger } from '../../storage/managed-ledger-api.js';
import { Deduplication } from './deduplication.js';
import { type ChunkFacts, IncompleteMessages } from './incomplete-messages.js';

/** After so many messages a snapshot is due, but not more often than the log can write them with ease. */
const snapshotEntries = 1000;
const snapshotPauseMs = 1000;
const snapshotIntervalDefaultMs = 120_000;
const retryMs = 1000;
const readLimits = { entriesMax: 1000, bytesMax: 5 * 1024 * 1024 };

export interface DeduplicationSettings {
  readonly isEnabled: boolean;
  /** How soon what was published last gets into a snapshot. */
  readonly snapshotIntervalMs: number;
}

type SequenceFacts = ChunkFacts & Pick<MessageFacts, 'sequenceId' | 'highestSequenceId'>;

/** Clients may send 0 for "no highest id". */
function highestOf({ sequenceId, highestSequenceId }: SequenceFacts): bigint {
  return highestSequenceId || sequenceId;
}

/** Of policies that are in effect. */
export function deduplicationSettings(policies: Readonly<Record<string, unknown>>): DeduplicationSettings {
  const seconds = Number(policies.deduplicationSnapshotIntervalSeconds ?? 0);
  return {
    isEnabled: policies.deduplicationEnabled === true,
    snapshotIntervalMs: seconds > 0 ? seconds * 1000 : snapshotIntervalDefaultMs,
  };
}

export interface DeduplicationLogParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly topicName: string;
  readonly log: ManagedLedger;
  /** A producer is forgotten when it was away for so long. */
  readonly inactiveMs: number;
  /** Appends that the log has not confirmed yet. */
  underWayCount(): number;
}

/**
 * Keeps what a topic knows of its producers as durable as its messages: a snapshot with a cursor of the log, from which the rest is read again after a crash. The cursor holds
 * back what is not in a durable snapshot, so nothing stored is ever forgotten.
 *
 * unknown (no policy yet) -> disabled <-> recovering -> enabled.
 */
export class DeduplicationLog implements TopicFeature {
  readonly #parts: DeduplicationLogParts;
  /** Made when there is something to write: most topics have no deduplication. */
  #timer: DueTimer | undefined;
  #settings: DeduplicationSettings | undefined;
  /** Undefined unless enabled. */
  #known: Deduplication | undefined;
  #incomplete: IncompleteMessages | undefined;
  #cursor: Cursor | undefined;
  #switching: Promise<void> | undefined;
  #settled: (() => void)[] = [];
  /** Of the last attempt to read what was published. */
  #failure: string | undefined;
  #isClosed = false;
  /** Messages that are in no snapshot. */
  #newCount = 0;
  #lastSnapshotMs = Number.NEGATIVE_INFINITY;
  #isWriting = false;

  constructor(parts: DeduplicationLogParts) {
    this.#parts = parts;
  }

  get isEnabled(): boolean {
    return this.#known !== undefined;
  }

  /** As Pulsar says it in the statistics. */
  get status(): 'Enabled' | 'Disabled' | 'Recovering' {
    if (this.#known !== undefined) return 'Enabled';
    return this.#settings?.isEnabled ? 'Recovering' : 'Disabled';
  }

  applyPolicies(effective: Readonly<Record<string, unknown>>): void {
    this.apply(deduplicationSettings(effective));
  }

  apply(settings: DeduplicationSettings): void {
    this.#settings = settings;
    this.#switching ??= this.#switch().finally(() => {
      this.#switching = undefined;
      // The policy may have changed again in the last moment.
      if (!this.#isClosed && this.#settings?.isEnabled !== (this.#known !== undefined)) this.apply(this.#settings ?? settings);
      else this.#tellWaiting();
    });
    this.#arm();
  }

  /** Resolves once it is known what was published: before that nobody may publish. `TOPIC_UNAVAILABLE` while that cannot be read. */
  async ready(): Promise<void> {
    while (!this.#isClosed && this.#switching !== undefined) {
      if (this.#failure !== undefined)
        throw topicErrors.UNAVAILABLE(this.#parts.topicName, `its deduplication state cannot be read: ${this.#failure}`);
      await new Promise<void>((resolve) => this.#settled.push(resolve));
    }
  }

  /** The highest stored sequence id of each producer; empty while deduplication is disabled. */
  lastSequenceIds(): ReadonlyMap<string, bigint> {
    return this.#known?.snapshot(this.#parts.clock.monoMs()) ?? new Map();
  }

  /** A producer begins. Returns the sequence id it used last, if that is known. */
  joined(producerName: string): bigint | undefined {
    this.#known?.connected(producerName, this.#parts.clock.monoMs());
    return this.#known?.lastSequenceId(producerName);
  }

  left(producerName: string): void {
    this.#known?.disconnected(producerName, this.#parts.clock.monoMs());
  }

  isDuplicate(facts: SequenceFacts): boolean {
    // A producer in another cluster may have the same name as a local producer.
    if (facts.replicatedFrom !== undefined) return false;
    return this.#incomplete?.isDuplicate(facts) ?? this.#known?.isDuplicate(facts.producerName, highestOf(facts)) ?? false;
  }

  /** An append that is no duplicate. */
  published(facts: SequenceFacts): void {
    if (this.#incomplete?.submit(facts)) this.#known?.published(facts.producerName, highestOf(facts));
    else this.#known?.begin(1);
  }

  stored(count: number): void {
    if (this.#known === undefined) return;
    this.#known.stored(count);
    this.#incomplete?.confirm(count);
    this.#newCount += count;
    if (this.#newCount === count || this.#newCount >= snapshotEntries) this.#arm();
  }

  /** For an unload without failed appends. A last snapshot spares the next owner the replay of the log. */
  finish(): void {
    if (this.#isClosed) return;
    this.stop();
    if (this.#known === undefined || this.#cursor === undefined) return;
    // Both go into one record when the log is closed.
    this.#cursor.setProperties(this.#snapshotProperties());
    this.#cursor.acknowledgeUpTo(this.#parts.log.lastConfirmed);
  }

  stop(): void {
    this.#isClosed = true;
    this.#timer?.arm(undefined);
    this.#tellWaiting();
  }

  #snapshotProperties(): Map<string, bigint> {
    return new Map([...this.lastSequenceIds(), ...(this.#incomplete?.snapshot() ?? [])]);
  }

  #tellWaiting(): void {
    for (const resolve of this.#settled.splice(0)) resolve();
  }

  async #switch(): Promise<void> {
    const { clock, logger, topicName, log } = this.#parts;
    while (!this.#isClosed && this.#settings?.isEnabled !== (this.#known !== undefined)) {
      try {
        if (this.#settings?.isEnabled) await this.#enable();
        else await this.#disable();
        this.#failure = undefined;
      } catch (error) {
        if (this.#isClosed) return;
        if (this.#failure === undefined)
          logger.warn({ topic: topicName, error }, 'cannot read the deduplication state: producers cannot connect yet');
        this.#failure = error instanceof Error ? error.message : String(error);
        this.#tellWaiting();
        await clock.sleep(retryMs);
      }
    }
    // It may be there from before, and would keep the log from being trimmed.
    if (this.#known === undefined && !this.#isClosed && log.cursors.has(deduplicationCursor)) await this.#disable().catch(() => {});
  }

  async #enable(): Promise<void> {
    const { log, clock, inactiveMs, underWayCount } = this.#parts;
    const cursor = log.cursors.get(deduplicationCursor) ?? (await log.openCursor(deduplicationCursor, log.lastConfirmed));
    const found = new Deduplication(inactiveMs);
    const incomplete = new IncompleteMessages();
    for (const [name, value] of cursor.properties) if (!incomplete.restore(name, value)) found.found(name, value, clock.monoMs());
    let at: Position = cursor.markDelete;
    while (comparePositions(at, log.lastConfirmed) < 0 && !this.#isClosed) {
      const entries = await log.read(at, readLimits);
      for (const entry of entries) {
        at = entry.position;
        const metadata = new EntryDelivery(entry).message?.metadata;
        if (metadata === undefined) continue;
        if (incomplete.submit(metadata)) found.found(metadata.producerName, highestOf(metadata), clock.monoMs());
        incomplete.confirm(1);
      }
      if (entries.length === 0) break;
    }
    found.begin(underWayCount());
    incomplete.skip(underWayCount());
    this.#cursor = cursor;
    this.#incomplete = incomplete;
    this.#known = found;
    // The replayed entries count as new, so that a snapshot releases them even if the topic stays idle.
    this.#newCount = cursor.backlog;
    this.#arm();
  }

  async #disable(): Promise<void> {
    this.#known = undefined;
    this.#incomplete = undefined;
    this.#cursor = undefined;
    this.#timer?.arm(undefined);
    await this.#parts.log.deleteCursor(deduplicationCursor);
  }

  #arm(): void {
    if (this.#known === undefined || this.#isWriting || this.#isClosed || this.#newCount === 0) return;
    const pauseMs = this.#newCount >= snapshotEntries ? snapshotPauseMs : (this.#settings?.snapshotIntervalMs ?? 0);
    this.#timer ??= new DueTimer(this.#parts.clock, () => void this.#snapshot());
    this.#timer.arm(Math.max(this.#parts.clock.monoMs(), this.#lastSnapshotMs + pauseMs));
  }

  /** Takes a snapshot now, even if an older one is in flight, so that the log can be trimmed up to its end. */
  release(): Promise<void> {
    return this.#snapshot();
  }

  /** First the snapshot is durable, then the log may go: after a crash in between more is read than need be. */
  async #snapshot(): Promise<void> {
    const { log, clock, logger, topicName } = this.#parts;
    const cursor = this.#cursor;
    if (this.#known === undefined || cursor === undefined || this.#isClosed) return;
    this.#isWriting = true;
    this.#newCount = 0;
    this.#lastSnapshotMs = clock.monoMs();
    const upTo = log.lastConfirmed;
    try {
      cursor.setProperties(this.#snapshotProperties());
      await cursor.flush();
      if (!this.#isClosed) cursor.acknowledgeUpTo(upTo);
    } catch (error) {
      if (!this.#isClosed) logger.info({ topic: topicName, error }, 'could not store a deduplication snapshot: retrying with the next one');
    }
    this.#isWriting = false;
    this.#arm();
  }
}
