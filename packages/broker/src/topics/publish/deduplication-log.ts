import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { SnapshotCursor, type SnapshotHost, type SnapshotState } from '../../storage/snapshot-cursor.ts';
import { deduplicationCursor } from '../../storage/stored-state.ts';
import { Deduplication } from './deduplication.ts';
import { type ChunkFacts, IncompleteMessages } from './incomplete-messages.ts';

const snapshotIntervalDefaultMs = 120_000;
const retryMs = 1000;

type SequenceFacts = ChunkFacts & Pick<MessageFacts, 'sequenceId' | 'highestSequenceId'>;

/** Clients may send 0 for "no highest id". */
function highestOf({ sequenceId, highestSequenceId }: SequenceFacts): bigint {
  return highestSequenceId || sequenceId;
}

export interface DeduplicationLogParts extends SnapshotHost {
  readonly topicName: string;
  /** A producer is forgotten when it was away for so long. */
  readonly inactiveMs: number;
  /** Appends that the log has not confirmed yet. */
  underWayCount(): number;
}

/**
 * Keeps the sequence ids of a topic's producers as durable as its messages, while the deduplication policy is enabled.
 *
 * unknown (no policy yet) -> disabled <-> recovering -> enabled.
 */
export class DeduplicationLog implements TopicFeature {
  readonly #parts: DeduplicationLogParts;
  readonly #pace = { idleMs: snapshotIntervalDefaultMs, busyMs: 1000, busyEntries: 1000 };
  #isWanted = false;
  /** Undefined unless enabled. */
  #known: Deduplication | undefined;
  #incomplete: IncompleteMessages | undefined;
  #snapshots: SnapshotCursor | undefined;
  #switching: Promise<void> | undefined;
  #settled: (() => void)[] = [];
  /** Of the last attempt to read what was published. */
  #failure: string | undefined;
  #isClosed = false;

  constructor(parts: DeduplicationLogParts) {
    this.#parts = parts;
  }

  get isEnabled(): boolean {
    return this.#known !== undefined;
  }

  /** As Pulsar says it in the statistics. */
  get status(): 'Enabled' | 'Disabled' | 'Recovering' {
    if (this.#known !== undefined) return 'Enabled';
    return this.#isWanted ? 'Recovering' : 'Disabled';
  }

  applyPolicies(effective: Readonly<Policies>): void {
    const seconds = Number(effective.deduplicationSnapshotIntervalSeconds ?? 0);
    this.#pace.idleMs = seconds > 0 ? seconds * 1000 : snapshotIntervalDefaultMs;
    this.#isWanted = effective.deduplicationEnabled === true;
    this.#follow();
  }

  #follow(): void {
    this.#switching ??= this.#switch().finally(() => {
      this.#switching = undefined;
      // The policy may have changed again in the last moment.
      if (!this.#isClosed && this.#isWanted !== this.isEnabled) this.#follow();
      else this.#tellWaiting();
    });
  }

  /** Resolves once it is known what was published: before that nobody may publish. `TOPIC_UNAVAILABLE` while that cannot be read. */
  async ready(): Promise<void> {
    while (!this.#isClosed && this.#switching !== undefined) {
      if (this.#failure !== undefined)
        throw topicErrors.UNAVAILABLE(this.#parts.topicName, `its deduplication state cannot be read: ${this.#failure}`);
      await new Promise<void>((resolve) => this.#settled.push(resolve));
    }
  }

  /** True while it is not known yet. */
  get hasProducers(): boolean {
    return this.#known?.hasProducers(this.#parts.clock.monoMs()) ?? this.#isWanted;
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
    this.#snapshots?.stored(count);
  }

  /** For an unload without failed appends. */
  finish(): void {
    this.#snapshots?.finish(this.#snapshotProperties());
    this.stop();
  }

  stop(): void {
    this.#isClosed = true;
    this.#snapshots?.stop();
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
    while (!this.#isClosed && this.#isWanted !== this.isEnabled) {
      try {
        if (this.#isWanted) await this.#enable();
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
    this.#snapshots ??= new SnapshotCursor(this.#parts, { kind: 'sequenceIds', pace: this.#pace }, this.#snapshotState());
    await this.#snapshots.ready();
  }

  #snapshotState(): SnapshotState {
    const { clock, inactiveMs, underWayCount } = this.#parts;
    let found: Deduplication;
    let incomplete: IncompleteMessages;
    return {
      restore: (snapshot) => {
        found = new Deduplication(inactiveMs);
        incomplete = new IncompleteMessages();
        for (const [name, value] of snapshot) if (!incomplete.restore(name, value)) found.found(name, value, clock.monoMs());
      },
      replay: (entry) => {
        const metadata = new EntryDelivery(entry).message?.metadata;
        if (metadata === undefined) return;
        if (incomplete.submit(metadata)) found.found(metadata.producerName, highestOf(metadata), clock.monoMs());
        incomplete.confirm(1);
      },
      recovered: () => {
        found.begin(underWayCount());
        incomplete.skip(underWayCount());
        this.#incomplete = incomplete;
        this.#known = found;
      },
      snapshot: () => this.#snapshotProperties(),
    };
  }

  async #disable(): Promise<void> {
    this.#known = undefined;
    this.#incomplete = undefined;
    this.#snapshots?.stop();
    this.#snapshots = undefined;
    await this.#parts.log.deleteCursor(deduplicationCursor);
  }

  /** Takes a snapshot now, so that the log can be trimmed up to its end. */
  async release(): Promise<void> {
    if (this.#known !== undefined) await this.#snapshots?.release();
  }
}
