import type { TopicName } from '@daybook/proto';
import type { InitialPosition } from '../../common/contract/topic.ts';
import { idText } from '../shared/message-id-text.ts';

export interface TopicStart {
  readonly topic: TopicName;
  readonly start: InitialPosition;
}

/** Where a reader is, in the form of the parameter `messageId`. `parseReaderStart` reads it. */
export class ReaderPosition {
  readonly #isPartitioned: boolean;
  readonly #ids = new Map<number, string>();

  constructor(starts: readonly TopicStart[], isPartitioned: boolean) {
    this.#isPartitioned = isPartitioned;
    for (const { topic, start } of starts) {
      const { partition = -1 } = topic;
      if (typeof start === 'object') this.#ids.set(partition, idText(start.position, partition));
    }
  }

  get idsCount(): number {
    return this.#ids.size;
  }

  advance(partition: number, messageId: string): void {
    this.#ids.set(partition, messageId);
  }

  /** Partitions without an id, such as those that are added later, are read from their beginning. */
  get text(): string {
    return this.#isPartitioned ? ['earliest', ...this.#ids.values()].join(',') : (this.#ids.values().next().value ?? 'earliest');
  }
}
