import { comparePositions, type Position, type StoredMessage } from '@daybook/proto';
import { recentValues } from '@daybook/runtime/internal';
import { isPlainBatch } from '../../common/codecs/decompress.ts';
import type { CondensedBatch, Delivery, MessageIds } from '../../common/contract/topic.ts';
import type { Work } from '../../common/contract/work.ts';
import { batchOfOnly } from '../../common/payloads/rebuilt-batch.ts';
import { indexesExcept } from '../../features/subscriptions/base/batch-indexes.ts';
import { type Cursor, positionText } from '../../storage/managed-ledger-api.ts';
import type { BatchHistory } from './batch-history.ts';
import { withAllIndexes } from './message-ids.ts';

/** A partial acknowledgement of an older batch may be dropped. The client's acknowledgement of the whole batch still applies. */
const batchesMax = 2000;

export interface CondensedBatchesParts {
  readonly work: Work;
  readonly cursor: Cursor;
  readonly history: BatchHistory;
  /** A change of the filter ends the session. */
  readonly isFiltered: boolean;
  mayThin(): boolean;
}

interface SentBatch {
  /** The stored index of each message that the client has got. None: the batch went out unchanged. */
  readonly indexes: readonly number[];
  /** The stored size. */
  readonly batchSize: number;
  /** Set if acknowledged messages were left out. `again`: the client may have an earlier delivery with other indexes. */
  readonly thinned?: 'first' | 'again' | undefined;
}

/**
 * By default, Pulsar's clients acknowledge a batch only once the application has acknowledged every message in it, also those that they
 * skipped. So a durable subscription's batches are *condensed* to the messages that match its filter, or *thinned* to the unacknowledged
 * ones, and this translates between their indexes.
 */
export class CondensedBatches {
  readonly #parts: CondensedBatchesParts;
  readonly #batches = recentValues<SentBatch>(batchesMax);

  constructor(parts: CondensedBatchesParts) {
    this.#parts = parts;
  }

  /** Whether any of these needs {@link thin}. */
  needThinning(deliveries: readonly Delivery[]): boolean {
    return deliveries.some((delivery) => this.#hasHoles(delivery));
  }

  /** The delivery as the client is to see it. */
  condense(delivery: Delivery): Delivery {
    const { entry, message, condensed } = delivery;
    const batchSize = message?.metadata.messagesInBatch;
    if (batchSize === undefined || (batchSize === 1 && !this.#parts.isFiltered)) return delivery;
    this.#batches.set(positionText(entry.position), { indexes: condensed?.indexes ?? [], batchSize });
    return condensed === undefined ? delivery : withOnly(delivery, condensed);
  }

  /** Like {@link condense}. The parts of a batch with different redelivery counts become one delivery. */
  async thin(deliveries: readonly Delivery[]): Promise<Delivery[]> {
    const thinned: Delivery[] = [];
    for (let from = 0, end = 1; from < deliveries.length; from = end++) {
      const { position } = (deliveries[from] as Delivery).entry;
      while (end < deliveries.length && comparePositions((deliveries[end] as Delivery).entry.position, position) === 0) end++;
      const parts = deliveries.slice(from, end);
      const whole = await this.#thinned(parts);
      thinned.push(...(whole === undefined ? parts.map((part) => this.condense(part)) : [whole]));
    }
    return thinned;
  }

  /** Undefined unless the client has got a batch with fewer messages there. */
  sizeOf(position: Position): number | undefined {
    return this.#batches.get(positionText(position))?.indexes.length || undefined;
  }

  /** Undefined for part of a batch whose indexes may mean other messages. A client names the size of its batch in a transaction. */
  stored(id: MessageIds, { isInTransaction = false } = {}): MessageIds | undefined {
    if (id.batchIndexes === undefined || id.batchIndexes[0] === -1) return id;
    const { history, isFiltered } = this.#parts;
    history.acknowledgedByIndex();
    const sent = this.#batches.get(positionText(id));
    if (sent === undefined) return isFiltered || history.mayBeThinned(id) ? undefined : id;
    const { indexes, batchSize, thinned } = sent;
    if (indexes.length === 0) return id;
    const fits = (id.restFrom ?? id.batchSize) === indexes.length;
    if (thinned !== undefined && !(fits && (thinned === 'first' || isInTransaction))) return undefined;
    const { ledgerId, entryId, batchIndexes = [] } = withAllIndexes(id, indexes.length);
    return { ledgerId, entryId, batchSize, batchIndexes: batchIndexes.flatMap((index) => indexes[index] ?? []) };
  }

  #hasHoles({ acknowledgedIndexes, condensed, messagesCount, entry, message }: Delivery): boolean {
    if (acknowledgedIndexes.length === 0 || condensed?.indexes.length === messagesCount) return false;
    return message !== undefined && isPlainBatch(message) && this.#parts.history.wantsThinned(entry.position) && this.#parts.mayThin();
  }

  /** The client will acknowledge the whole entry, so the parts have to bring all of its unacknowledged messages. */
  async #thinned(parts: readonly Delivery[]): Promise<Delivery | undefined> {
    const { work, cursor, history } = this.#parts;
    const first = parts[0] as Delivery;
    if (!this.#hasHoles(first)) return undefined;
    const { position } = first.entry;
    const message = first.message as StoredMessage;
    const batchSize = message.metadata.messagesInBatch as number;
    const brought = new Set(parts.flatMap(({ acknowledgedIndexes }) => indexesExcept(batchSize, acknowledgedIndexes)));
    if (!cursor.unacknowledgedPart(position, batchSize, { countMax: batchSize }).every((index) => brought.has(index))) return undefined;
    const indexes = [...brought].sort((one, other) => one - other);
    const payload = await batchOfOnly(work, message, indexes);
    if (payload === undefined) return undefined;
    this.#batches.set(positionText(position), { indexes, batchSize, thinned: history.mayBeThinned(position) ? 'again' : 'first' });
    history.thinned(position);
    const redeliveryCount = parts.reduce((min, part) => Math.min(min, part.redeliveryCount), first.redeliveryCount);
    return withOnly({ entry: first.entry, message, acknowledgedIndexes: [], redeliveryCount, messagesCount: indexes.length }, { payload, indexes });
  }
}

function withOnly({ entry, message, acknowledgedIndexes, redeliveryCount, messagesCount }: Delivery, { payload, indexes }: CondensedBatch): Delivery {
  const acknowledged = new Set(acknowledgedIndexes);
  return {
    entry: { position: entry.position, payload },
    message: message && { ...message, metadata: { ...message.metadata, messagesInBatch: indexes.length } },
    acknowledgedIndexes: indexes.flatMap((stored, index) => (acknowledged.has(stored) ? index : [])),
    redeliveryCount,
    messagesCount,
  };
}
