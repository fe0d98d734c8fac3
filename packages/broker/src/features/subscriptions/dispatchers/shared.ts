import type { ReadEntry } from '../../../common/contract/topic.ts';
import { chunkedMessageKey, isLeadingChunk } from '../../../common/payloads/chunks.ts';
import type { Consumer } from '../base/consumer.ts';
import { ReadyQueue } from '../base/ready-messages.ts';
import type { Dispatcher } from './dispatcher.ts';

/** Bounds the chunked messages whose producers died before the last chunk. */
const chunkedMax = 1000;

/** Consumers of one priority level and whose turn it is. */
interface Level {
  readonly priorityLevel: number;
  readonly consumers: Consumer[];
  nextIndex: number;
}

/** Any number of consumers, one message each in turn; a level gets messages only while nobody of a lower level number has room. */
export class SharedDispatcher implements Dispatcher {
  readonly type = 'Shared';
  readonly isOrdered = false;
  readonly ready = new ReadyQueue();
  readonly activeConsumer = undefined;
  readonly #levels: Level[] = [];
  #consumers: readonly Consumer[] | undefined;
  /** The consumer of each chunked message in progress, by uuid: it needs all chunks. */
  readonly #chunked = new Map<string, Consumer>();
  /** The next entry is a chunk for this consumer, so nothing is read until it has room. */
  #awaited: Consumer | undefined;

  get consumers(): readonly Consumer[] {
    this.#consumers ??= ([] as Consumer[]).concat(...this.#levels.map((level) => level.consumers));
    return this.#consumers;
  }

  add(consumer: Consumer): void {
    this.#consumers = undefined;
    const { priorityLevel } = consumer;
    let index = 0;
    while (index < this.#levels.length && this.#levels[index]!.priorityLevel < priorityLevel) index++;
    const level = this.#levels[index];
    if (level?.priorityLevel === priorityLevel) level.consumers.push(consumer);
    else this.#levels.splice(index, 0, { priorityLevel, consumers: [consumer], nextIndex: 0 });
  }

  remove(consumer: Consumer): void {
    this.#consumers = undefined;
    if (this.#awaited === consumer) this.#awaited = undefined;
    for (const [uuid, owner] of this.#chunked) if (owner === consumer) this.#chunked.delete(uuid);
    const index = this.#levels.findIndex((level) => level.consumers.includes(consumer));
    const level = this.#levels[index];
    if (level === undefined) return;
    const at = level.consumers.indexOf(consumer);
    level.consumers.splice(at, 1);
    if (at < level.nextIndex) level.nextIndex--;
    if (level.nextIndex >= level.consumers.length) level.nextIndex = 0;
    if (level.consumers.length === 0) this.#levels.splice(index, 1);
  }

  countRoom(enough: number): number {
    if (this.#awaited?.roomCount === 0) return 0;
    let total = 0;
    for (const { consumers, nextIndex } of this.#levels) {
      for (let i = 0; i < consumers.length && total < enough; i++) total += consumers[(nextIndex + i) % consumers.length]!.roomCount;
    }
    return total;
  }

  next({ message }: ReadEntry): Consumer | undefined {
    this.#awaited = undefined;
    if (message?.metadata.uuid === undefined) return this.#nextInTurn();
    const uuid = chunkedMessageKey(message.metadata);
    const consumer = this.#chunked.get(uuid) ?? this.#nextInTurn();
    if (consumer === undefined || consumer.roomCount === 0) {
      this.#awaited = consumer;
      return undefined;
    }
    if (isLeadingChunk(message.metadata)) this.#chunked.set(uuid, consumer);
    else this.#chunked.delete(uuid);
    if (this.#chunked.size > chunkedMax) this.#chunked.delete(this.#chunked.keys().next().value as string);
    return consumer;
  }

  #nextInTurn(): Consumer | undefined {
    for (const level of this.#levels) {
      const { consumers } = level;
      for (let tried = 0; tried < consumers.length; tried++) {
        const consumer = consumers[level.nextIndex]!;
        level.nextIndex = level.nextIndex + 1 === consumers.length ? 0 : level.nextIndex + 1;
        if (consumer.roomCount > 0) return consumer;
      }
    }
    return undefined;
  }
}
