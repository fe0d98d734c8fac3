import type { Position } from '@daybook/proto';
import { recentValues } from '@daybook/runtime/internal';
import type { Delivery, MessageIds } from '../../common/contract/topic.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import { withAllIndexes } from './message-ids.ts';

/** A partial acknowledgement of an older batch is dropped. The client's acknowledgement of the whole batch still applies. */
const batchesMax = 2000;

/**
 * By default, Pulsar's clients acknowledge a batch only once the application has acknowledged every message in it, also those that they
 * skipped. So a filtered subscription gets batches of only the matching messages, and this translates between their indexes.
 */
export class CondensedBatches {
  /** The stored index of each message that the client has got, and the stored size. No indexes: the batch went out unchanged. */
  readonly #batches = recentValues<{ readonly indexes: readonly number[]; readonly batchSize: number }>(batchesMax);

  /** The delivery as the client is to see it. */
  condense(delivery: Delivery): Delivery {
    const { entry, message, condensed, acknowledgedIndexes, redeliveryCount, messagesCount } = delivery;
    if (message?.metadata.messagesInBatch === undefined) return delivery;
    this.#batches.set(positionText(entry.position), { indexes: condensed?.indexes ?? [], batchSize: message.metadata.messagesInBatch });
    if (condensed === undefined) return delivery;
    const acknowledged = new Set(acknowledgedIndexes);
    return {
      entry: { position: entry.position, payload: condensed.payload },
      message: { ...message, metadata: { ...message.metadata, messagesInBatch: condensed.indexes.length } },
      acknowledgedIndexes: condensed.indexes.flatMap((stored, index) => (acknowledged.has(stored) ? index : [])),
      redeliveryCount,
      messagesCount,
    };
  }

  /** Undefined unless the client has got a condensed batch there. */
  sizeOf(position: Position): number | undefined {
    return this.#batches.get(positionText(position))?.indexes.length || undefined;
  }

  /** Undefined for part of a batch that this connection has not delivered, whose indexes may mean other messages. */
  stored(id: MessageIds): MessageIds | undefined {
    if (id.batchIndexes === undefined || id.batchIndexes[0] === -1) return id;
    const { indexes, batchSize } = this.#batches.get(positionText(id)) ?? {};
    if (indexes === undefined || indexes.length === 0) return indexes && id;
    const { ledgerId, entryId, batchIndexes = [] } = withAllIndexes(id, indexes.length);
    return { ledgerId, entryId, batchSize, batchIndexes: batchIndexes.flatMap((index) => indexes[index] ?? []) };
  }
}
