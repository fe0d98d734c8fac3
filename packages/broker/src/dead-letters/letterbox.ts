import { type EntryId, encodeMessage, murmur3, type Position, partitionOf, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';

import type { PartitionedTopics } from '../contract/broker.js';
import type { Letter, Letterbox, Sender } from '../contract/dead-letters.js';
import { topicErrors } from '../contract/errors.js';
import type { Schemas } from '../contract/schemas.js';
import type { Caller, ProducerSession, Topic, TopicProducer } from '../contract/topic.js';
import type { Ownership } from '../ownership/ownership.js';
import { markedProperties, originIn } from './letter-format.js';
import { withTargetSchemas } from './letter-schemas.js';

const itself: Caller = { role: undefined, address: '' };

/** How far back a target is searched for messages that were in flight. */
const letterEntriesLookedAtMax = 10_000;
const epochsMax = 10_000;

export interface LetterboxParts {
  readonly clock: Clock;
  load(name: TopicName, options: { create: boolean }): Promise<Topic>;
}

/** Dead letters for topics that this broker serves, or can take over. */
export class TopicLetterbox implements Letterbox {
  readonly #parts: LetterboxParts;
  /** The senders with a send in progress. A sender that timed out must not search the target before that has ended. */
  readonly #sending = new Set<string>();
  /** The epoch of each sender that has recently searched a target. */
  readonly #epochs = new Map<string, number>();

  constructor(parts: LetterboxParts) {
    this.#parts = parts;
  }

  async arrived(target: TopicName, sender: Sender, wanted: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const key = this.#admit(target, sender);
    if (this.#epochs.size >= epochsMax) this.#epochs.clear();
    this.#epochs.set(key, sender.epoch ?? 0);
    const topic = await this.#existing(target);
    const found = new Set<string>();
    if (topic === undefined) return found;
    for (const position of newestPositions(topic, letterEntriesLookedAtMax)) {
      const message = (await topic.storage.readUncommitted(position))?.message;
      const origin = message && originIn(message, sender);
      if (origin !== undefined && wanted.has(origin)) found.add(origin);
      if (found.size === wanted.size) break;
    }
    return found;
  }

  async send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void> {
    const key = this.#admit(target, sender);
    this.#sending.add(key);
    await this.#send(target, sender, letters).finally(() => this.#sending.delete(key));
  }

  /** Returns the key of a sender that may use the target now. */
  #admit(target: TopicName, { topicName, subscription, epoch = 0 }: Sender): string {
    const key = JSON.stringify([target.full, topicName, subscription]);
    if (this.#sending.has(key)) throw topicErrors.UNAVAILABLE(target.full, `earlier messages from ${topicName} are still being stored`);
    if (epoch < (this.#epochs.get(key) ?? 0)) throw topicErrors.UNAVAILABLE(topicName, 'it has a newer owner');
    return key;
  }

  async #send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void> {
    const isDeadLetter = sender.subscription !== undefined;
    const topic = await this.#parts.load(target, { create: isDeadLetter });
    if (isDeadLetter) await topic.storage.deadLetters.hold();
    const isEncrypted = isDeadLetter || letters.every(({ message }) => message.metadata.encryptionKeys.length > 0);
    const answers = new Answers(letters.length);
    const producer = await topic.addProducer(
      { producerName: undefined, initialSequenceId: undefined, isEncrypted, hasSchema: true, caller: itself },
      answers,
    );
    try {
      for (const [index, letter] of letters.entries()) {
        while (producer.isFull && !answers.isOver) await Promise.race([new Promise<void>((resolve) => producer.onDrain(resolve)), answers.done]);
        try {
          publish(producer, letter, sender, this.#parts.clock.wallMs());
        } catch (error) {
          // The retry has to find the earlier letters in the topic.
          answers.withdraw(letters.length - index);
          await answers.done;
          throw error;
        }
      }
      await answers.done;
    } finally {
      producer.close();
    }
  }

  async #existing(name: TopicName): Promise<Topic | undefined> {
    try {
      return await this.#parts.load(name, { create: false });
    } catch (error) {
      if (topicErrors.NOT_FOUND.is(error)) return undefined;
      throw error;
    }
  }
}

export interface ClusterLetterboxParts {
  readonly own: Letterbox;
  isLoaded(name: TopicName): boolean;
  readonly ownership: Pick<Ownership, 'owner'>;
  readonly partitioned: Pick<PartitionedTopics, 'find'>;
  readonly schemas: Schemas;
  letterboxAt(brokerId: string): Letterbox;
}

/** Dead letters for any topic, whichever broker serves it. */
export class ClusterLetterbox implements Letterbox {
  readonly #parts: ClusterLetterboxParts;

  constructor(parts: ClusterLetterboxParts) {
    this.#parts = parts;
  }

  async arrived(target: TopicName, sender: Sender, wanted: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const place = await this.#placeOf(target, sender);
    return (await this.#letterboxOf(place)).arrived(place, sender, wanted);
  }

  async send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void> {
    const place = await this.#placeOf(target, sender);
    return (await this.#letterboxOf(place)).send(place, sender, await withTargetSchemas(this.#parts.schemas, place, sender, letters));
  }

  /** Letters of one sender keep to one partition, so that what is there already is found. */
  async #placeOf(target: TopicName, { topicName }: Sender): Promise<TopicName> {
    const topic = await this.#parts.partitioned.find(target);
    return topic === undefined ? target : partitionOf(target, murmur3(Buffer.from(topicName)) % topic.partitions);
  }

  async #letterboxOf(target: TopicName): Promise<Letterbox> {
    const { own, isLoaded, ownership, letterboxAt } = this.#parts;
    if (isLoaded(target)) return own;
    const { isSelf, brokerId } = await ownership.owner(target);
    return isSelf ? own : letterboxAt(brokerId);
  }
}

/** Publishes a letter with all of its metadata, except for its delivery delay and its transaction. */
function publish(producer: TopicProducer, letter: Letter, sender: Sender, publishTimeMs: number): void {
  const { metadata, payload } = letter.message;
  const { deliverAtMs: _, highestSequenceId: __, transactionMostBits: _most, transactionLeastBits: _least, ...kept } = metadata;
  const properties = markedProperties(letter, sender);
  const facts = { ...kept, properties, producerName: producer.producerName, sequenceId: producer.nextSequenceId(), publishTimeMs };
  producer.publish(encodeMessage({ metadata: facts, payload }), facts);
}

/** Backwards from the end. */
function* newestPositions(topic: Topic, countMax: number): Generator<Position> {
  let left = countMax;
  for (const { ledgerId, entries } of [...topic.internalStats().log.ledgers].reverse()) {
    for (let entry = entries - 1; entry >= 0; entry--) {
      if (left-- === 0) return;
      yield { ledgerId, entryId: entry as EntryId };
    }
  }
}

/** Waits until all are stored. */
class Answers implements ProducerSession {
  readonly done: Promise<void>;
  isOver = false;
  #left: number;
  #resolve: () => void = () => {};
  #reject: (error: Error) => void = () => {};

  constructor(count: number) {
    this.#left = count;
    this.done = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.done.catch(() => {
      this.isOver = true;
    });
  }

  published(_first: Position, count: number): void {
    this.withdraw(count);
  }

  /** No response is awaited for so many letters any longer. */
  withdraw(count: number): void {
    this.#left -= count;
    if (this.#left === 0) this.#resolve();
  }

  publishFailed(_count: number, error: Error): void {
    this.#reject(error);
  }

  ended(): void {
    this.#reject(topicErrors.UNAVAILABLE('the dead-letter topic', 'it was unloaded or deleted'));
  }
}
