import { partitionOf, type TopicName } from '@daybook/proto';
import { eachInSteps } from '@daybook/runtime/internal';
import type { TopicRef } from './calls.ts';
import { topicErrors } from './errors.ts';
import type { Layout } from './scalable-topics.ts';

/** Each partition has its own log and sessions, and appears in every listing. */
export const partitionsMax = 10_000;

/** A partitioned topic with all its partitions, or one topic with `partitions` 0. Partitions cost nothing until they are named. */
export interface TopicGroup {
  readonly name: TopicName;
  readonly partitions: number;
  /** Set for a scalable topic. */
  readonly layout?: Layout | undefined;
}

/** The partitions that exist, ascending. A scalable topic lacks its pruned segments, and includes those that are being created. */
export function partitionIndexes({ partitions, layout }: Pick<TopicGroup, 'partitions' | 'layout'>): number[] {
  if (layout === undefined) return [...new Array(partitions).keys()];
  return [...layout.segments, ...(layout.pending?.children ?? [])].map(({ segmentId }) => segmentId);
}

/** For calls to the partitions that exist. */
export function partitionRefs(name: TopicName, topic: Pick<TopicGroup, 'partitions' | 'layout'> & Pick<TopicRef, 'incarnation'>): TopicRef[] {
  return partitionIndexes(topic).map((index) => ({ name: partitionOf(name, index), incarnation: topic.incarnation }));
}

/** For all names of one list together. */
const listBytesMax = 64 * 1024 * 1024;
const namesPerStep = 1000;

/** Throws `TOPIC_LIST_TOO_LARGE` if naming every partition would take too much memory. */
export function checkListSize(groups: readonly TopicGroup[], bytesMax: number = listBytesMax): void {
  const bytesOf = ({ name, partitions, layout }: TopicGroup): number =>
    name.full.length + (name.full.length + '-partition-1000'.length) * (layout?.segments.length ?? partitions);
  if (groups.reduce((sum, group) => sum + bytesOf(group), 0) > bytesMax) throw topicErrors.LIST_TOO_LARGE(bytesMax / 1024 / 1024);
}

/** The full names of the topics and partitions in ascending order, as a job for `inSlices`. See {@link checkListSize}. */
export function* sortedNames(groups: readonly TopicGroup[], bytesMax?: number): Generator<void, string[]> {
  checkListSize(groups, bytesMax);
  const runs: string[][] = [];
  let run: string[] = [];
  yield* eachInSteps(namesIn(groups), namesPerStep, (full) => {
    if (run.push(full) < namesPerStep) return;
    runs.push(run.sort());
    run = [];
  });
  runs.push(run.sort());
  while (runs.length > 1) runs.push(yield* merged(runs.shift() as string[], runs.shift() as string[]));
  return runs[0] as string[];
}

function* namesIn(groups: readonly TopicGroup[]): Generator<string> {
  for (const group of groups) {
    const { name } = group;
    if (group.partitions === 0) yield name.full;
    for (const index of partitionIndexes(group)) yield `${name.full}-partition-${index}`;
  }
}

function* merged(one: readonly string[], other: readonly string[]): Generator<void, string[]> {
  const all: string[] = [];
  for (let i = 0, k = 0; i < one.length || k < other.length;) {
    const isOneNext = k === other.length || (i < one.length && (one[i] as string) <= (other[k] as string));
    if (all.push((isOneNext ? one[i++] : other[k++]) as string) % (4 * namesPerStep) === 0) yield;
  }
  return all;
}
