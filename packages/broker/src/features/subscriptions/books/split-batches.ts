import type { EntryId, Position } from '@daybook/proto';
import { batchMessagesMax } from '@daybook/proto';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Consumer } from '../base/consumer.ts';
import { PositionMap } from '../base/position-map.ts';
import type { ReadyMessages } from '../base/ready-messages.ts';
import { Unacked, type UnackedOwner } from './unacked.ts';

/** Tracking more messages one by one would hold the event loop. Those of a larger batch are redelivered together, as in Pulsar. */
export const splitMessagesMax = 10_000;

/** Each message of a batch gets a position of its own, so that the structures made for entries can track it. */
export function messageKey({ ledgerId, entryId }: Position, index: number): Position {
  return { ledgerId, entryId: (entryId * batchMessagesMax + index) as EntryId };
}

/** The position under which its level tracks a message or a whole entry. */
export function keyOf({ ledgerId, entryId, batch }: MessageRef): Position {
  return batch === undefined ? { ledgerId, entryId } : messageKey({ ledgerId, entryId }, batch.index);
}

function entryOf({ ledgerId, entryId }: Position): Position {
  return { ledgerId, entryId: Math.floor(entryId / batchMessagesMax) as EntryId };
}

/** The indexes of a batch without the given ones, ascending. */
export function indexesExcept(size: number, indexes: readonly number[]): number[] {
  const isExcluded = new Uint8Array(size);
  for (const index of indexes) isExcluded[index] = 1;
  const others: number[] = [];
  for (let index = 0; index < size; index++) if (isExcluded[index] === 0) others.push(index);
  return others;
}

export interface SplitBatch {
  readonly size: number;
  /** Indexes of the unacknowledged messages: held, waiting, ready or on their way to a dead-letter topic. */
  readonly open: Set<number>;
  /** Some of them are in no such state, so the entry has to be read again. */
  hasUnread: boolean;
  /** The key gate keeps the messages' keys here, or only one if they are all the same. */
  keys?: readonly (string | undefined)[];
}

export interface SplitBatchesOwner {
  /** A message of this entry can be delivered. */
  ready(entry: Position): void;
  /** These are as in {@link UnackedOwner}. */
  released(ref: MessageRef): void;
  failed(ref: MessageRef, failure: Parameters<UnackedOwner['failed']>[1]): void;
  timedOut(ref: MessageRef, holder: Consumer, key: string | undefined): void;
}

/**
 * Batches whose messages are tracked one by one, each with its own holder, delay and redelivery count. A batch is split
 * only when its messages part ways, for example when one fails; until then it costs no more than a single message.
 */
export class SplitBatches {
  readonly batches = new PositionMap<SplitBatch>();
  /** By {@link messageKey}. */
  readonly messages: Unacked;

  constructor(owner: SplitBatchesOwner) {
    this.messages = new Unacked(
      {
        released: (key, holder) => {
          holder.release(1);
          owner.released(this.refOf(key));
        },
        failed: (key, failure) => owner.failed(this.refOf(key), failure),
        timedOut: (position, holder, key) => owner.timedOut(this.refOf(position), holder, key),
      },
      entryOf,
    );
    this.messages.redelivery.serveFrom(new ReadyKeys(owner));
  }

  refOf(key: Position): MessageRef {
    const { ledgerId, entryId } = entryOf(key);
    return { ledgerId, entryId, batch: { index: key.entryId % batchMessagesMax, size: this.batches.get({ ledgerId, entryId })?.size ?? 0 } };
  }

  /** Starts tracking these messages. */
  add(position: Position, batch: SplitBatch, redeliveryCount: number): void {
    this.batches.set(position, batch);
    if (redeliveryCount > 0) for (const index of batch.open) this.messages.redelivery.setCount(messageKey(position, index), redeliveryCount);
  }

  readyIndexes(position: Position, countMax = Number.POSITIVE_INFINITY): number[] {
    const { redelivery } = this.messages;
    const indexes: number[] = [];
    for (const index of this.batches.get(position)?.open ?? []) {
      if (indexes.length >= Math.min(countMax, redelivery.readyCount)) break;
      if (redelivery.isReady(messageKey(position, index))) indexes.push(index);
    }
    return indexes;
  }

  forgetMessage(position: Position, index: number): void {
    if (this.batches.get(position)?.open.delete(index)) this.messages.forget(messageKey(position, index));
  }

  forget(position: Position): void {
    for (const index of this.batches.delete(position)?.open ?? []) this.messages.forget(messageKey(position, index));
  }
}

/** The ready messages. They need no order here, because their entries queue up with all other entries. */
class ReadyKeys extends PositionMap<true> implements ReadyMessages {
  readonly #owner: SplitBatchesOwner;

  constructor(owner: SplitBatchesOwner) {
    super();
    this.#owner = owner;
  }

  get isTracking(): boolean {
    return this.size > 0;
  }

  add(key: Position): void {
    this.set(key, true);
    this.#owner.ready(entryOf(key));
  }

  take(key: Position): boolean {
    return this.delete(key) === true;
  }

  forget(key: Position): void {
    this.delete(key);
  }

  firstRun(): undefined {}
}
