import { javaStringHash, murmur3 } from '@daybook/proto';
import type { PartitionedTopic } from '../../common/contract/broker.ts';

/** Producers have learned of new partitions after this time. Pulsar's clients look once a minute. */
const noticeMs = 10 * 60_000;

/** What a newer value in another log means for an older one: it has replaced it, may have, or is one that its producer keeps apart. */
export type Replacement = 'certain' | 'possible' | 'none';

export interface KeyMove {
  readonly key: string;
  /** The partitions of the older and the newer value. */
  readonly from: number;
  readonly to: number;
  /** Of the older value. */
  readonly storedAtMs: number;
}

/**
 * Whether added partitions have moved a key. Producers may also choose partitions themselves, and keep a value for one key in each. So
 * it is certain only if a known hash leads to the older value's partition by the count of its time, and to the newer one's by a later count.
 */
export function replacementByMove({ partitions, layout, formerCounts = [] }: PartitionedTopic, { key, from, to, storedAtMs }: KeyMove): Replacement {
  const lastCount = layout?.segments.filter(({ isLegacy }) => isLegacy).length ?? partitions;
  const counts = [...formerCounts.map((former) => former.partitions), lastCount];
  const hashes = [javaStringHash(key), murmur3(Buffer.from(key))];
  const moves = formerCounts.filter(({ partitions: count }, index) =>
    hashes.some((hash) => hash % count === from && counts.slice(index + 1).some((later) => hash % later === to)),
  );
  const wasInUse = ({ untilMs }: { untilMs: number }): boolean => storedAtMs < untilMs + noticeMs;
  if (moves.some(wasInUse)) return 'certain';
  return moves.length > 0 || formerCounts.length === 0 || formerCounts.some(wasInUse) ? 'possible' : 'none';
}
