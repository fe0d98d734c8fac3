import { isCursorPart, type MetadataStore, nameOfPart, paths } from '@daybook/metadata';
import { type TopicName, topicNameOfManagedLedger } from '@daybook/proto';
import { type Clock, forEachOf } from '@daybook/runtime';
import { eachInSteps, inOneSlice, inSlices } from '@daybook/runtime/internal';
import { replicatorPrefix } from '../../common/contract/replication.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { isBrokersCursor } from '../../storage/stored-state.ts';
import { readRecord } from '../policies/records.ts';

export interface StoredCountsParts {
  readonly store: MetadataStore;
  readonly clock: Clock;
  readonly ledgers: Pick<ManagedLedgers, 'deletions' | 'exists'>;
}

const readsAtOnceMax = 16;
const namesPerStep = 200;

/** Counts what a tenant has in the metadata, in time slices and without loading a topic. What is being deleted does not count. */
export class StoredCounts {
  readonly #parts: StoredCountsParts;

  constructor(parts: StoredCountsParts) {
    this.#parts = parts;
  }

  /** Full names. */
  async namespaces(tenant: string): Promise<string[]> {
    const { store } = this.#parts;
    const names: string[] = [];
    await this.#each(tenant, await store.children(paths.tenant(tenant)), async (part) => {
      const found = await readRecord(store, paths.namespace(`${tenant}/${part}`));
      if (found !== undefined && found.record.deleted !== true) names.push(`${tenant}/${part}`);
    });
    return names;
  }

  logs(namespaceName: string): Promise<TopicName[]> {
    return storedLogs(this.#parts, namespaceName);
  }

  /** Each partition counts, whether or not it has been used. Non-persistent topics are stored only if they are partitioned. */
  async topicsIn(namespaceName: string, isCounted: (name: TopicName) => boolean = () => true): Promise<number> {
    const { store } = this.#parts;
    let count = (await this.logs(namespaceName)).filter((name) => name.partition === undefined && isCounted(name)).length;
    for (const domain of ['persistent', 'non-persistent'] as const) {
      const parent = paths.partitionedTopics(namespaceName, domain);
      await this.#each(tenantOf(namespaceName), await store.children(parent), async (part) => {
        const record = (await readRecord(store, `${parent}/${part}`))?.record;
        if (record !== undefined && record.deleted !== true)
          count += (record.layout as Layout | undefined)?.segments.length ?? Number(record.partitions);
      });
    }
    return count;
  }

  async topics(tenant: string): Promise<number> {
    let count = 0;
    for (const namespaceName of await this.namespaces(tenant)) count += await this.topicsIn(namespaceName);
    return count;
  }

  /** The durable subscriptions of persistent topics, once for each partition. */
  async subscriptions(tenant: string): Promise<number> {
    let count = 0;
    for (const namespaceName of await this.namespaces(tenant)) {
      await this.#each(tenant, await this.logs(namespaceName), async (name) => {
        const { length } = await this.#subscriptionsOf(name);
        count += length;
      });
    }
    return count;
  }

  /** Includes deletion markers, and the schemas of topics that do not exist. */
  async schemaVersions(tenant: string): Promise<number> {
    const { store } = this.#parts;
    let count = 0;
    for (const parent of (await this.namespaces(tenant)).map(paths.schemasOfNamespace)) {
      await this.#each(tenant, await store.children(parent), async (part) => {
        const { length } = await store.children(`${parent}/${part}`);
        count += length;
      });
    }
    return count;
  }

  async partitionsWithout(subscription: string, { name, partitions }: { name: TopicName; partitions: readonly TopicName[] }): Promise<number> {
    let count = 0;
    await this.#each(name.tenant, partitions, async (partition) => {
      if (!(await this.#subscriptionsOf(partition)).includes(subscription)) count++;
    });
    return count;
  }

  async #subscriptionsOf(name: TopicName): Promise<string[]> {
    const parts = await this.#parts.store.children(paths.managedLedger(name));
    return parts
      .flatMap((part) => (isCursorPart(part) ? (nameOfPart(part) ?? part) : []))
      .filter((cursor) => !isBrokersCursor(cursor) && !cursor.startsWith(replicatorPrefix));
  }

  /** The embedded store responds without a turn of the event loop, so each read starts in a time slice. */
  #each<T>(tenant: string, items: readonly T[], read: (item: T) => Promise<void>): Promise<void> {
    return forEachOf(items, readsAtOnceMax, async (item) => await inOneSlice(this.#parts.clock, tenant, () => read(item)));
  }
}

/** The persistent topics and partitions that have a log. */
export async function storedLogs({ store, clock, ledgers }: StoredCountsParts, namespaceName: string): Promise<TopicName[]> {
  const parent = `${namespaceName}/persistent/`;
  const [parts, deletions] = await Promise.all([store.children(paths.topicsOfNamespace(namespaceName)), ledgers.deletions()]);
  const deleted = new Set<string>();
  for (const log of deletions) if (log.startsWith(parent) && !(await ledgers.exists(log))) deleted.add(log);
  const names: TopicName[] = [];
  const add = (part: string): void => {
    const name = deleted.has(parent + part) ? undefined : topicNameOfManagedLedger(parent + part);
    if (name !== undefined) names.push(name);
  };
  await inSlices(clock, tenantOf(namespaceName), eachInSteps(parts, namesPerStep, add));
  return names;
}

function tenantOf(namespaceName: string): string {
  return namespaceName.slice(0, namespaceName.indexOf('/'));
}
