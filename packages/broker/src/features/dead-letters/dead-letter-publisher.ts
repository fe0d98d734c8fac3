import type { Features } from '@daybook/metadata/internal';
import {
  type EntryId,
  encodeMessage,
  murmur3,
  type Position,
  parseTopicName,
  partitionedTopicOf,
  partitionOf,
  type StoredMessage,
  type TopicName,
} from '@daybook/proto';
import { sourcePositionKey } from '@daybook/proto/internal';
import type { Clock } from '@daybook/runtime';
import { recentValues } from '@daybook/runtime/internal';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { StoredSchemas } from '../../cluster/schemas/stored-schemas.ts';
import type { PartitionedTopics } from '../../common/contract/broker.ts';
import type { DeadLetterPublisher, Letter, Sender } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller, LoadedTopic, TopicProducer } from '../../common/contract/topic.ts';
import { qualifiedUuid } from '../../common/payloads/chunks.ts';
import {
  defaultDeadLetterTopic,
  firstLetterIn,
  markedProperties,
  movedUuid,
  originIn,
  originSubscriptionOf,
  originTopicOf,
} from '../../common/payloads/letter-format.ts';
import { allAccepted, type EncodedMessage, publishAll } from '../../common/rules/publish-all.ts';
import { activeSegments, segmentHashOf } from '../../common/rules/segment-layout.ts';
import { type ClusterReach, withSourceClusters } from './letter-clusters.ts';
import { withTargetSchemas } from './letter-schemas.ts';
import { expectRedriven } from './redriven-jobs.ts';

const itself: Caller = { role: undefined, address: '' };

/** How far back a target is searched for messages that were in flight. */
const letterEntriesLookedAtMax = 10_000;
const epochsMax = 10_000;

export interface LocalDeadLetterPublisherParts {
  readonly clock: Clock;
  load(name: TopicName, options: { create: boolean }): Promise<LoadedTopic>;
  /** Clients need permissions, so one subscription must not write into the default dead-letter topic of another. */
  readonly isAuthorizing?: boolean | undefined;
}

/** Dead letters for topics that this broker serves, or can take over. */
export class LocalDeadLetterPublisher implements DeadLetterPublisher {
  readonly #parts: LocalDeadLetterPublisherParts;
  /** The senders with a send in progress. A sender that timed out must not search the target before that has ended. */
  readonly #sending = new Set<string>();
  /** The epoch of each sender that has recently searched a target. */
  readonly #epochs = recentValues<number>(epochsMax);

  constructor(parts: LocalDeadLetterPublisherParts) {
    this.#parts = parts;
  }

  async arrived(
    target: TopicName,
    sender: Sender,
    wanted: ReadonlySet<string>,
    { cancels }: { cancels?: boolean | undefined } = {},
  ): Promise<ReadonlySet<string>> {
    const key = this.#admit(target, sender);
    this.#epochs.set(key, sender.epoch ?? 0);
    const topic = await this.#existing(target);
    const found = new Set<string>();
    if (topic === undefined || target.domain === 'non-persistent') return found;
    if (topic.storage.log.hasAppendsInDoubt) throw topicErrors.UNAVAILABLE(target.full, 'messages that timed out may still be stored');
    for (const position of newestPositions(topic, letterEntriesLookedAtMax)) {
      const message = (await topic.storage.readUncommitted(position))?.message;
      const origin = message && originIn(message, sender);
      if (message === undefined || origin === undefined || !wanted.has(origin)) continue;
      found.add(origin);
      if (cancels) await topic.storage.cancelMoved(position, message, sender);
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
    if (this.#parts.isAuthorizing) await checkNotTaken(this.#parts.clock, topic, sender);
    if (!isDeadLetter) checkSubscriptionsExist(topic, letters);
    if (target.domain === 'persistent' && letters.some(({ message }) => message.metadata.jobId !== undefined))
      await expectRedriven(topic.storage.log);
    const encodeAll = (producer: TopicProducer): EncodedMessage[] =>
      letters.map((letter) => encoded(producer, letter, sender, this.#parts.clock.wallMs()));
    // Only the log's own timeout applies: a retry searches the topic, and must find every letter that will ever arrive.
    const outcomes = await publishAll(topic, {
      options: { producerName: undefined, forwards: isDeadLetter ? 'dead-letters' : 'redrive', caller: itself },
      messages: (producer) => allAccepted(producer, encodeAll(producer)),
      encode: (message) => message,
      stopsAtError: true,
    });
    const redriven = outcomes.flatMap((position, index) => {
      if (position instanceof Error) throw position;
      const { message } = letters[index] as Letter;
      const onlyFor = isDeadLetter ? undefined : originSubscriptionOf(message);
      return onlyFor === undefined ? [] : { position, onlyFor, message };
    });
    if (redriven.length > 0 && target.domain === 'persistent') await topic.storage.passRedriven(redriven);
  }

  async #existing(name: TopicName): Promise<LoadedTopic | undefined> {
    try {
      return await this.#parts.load(name, { create: false });
    } catch (error) {
      if (topicErrors.NOT_FOUND.is(error)) return undefined;
      throw error;
    }
  }
}

export interface ClusterDeadLetterPublisherParts {
  readonly cluster: ClusterCalls;
  readonly partitioned: Pick<PartitionedTopics, 'find'>;
  readonly schemas: StoredSchemas;
  readonly replication?: ClusterReach | undefined;
  readonly features: Pick<Features, 'supports'>;
}

/** Dead letters for any topic, whichever broker serves it. */
export class ClusterDeadLetterPublisher implements DeadLetterPublisher {
  readonly #parts: ClusterDeadLetterPublisherParts;

  constructor(parts: ClusterDeadLetterPublisherParts) {
    this.#parts = parts;
  }

  async arrived(
    target: TopicName,
    sender: Sender,
    wanted: ReadonlySet<string>,
    { cancels }: { cancels?: boolean | undefined } = {},
  ): Promise<ReadonlySet<string>> {
    const place = await this.#placeOf(target, sender);
    return new Set(await this.#at(place).call('topic', 'findLetters', { sender, wanted: [...wanted], cancels }));
  }

  async send(target: TopicName, sender: Sender, letters: readonly Letter[]): Promise<void> {
    const place = await this.#placeOf(target, sender);
    const narrowed = await withSourceClusters(this.#parts.replication, place, sender, letters);
    const ready = await withTargetSchemas(this.#parts.schemas, place, sender, narrowed);
    const keepsIds = this.#parts.features.supports('jobIds');
    const entries = ready.map(({ message }) => encodeMessage(keepsIds ? message : withoutJobId(message)).toString('base64'));
    await this.#at(place).call('topic', 'storeLetters', { sender, positions: ready.map(({ position }) => position), entries });
  }

  async homeOf(origin: TopicName, key: string): Promise<TopicName> {
    const whole = partitionedTopicOf(origin);
    const layout = (await this.#parts.partitioned.find(whole))?.layout;
    const active = layout === undefined ? [] : activeSegments(layout);
    if (active.some(({ segmentId }) => segmentId === origin.partition)) return origin;
    const hash = segmentHashOf(key);
    const heir = active.find(({ hashRange }) => hashRange.start <= hash && hash <= hashRange.end);
    return heir === undefined ? origin : partitionOf(whole, heir.segmentId);
  }

  /** The letters of one sender go to one partition, where a retry finds them. */
  async #placeOf(target: TopicName, { topicName }: Sender): Promise<TopicName> {
    const whole = partitionedTopicOf(target);
    const topic = await this.#parts.partitioned.find(whole);
    const hash = murmur3(Buffer.from(topicName));
    if (topic?.layout === undefined) return topic === undefined || target !== whole ? target : partitionOf(target, hash % topic.partitions);
    // The segment that a letter came from may be sealed by now.
    const ids = activeSegments(topic.layout).map(({ segmentId }) => segmentId);
    return ids.includes(target.partition ?? -1) ? target : partitionOf(whole, ids[hash % ids.length] as number);
  }

  /** A call is never repeated here. After a failure some letters may be stored, and the sender searches for them first. */
  #at(name: TopicName): ReturnType<ClusterCalls['at']> {
    return this.#parts.cluster.at({ name }, {}, { patienceMs: 0 });
  }
}

/**
 * Subscription `billing` of `orders-eu` has the same default as `eu-billing` of `orders`. The latter needs a permission
 * for it (front-ends/websocket/session-rules.ts). The former needs none, and is refused here if the letters are the other's.
 */
async function checkNotTaken(clock: Clock, target: LoadedTopic, { topicName, subscription }: Sender): Promise<void> {
  const name = partitionedTopicOf(target.name).full;
  if (subscription === undefined || defaultDeadLetterTopic(parseTopicName(topicName), subscription) !== name) return;
  const last = await target.storage.examine('latest', 1);
  const letter = last?.message && (await firstLetterIn({ clock, owner: target.name.tenant }, last.entry.position, last.message));
  const source = letter && originTopicOf(letter);
  const other = letter && originSubscriptionOf(letter);
  if (source === undefined || other === undefined || other.length <= subscription.length) return;
  if (defaultDeadLetterTopic(source, other) === name) throw topicErrors.DEAD_LETTERS_TAKEN(name, other, partitionedTopicOf(source).full);
}

function withoutJobId({ metadata: { jobId: _, ...metadata }, ...message }: StoredMessage): StoredMessage {
  return { ...message, metadata };
}

/** A redriven message that no subscription gets would be lost. */
function checkSubscriptionsExist({ name, subscriptionNames }: LoadedTopic, letters: readonly Letter[]): void {
  const missing = letters.map(({ message }) => originSubscriptionOf(message)).find((one) => one !== undefined && !subscriptionNames.includes(one));
  if (missing !== undefined) throw topicErrors.MESSAGE_INVALID(`its subscription ${missing} no longer exists on ${name.full}: create it again`);
}

/** A letter keeps all of its metadata, except for its delivery delay, its transaction, its idempotency key, a marker type, a chunk's uuid and its cluster. */
function encoded(producer: TopicProducer, letter: Letter, sender: Sender, publishTimeMs: number): EncodedMessage {
  const { metadata, payload } = letter.message;
  const { deliverAtMs: _, highestSequenceId: __, transactionMostBits: _most, transactionLeastBits: _least, markerType: _marker, ...kept } = metadata;
  if (kept.chunkId !== undefined) kept.uuid = movedUuid(qualifiedUuid(kept), sender);
  // Replicators skip entries with `replicatedFrom`, and the letter must also reach the original message's cluster.
  if (kept.replicatedFrom !== undefined && kept.replicateTo.length > 0) kept.replicateTo = [...new Set([...kept.replicateTo, kept.replicatedFrom])];
  delete kept.replicatedFrom;
  delete kept.idempotencyDigest;
  delete kept.onlyForSubscription;
  const failed = sender.subscription === undefined ? originSubscriptionOf(letter.message) : undefined;
  if (failed !== undefined) kept.onlyForSubscription = failed;
  const properties = markedProperties(letter, sender).filter(({ key }) => key !== sourcePositionKey);
  const facts = { ...kept, properties, producerName: producer.producerName, sequenceId: producer.nextSequenceId(), publishTimeMs };
  return { entry: encodeMessage({ metadata: facts, payload }), facts };
}

/** Backwards from the end. */
function* newestPositions(topic: LoadedTopic, countMax: number): Generator<Position> {
  let left = countMax;
  for (const { ledgerId, entries } of topic.storage.log.ledgers().reverse()) {
    for (let entry = entries - 1; entry >= 0; entry--) {
      if (left-- === 0) return;
      yield { ledgerId, entryId: entry as EntryId };
    }
  }
}
