import type { Position } from '@daybook/proto';
import { type CancelledMessage, encodeMarker, type SubscriptionMarker, sourcePositionKey } from '@daybook/proto/internal';
import type { Timer } from '@daybook/runtime';
import type { Replicator } from '../../common/contract/replication.ts';
import { beforeAll, type Cursor, positionText, type StoredEntry } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor, isSubscriptionCursor } from '../../storage/stored-state.ts';
import { messageIn } from '../subscriptions/base/decoded-entry.ts';
import { type Cancellation, lastCancellationKey } from '../subscriptions/jobs/cancelled-jobs.ts';
import { type IndexedLog, walkLog } from '../subscriptions/reading/log-walk.ts';
import { isReplicated } from '../subscriptions/replication-role.ts';
import { CancellationSender, type CancellationSenderParts } from './cancellation-sender.ts';
import { sourcePositionOf } from './inbound/source-position.ts';

type Update = Extract<SubscriptionMarker, { kind: 'update' }>;
type Cancelled = Pick<Cancellation, 'ref' | 'isJob'>;

/** What crossing cancellations need of their topic. */
export interface CancelledInTopic {
  readonly index: IndexedLog['index'];
  /** False while a broker of the previous release could take the topic over. */
  readonly isSupported: boolean;
  /** `name` is a subscription, or the cursor of the dead letters. Durable when it resolves. */
  cancel(name: string, messages: readonly Cancelled[]): Promise<void>;
}

export interface CrossingCancellationsParts extends CancellationSenderParts {
  readonly replicators: ReadonlyMap<string, Replicator>;
  readonly snapshotIntervalMs: number;
  readonly cancellations: CancelledInTopic;
}

/** Exchanges the cancellations of replicated subscriptions and of dead letters: docs/internals/geo-replication.md#cancellations. */
export class CrossingCancellations {
  readonly #parts: CrossingCancellationsParts;
  readonly #senders = new WeakMap<Cursor, WeakMap<Replicator, CancellationSender>>();
  /** The cursors and clusters whose page is being stored. */
  readonly #receiving = new Set<string>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(parts: CrossingCancellationsParts) {
    this.#parts = parts;
  }

  /** Call when there may be cancellations to send. */
  wake(): void {
    if (!this.#isClosed) this.#timer ??= this.#parts.clock.after(this.#parts.snapshotIntervalMs / 2, () => this.#tick());
  }

  async received(remote: Replicator, { subscription, cancelled = [], cancelledUpTo, confirmedUpTo }: Update): Promise<void> {
    const { log, cancellations } = this.#parts;
    const cursor = log.cursors.get(subscription);
    // Without a response, the sender repeats its page until an update has created the subscription.
    if (cursor === undefined || !(subscription === deadLetterCursor || isSubscriptionCursor(cursor))) return;
    if (confirmedUpTo !== undefined) this.#senderOf(cursor, remote).confirmed(confirmedUpTo);
    const key = JSON.stringify([subscription, remote.remoteCluster]);
    if (cancelledUpTo === undefined || !cancellations.isSupported || this.#receiving.has(key)) return;
    this.#receiving.add(key);
    try {
      const messages = await this.#find(cancelled);
      if (!this.#isClosed && log.cursors.get(subscription) === cursor) await cancellations.cancel(subscription, messages);
    } finally {
      this.#receiving.delete(key);
    }
    if (!this.#isClosed) await remote.sendMarker(encodeMarker({ kind: 'update', subscription, confirmedUpTo: cancelledUpTo }), beforeAll);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #senderOf(cursor: Cursor, remote: Replicator): CancellationSender {
    const ofCursor = this.#senders.getOrInsertComputed(cursor, () => new WeakMap());
    return ofCursor.getOrInsertComputed(remote, () => new CancellationSender(this.#parts, cursor, remote));
  }

  #tick(): void {
    const { log, replicators } = this.#parts;
    this.#timer = undefined;
    for (const cursor of log.cursors.values()) {
      if (!cursor.properties.has(lastCancellationKey) || !(cursor.name === deadLetterCursor || isReplicated(cursor))) continue;
      for (const remote of replicators.values()) {
        const sender = this.#senderOf(cursor, remote);
        sender.send();
        if (!sender.isDone) this.wake();
      }
    }
  }

  /** The local messages. The key index finds those of other clusters by their source positions. */
  async #find(cancelled: readonly CancelledMessage[]): Promise<Cancelled[]> {
    const { log, clusterName, cancellations } = this.#parts;
    const keyOf = (origin: string, source: string, publishTimeMs: number): string => `${source} ${publishTimeMs} ${origin}`;
    const wanted = Map.groupBy(cancelled, ({ origin, position, publishTimeMs }) => keyOf(origin, positionText(position as Position), publishTimeMs));
    const found: Cancelled[] = [];
    const take = (entry: StoredEntry | undefined): void => {
      const metadata = entry && messageIn(entry)?.metadata;
      if (entry === undefined || metadata === undefined) return;
      const { replicatedFrom, publishTimeMs, messagesInBatch: size = 0 } = metadata;
      const source = replicatedFrom === undefined ? positionText(entry.position) : (sourcePositionOf(metadata)?.join(':') ?? '');
      const key = keyOf(replicatedFrom ?? clusterName, source, publishTimeMs);
      for (const { batchIndex: index, isJob = false } of wanted.get(key) ?? [])
        if (index === undefined || index < size)
          found.push({ ref: { ...entry.position, ...(index !== undefined && { batch: { index, size } }) }, isJob });
      wanted.delete(key);
    };
    const sources = new Set<string>();
    for (const [key, [{ origin, position }]] of [...wanted] as [string, [CancelledMessage]][]) {
      if (origin !== clusterName) sources.add(positionText(position as Position));
      else {
        take(log.ledger((position as Position).ledgerId) && (await log.readOne(position as Position)));
        wanted.delete(key);
      }
    }
    if (sources.size === 0) return found;
    const filter = { required: [Array.from(sources, (source) => [`.${sourcePositionKey}`, source] as const)] };
    const search = { filter, after: log.beforeFirst, upTo: log.lastConfirmed, isBackward: true };
    for await (const { entries } of walkLog({ log, index: cancellations.index }, search, sources.size)) {
      for (const entry of entries) take(entry);
      if (wanted.size === 0 || this.#isClosed) break;
    }
    return found;
  }
}
