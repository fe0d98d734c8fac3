import { partitionIn } from '../messages/message-ids.ts';

/** The broker's notice of a seek or reset. `partition` is -1 for a plain topic. */
export interface ResetNotice {
  readonly topic: string;
  readonly partition: number;
}

/** Tells which messages a consumer received before a reset of their partition. Acknowledging those would cancel their replay. */
export class Resets {
  count = 0;
  readonly #hasSeveralTopics: boolean;
  /** The count after the last reset of all partitions, and of single ones. */
  #ofAll = 0;
  readonly #byPartition = new Map<string, number>();

  constructor(hasSeveralTopics: boolean) {
    this.#hasSeveralTopics = hasSeveralTopics;
  }

  addAll(): void {
    this.#ofAll = ++this.count;
    this.#byPartition.clear();
  }

  add({ topic, partition }: ResetNotice): void {
    this.#byPartition.set(this.#keyOf(topic, partition), ++this.count);
  }

  /** Whether the message's partition was reset after {@link count} had this value. */
  affects(message: { readonly id: string; readonly topic?: string }, sinceCount: number): boolean {
    if (sinceCount === this.count) return false;
    return sinceCount < (this.#byPartition.get(this.#keyOf(message.topic, partitionIn(message.id))) ?? this.#ofAll);
  }

  isFrom(message: { readonly id: string; readonly topic?: string }, { topic, partition }: ResetNotice): boolean {
    return this.#keyOf(message.topic, partitionIn(message.id)) === this.#keyOf(topic, partition);
  }

  #keyOf(topic: string | undefined, partition: number): string {
    return `${partition} ${this.#hasSeveralTopics ? topic : ''}`;
  }
}
