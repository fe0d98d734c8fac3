import type { Watch } from '@daybook/metadata';
import { parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { inSlices, mapInSteps } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { Growth } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { sortedNames, type TopicGroup } from '../../common/contract/topic-groups.ts';
import { allOf } from '../../common/contract/watches.ts';
import type { Work } from '../../common/contract/work.ts';
import { hasDeadLetterName } from '../../common/payloads/letter-format.ts';
import { Refused } from '../shared/error-mapping.ts';
import { findPartitioned } from '../shared/scalable-for-client.ts';
import { matchingTopics } from '../shared/topic-pattern.ts';

type Source = Pick<BrokerApi, 'partitionedTopics' | 'topics'>;

/** The topics of a producer or consumer: the partitions of one, a list, or those that match a pattern. */
export interface TopicSet {
  /** It consists of whatever exists, which may be nothing. */
  readonly isOpen: boolean;
  /** From a list or pattern, as opposed to the partitions or segments of one topic. */
  readonly isMultiTopic?: boolean;
  /** What a list has named, which may be single partitions. */
  readonly names?: readonly TopicName[];
  /** For one partitioned topic, as of the last `list`. */
  growths?: readonly Growth[];
  /** A scalable topic is listed by its own name, with `isScalable`. */
  list(): Promise<readonly TopicName[]>;
  /** Calls when the list may have changed. */
  watch(changed: () => void): Watch;
}

export interface TopicSelection {
  readonly topic: TopicName;
  /** These topics instead, or those that `topic` matches as a pattern. */
  readonly several?: readonly TopicName[] | 'pattern';
  readonly deadLetterTopic: TopicName | undefined;
}

/** Undefined for a single plain topic. */
export async function topicSetOf(broker: Source, { topic, several, deadLetterTopic }: TopicSelection): Promise<TopicSet | undefined> {
  if (several === undefined) return partitionsOf(broker, topic);
  if (several === 'pattern') return matching(broker, topic, deadLetterTopic);
  const set = named(broker, several);
  // One of the topics may be deleted and created again.
  const namespaces = [...new Set(several.map(({ namespaceName }) => namespaceName))];
  return {
    ...set,
    names: several,
    isMultiTopic: true,
    watch: (changed) => allOf([set.watch(changed), ...namespaces.map((name) => broker.topics.watch(name, changed))]),
  };
}

/** The partitions of a topic, also those that it gets later; undefined when it is not partitioned. */
async function partitionsOf(broker: Source, name: TopicName): Promise<TopicSet | undefined> {
  if (name.partition !== undefined || (await findPartitioned(broker, name)) === undefined) return undefined;
  const set = named(broker, [name]);
  const partitions: TopicSet = {
    ...set,
    async list() {
      const names = await set.list();
      partitions.growths = (await broker.partitionedTopics.find(name))?.growths ?? [];
      return names;
    },
  };
  return partitions;
}

export function named(broker: Source, names: readonly TopicName[]): TopicSet {
  const { partitionedTopics } = broker;
  let isBeginning = true;
  return {
    isOpen: false,
    async list() {
      const parts = await Promise.all(names.map((name) => partsOf(broker, name, isBeginning)));
      isBeginning = false;
      return parts.flat();
    },
    watch: (changed) => allOf(names.filter(({ partition }) => partition === undefined).map((name) => partitionedTopics.watch(name, changed))),
  };
}

/**
 * The topics of a namespace whose names match the pattern; for a partition, its topic's name counts. A consumer that
 * produces dead letters does not receive any, unless its pattern asks for them: they would circulate forever.
 */
function matching({ topics, partitionedTopics }: Source, { namespaceName, local }: TopicName, deadLetterTopic: TopicName | undefined): TopicSet {
  const isExcluded = (name: TopicName): boolean =>
    deadLetterTopic !== undefined &&
    (partitionedTopicOf(name).full === partitionedTopicOf(deadLetterTopic).full || (hasDeadLetterName(name) && !local.includes('DLQ')));
  const growthWatches = new Map<string, Watch>();
  let listener: (() => void) | undefined;
  /** Watches exactly these partitioned topics. True if one is new, and so may have grown unnoticed. */
  const watchGrowth = (wanted: ReadonlySet<string>): boolean => {
    for (const [full, watch] of growthWatches) if (!wanted.has(full) && growthWatches.delete(full)) watch.stop();
    const { size } = growthWatches;
    for (const full of wanted)
      if (listener !== undefined && !growthWatches.has(full)) growthWatches.set(full, partitionedTopics.watch(parseTopicName(full), listener));
    return growthWatches.size > size;
  };
  function* namesOf(groups: readonly TopicGroup[]): Generator<void, TopicName[]> {
    const names = yield* sortedNames(groups.filter(({ layout }) => layout === undefined));
    const scalable = groups.flatMap(({ name, layout }) => (layout === undefined ? [] : { ...name, isScalable: true as const }));
    return (yield* mapInSteps(names, 500, (full) => parseTopicName(full))).concat(scalable);
  }
  const list = async (): Promise<TopicName[]> => {
    const { groups, names } = await topics.listing.withGroups(namespaceName, async (all, work) => {
      const groups = (await matched(work, local, all)).filter(({ name }) => !isExcluded(name));
      return { groups, names: await inSlices(work.clock, work.owner, namesOf(groups)) };
    });
    return watchGrowth(new Set(groups.flatMap(({ name, partitions, layout }) => (partitions > 0 && layout === undefined ? name.full : []))))
      ? list()
      : names;
  };
  return {
    isOpen: true,
    isMultiTopic: true,
    list,
    watch(changed) {
      listener = changed;
      const stop = (): void => {
        listener = undefined;
        watchGrowth(new Set());
      };
      return allOf([topics.watch(namespaceName, changed), { stop }]);
    },
  };
}

async function matched(work: Work, pattern: string, groups: readonly TopicGroup[]): Promise<TopicGroup[]> {
  try {
    return await matchingTopics(work, pattern, groups, ({ local }) => local);
  } catch (error) {
    throw new Refused(400, `Invalid query params: topicsPattern cannot be used: ${(error as Error).message}`);
  }
}

/** Its partitions, or itself: one that is missing at the beginning is made, and later it was deleted. */
async function partsOf({ partitionedTopics, topics }: Source, name: TopicName, isBeginning: boolean): Promise<TopicName[]> {
  const found = name.partition === undefined ? await partitionedTopics.find(name) : undefined;
  if (found?.isDeleting && isBeginning) throw topicErrors.NOT_FOUND(name.full);
  if (found?.layout !== undefined && !found.isDeleting) return [{ ...name, isScalable: true }];
  if (found === undefined) return isBeginning || (await topics.exists(name)) ? [name] : [];
  return found.isDeleting ? [] : Array.from({ length: found.partitions }, (_, index) => partitionOf(name, index));
}
