import { createHash } from 'node:crypto';
import { deleteKey, type MetadataStore, paths } from '@daybook/metadata';
import { deleteEmptyKey } from '@daybook/metadata/internal';
import { forEachOf } from '@daybook/runtime';
import { directoryErrors } from './errors.ts';
import { Grants } from './grants.ts';
import { changeRecord, encodeRecord, readRecord } from './records.ts';

type Policies = Readonly<Record<string, unknown>>;
type ByTopic = Readonly<Record<string, unknown>>;

/** Persisted. */
const shardsCount = 64;
/** Each change of the record is applied to all loaded topics and connections of the namespace. */
const inlineBytesMax = 4 * 1024;
const shardsAtOnceMax = 16;

/** The key of the shard with a topic's grants; undefined while they are in the namespace's record. */
export function grantShardPath(namespaceName: string, policies: Policies, topic: string): string | undefined {
  const { shardsId } = new Grants(policies);
  return shardsId === undefined ? undefined : paths.grantShard(namespaceName, shardsId, shardOf(topic));
}

/** Partitions share the shard of their topic. */
export function shardOf(topic: string): number {
  const name = topic.replace(/-partition-\d+$/, '');
  return (createHash('sha256').update(name).digest()[0] as number) % shardsCount;
}

export interface TopicGrantsParts {
  readonly store: MetadataStore;
  /** A random id. Undefined while a member of the cluster would ignore shards. */
  newShardsId(): string | undefined;
}

/**
 * Stores the grants on a namespace's topics: in its record as Pulsar does, until they are large, and then in shards. The shards
 * are written under a new id before the record names it, so those of an interrupted move or a deleted namespace grant nothing.
 */
export class TopicGrants {
  readonly #parts: TopicGrantsParts;

  constructor(parts: TopicGrantsParts) {
    this.#parts = parts;
  }

  /** The policies in Pulsar's form, with at least the grants on `topic`, or on all topics. */
  merged(namespaceName: string, policies: Policies, topic?: string): Promise<Policies> {
    return this.withShards(namespaceName, policies, topic === undefined ? allShards() : [shardOf(topic)]);
  }

  async withShards(namespaceName: string, policies: Policies, shards: readonly number[]): Promise<Policies> {
    const grants = new Grants(policies);
    const { shardsId } = grants;
    if (shardsId === undefined) return policies;
    const entries: [string, unknown][][] = [];
    await forEachOf(shards, shardsAtOnceMax, async (shard) => {
      entries[shard] = Object.entries((await readRecord(this.#parts.store, paths.grantShard(namespaceName, shardsId, shard)))?.record ?? {});
    });
    return grants.withTopicGrants(Object.fromEntries(entries.flat()));
  }

  /** The record to store for policies in Pulsar's form. It writes the shards if they are needed. */
  async storable(namespaceName: string, policies: Policies): Promise<Policies> {
    const grants = new Grants(policies);
    const isLarge = grants.shardsId === undefined && encodeRecord(grants.ofTopics).length > inlineBytesMax;
    const shardsId = isLarge ? this.#parts.newShardsId() : undefined;
    if (shardsId === undefined) return policies;
    await forEachOf(
      Map.groupBy(Object.entries(grants.ofTopics), ([topic]) => shardOf(topic)),
      shardsAtOnceMax,
      async ([shard, entries]) => {
        await this.#parts.store.put(paths.grantShard(namespaceName, shardsId, shard), encodeRecord(Object.fromEntries(entries)), 'any');
      },
    );
    return grants.withTopicGrants({}, shardsId);
  }

  /** Moves the grants to shards if they have outgrown the record. After a concurrent change, the next call does it. */
  async moveIfLarge(namespaceName: string, before: Policies): Promise<void> {
    const { store } = this.#parts;
    const { shardsId } = new Grants(await this.storable(namespaceName, before));
    if (shardsId === new Grants(before).shardsId) return;
    const moved = JSON.stringify(new Grants(before).ofTopics);
    const isMoved = await changeRecord(store, paths.namespace(namespaceName), (policies) => {
      const grants = new Grants(policies);
      if (grants.shardsId === shardsId) return policies;
      return grants.shardsId === undefined && JSON.stringify(grants.ofTopics) === moved ? grants.withTopicGrants({}, shardsId) : undefined;
    });
    if (!isMoved) await this.#deleteShards(store, namespaceName, `${shardsId}-`);
  }

  /** Applies `change` to the grants on each item's topic. It may run more than once. Atomic within a shard. */
  async update<T extends { readonly topic: string }>(
    namespaceName: string,
    items: readonly T[],
    change: (policies: Policies, item: T) => Policies | undefined,
    store = this.#parts.store,
  ): Promise<void> {
    const apply = (policies: Policies, own: readonly T[]): Policies => own.reduce((last, item) => change(last, item) ?? last, policies);
    let found = undefined as Policies | undefined;
    await changeRecord(store, paths.namespace(namespaceName), (policies) => {
      found = policies;
      const changed = new Grants(policies).shardsId === undefined ? apply(policies, items) : policies;
      return changed === policies ? undefined : changed;
    });
    if (found === undefined) throw directoryErrors.NAMESPACE_NOT_FOUND();
    const { shardsId } = new Grants(found);
    if (shardsId === undefined) return;
    for (const [shard, own] of Map.groupBy(items, ({ topic }) => shardOf(topic))) {
      const changeShard = (record: ByTopic): ByTopic | undefined => {
        const before = new Grants({}).withTopicGrants(record);
        const after = apply(before, own);
        return after === before ? undefined : new Grants(after).ofTopics;
      };
      await changeRecord(store, paths.grantShard(namespaceName, shardsId, shard), changeShard, {});
    }
  }

  async deleteAll(store: MetadataStore, namespaceName: string): Promise<void> {
    await this.#deleteShards(store, namespaceName, '');
    await deleteEmptyKey(store, paths.grantShards(namespaceName));
  }

  async #deleteShards(store: MetadataStore, namespaceName: string, prefix: string): Promise<void> {
    const parent = paths.grantShards(namespaceName);
    const names = (await store.children(parent)).filter((name) => name.startsWith(prefix));
    await forEachOf(names, shardsAtOnceMax, async (name) => void (await deleteKey(store, `${parent}/${name}`)));
  }
}

function allShards(): number[] {
  return Array.from({ length: shardsCount }, (_, shard) => shard);
}
