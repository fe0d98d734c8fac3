import { producerNameOwner } from '../../common/contract/users.ts';
import { evictFairly } from './fair-eviction.ts';

/** Bounds the names of a topic's producers. A short name counts as 100 characters, which allows about 10,000 producers. */
const weightMax = 1024 * 1024;
const weightOf = (name: string): number => Math.max(100, name.length);
/** Evicting many producers at once keeps the cost per producer constant. */
const evictionSlack = weightMax / 16;

interface KnownProducer {
  /** The highest sequence id that was given to the log; as signed numbers, as Pulsar's clients count. */
  published: bigint;
  /** The highest one that is stored; undefined: none that we know of. */
  stored: bigint | undefined;
  isConnected: boolean;
  idleSinceMs: number;
}

/**
 * Which messages of which producers are stored, by the highest sequence id of each name: producers count upwards, so that a message with no higher one was sent before.
 * What was given to the log and is not confirmed is known as well, and counts for nobody but those who send it again meanwhile. Pure: the time is an argument.
 */
export class Deduplication {
  readonly #inactiveMs: number;
  /** The longest idle first, but for connected ones. */
  readonly #producers = new Map<string, KnownProducer>();
  #weight = 0;
  /** What the log has to confirm, in order: whose, and up to which sequence id. Undefined: published before anybody counted. */
  readonly #underWay: ({ readonly producer: KnownProducer; readonly sequenceId: bigint } | undefined)[] = [];

  constructor(inactiveMs: number) {
    this.#inactiveMs = inactiveMs;
  }

  /** The log will confirm so many appends first that count for nobody. */
  begin(underWayCount: number): void {
    for (let i = 0; i < underWayCount; i++) this.#underWay.push(undefined);
  }

  connected(producerName: string, nowMs: number): void {
    const producer = this.#producers.get(producerName);
    if (producer === undefined) return;
    if (!producer.isConnected && nowMs - producer.idleSinceMs >= this.#inactiveMs) this.#forget(producerName);
    else producer.isConnected = true;
  }

  disconnected(producerName: string, nowMs: number): void {
    const producer = this.#producers.get(producerName);
    if (producer === undefined) return;
    producer.isConnected = false;
    producer.idleSinceMs = nowMs;
    this.#producers.delete(producerName);
    this.#producers.set(producerName, producer);
  }

  /** Undefined when nothing is known of it. */
  lastSequenceId(producerName: string): bigint | undefined {
    return this.#producers.get(producerName)?.published;
  }

  /** Whether a message with this sequence id, of a batch its highest, was published before. */
  isDuplicate(producerName: string, sequenceId: bigint): boolean {
    const producer = this.#producers.get(producerName);
    return producer !== undefined && BigInt.asIntN(64, sequenceId) <= producer.published;
  }

  /** The next append is a message of this producer, of a batch with its highest sequence id. */
  published(producerName: string, sequenceId: bigint): void {
    const signed = BigInt.asIntN(64, sequenceId);
    let producer = this.#producers.get(producerName);
    if (producer === undefined) {
      producer = { published: signed, stored: undefined, isConnected: true, idleSinceMs: 0 };
      this.#add(producerName, producer);
    }
    // It may have connected before deduplication was enabled.
    producer.isConnected = true;
    // A chunked message can complete after a later message.
    if (signed > producer.published) producer.published = signed;
    this.#underWay.push({ producer, sequenceId: producer.published });
  }

  /** The log confirmed the oldest `count` appends. */
  stored(count: number): void {
    for (const append of this.#underWay.splice(0, count)) if (append !== undefined) append.producer.stored = append.sequenceId;
  }

  /** A message that was found in the log, or in a snapshot. */
  found(producerName: string, sequenceId: bigint, nowMs: number): void {
    const signed = BigInt.asIntN(64, sequenceId);
    const producer = this.#producers.get(producerName);
    if (producer === undefined) this.#add(producerName, { published: signed, stored: signed, isConnected: false, idleSinceMs: nowMs });
    else if (producer.stored === undefined || signed > producer.stored) {
      producer.stored = signed;
      producer.published = signed;
    }
  }

  /** Whether it would recognise a repeat of any producer. */
  hasProducers(nowMs: number): boolean {
    return this.#producers.values().some(({ isConnected, idleSinceMs }) => isConnected || nowMs - idleSinceMs < this.#inactiveMs);
  }

  /** What is stored, by producer. Those that were idle for too long are forgotten. */
  snapshot(nowMs: number): Map<string, bigint> {
    const stored = new Map<string, bigint>();
    for (const [name, producer] of this.#producers) {
      if (!producer.isConnected && nowMs - producer.idleSinceMs >= this.#inactiveMs) this.#forget(name);
      else if (producer.stored !== undefined) stored.set(name, producer.stored);
    }
    return stored;
  }

  #add(producerName: string, producer: KnownProducer): void {
    this.#producers.set(producerName, producer);
    this.#weight += weightOf(producerName);
    if (this.#weight <= weightMax + evictionSlack) return;
    const holdings = [...this.#producers]
      .sort(([, a], [, b]) => Number(a.isConnected) - Number(b.isConnected))
      .map(([name]) => ({ name, owner: producerNameOwner(name), weight: weightOf(name) }));
    for (const name of evictFairly(holdings, weightMax)) this.#forget(name);
  }

  #forget(producerName: string): void {
    if (this.#producers.delete(producerName)) this.#weight -= weightOf(producerName);
  }
}
