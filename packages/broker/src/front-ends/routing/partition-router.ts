import { javaStringHash, mixed, murmur3 } from '@daybook/proto';
import type { Random } from '@daybook/runtime';
import type { Growth, PartitionedTopic } from '../../common/contract/broker.ts';
import { routingKeyOf } from '../../common/contract/idempotency.ts';

export interface RoutingParameters {
  readonly producerName: string | undefined;
  readonly hashingScheme: 'JavaStringHash' | 'Murmur3_32Hash';
  readonly isRoundRobin: boolean;
}

export interface RoutedMessage {
  readonly partitionKey?: string | undefined;
  readonly idempotencyDigest?: string | undefined;
  /** Undefined: one more than that of the message before. */
  readonly ownSequenceId?: bigint | undefined;
}

/** Sequence ids from here on are taken from the clock by `@daybook/client`, which resends a frame unchanged. */
export const clockSequenceIdMin: bigint = 10n ** 15n;

/**
 * Chooses the partition of each message. Every partition deduplicates by itself, so a message that is sent again must
 * reach the same one: its route depends on its key or sequence id, and on the partition count at its first sending.
 */
export class PartitionRouter {
  readonly #parameters: RoutingParameters;
  readonly #topic: Pick<PartitionedTopic, 'growths'>;
  #growths: readonly Growth[] | undefined;
  /** This producer's part of the growths, oldest first. */
  #earlier: { readonly partitions: number; readonly lastSequenceId: bigint }[] = [];
  /** Routes messages without a key. */
  #next: number;

  constructor(parameters: RoutingParameters, random: Pick<Random, 'u32'>, topic: Pick<PartitionedTopic, 'growths'>) {
    this.#parameters = parameters;
    this.#topic = topic;
    this.#next = parameters.producerName === undefined ? random.u32() : murmur3(Buffer.from(parameters.producerName));
  }

  route(key: string | undefined, partitions: number): number {
    const index = this.#indexOf(key, undefined, partitions);
    if (key === undefined && this.#parameters.isRoundRobin) this.#next++;
    return index;
  }

  /** Messages without a key stay together, unless the application numbers them itself and might resend them in other frames. */
  routeList(messages: readonly RoutedMessage[], partitions: number): number[] {
    const { isRoundRobin } = this.#parameters;
    let sequenceId: bigint | undefined;
    const indexes = messages.map((message) => {
      const { ownSequenceId } = message;
      sequenceId = ownSequenceId ?? (sequenceId === undefined ? undefined : sequenceId + 1n);
      if (isRoundRobin && sequenceId !== undefined && (ownSequenceId !== undefined || sequenceId < clockSequenceIdMin)) {
        this.#next = mixed(Number(BigInt.asUintN(32, sequenceId)));
      }
      return this.#indexOf(routingKeyOf(message), sequenceId, partitions);
    });
    if (isRoundRobin) this.#next++;
    return indexes;
  }

  /** As {@link routeList} for messages without a key that count on from this id. Undefined if they might not stay together. */
  routeTogether(firstSequenceId: bigint, partitions: number): number | undefined {
    const maySpread = firstSequenceId < clockSequenceIdMin || this.#earlierCounts().some(({ lastSequenceId }) => firstSequenceId <= lastSequenceId);
    return maySpread ? undefined : this.routeList([{ ownSequenceId: firstSequenceId }], partitions)[0];
  }

  #indexOf(key: string | undefined, sequenceId: bigint | undefined, partitions: number): number {
    const { isRoundRobin, hashingScheme } = this.#parameters;
    const staysOnOnePartition = key === undefined && !isRoundRobin;
    const earlier = this.#earlierCounts().find(
      ({ lastSequenceId }) => staysOnOnePartition || (sequenceId !== undefined && sequenceId <= lastSequenceId),
    );
    const count = Math.min(partitions, earlier?.partitions ?? partitions);
    if (key === undefined) return this.#next % count;
    return (hashingScheme === 'Murmur3_32Hash' ? murmur3(Buffer.from(key)) : javaStringHash(key)) % count;
  }

  #earlierCounts(): readonly { readonly partitions: number; readonly lastSequenceId: bigint }[] {
    if (this.#growths !== this.#topic.growths) {
      this.#growths = this.#topic.growths;
      this.#earlier = (this.#growths ?? []).flatMap(({ partitions, producers }) =>
        producers.filter(([name]) => name === this.#parameters.producerName).map(([, id]) => ({ partitions, lastSequenceId: BigInt(id) })),
      );
    }
    return this.#earlier;
  }
}
