import { isSystemTopic } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { parseTopicName, partitionedTopicOf, partitionOf } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, ignoring } from '../backup/broker-calls.ts';
import type { RecordedPlan } from './record.ts';
import { pathOf } from './sides.ts';

export type SelectionOptions = Pick<RecordedPlan, 'tenant' | 'namespace' | 'topic'>;

/** The number of partitions by full name; 0 for a topic that has none. */
export type TopicList = ReadonlyMap<string, number>;

export interface Listing {
  readonly topics: TopicList;
  /** Logs that Daybook cannot hold under their names, each with the reason. */
  readonly strays: ReadonlyMap<string, string>;
}

export const requestsAtOnceMax = 8;
/** They describe the cluster itself. */
const ownNamespaces = /^(pulsar\/system|public\/functions|pulsar\/(.*\/)?[^/]*:\d+)$/;

export const wholeName = (topic: string): string => partitionedTopicOf(parseTopicName(topic)).full;

/** The tenants, namespaces and topics that the user has named; everything without any. */
export class Selection {
  readonly #tenants: readonly string[];
  readonly #namespaces: readonly string[];
  readonly #topics: readonly string[];
  /** As paths, where a prefix includes what follows it. */
  readonly #scopes: readonly string[];

  constructor({ tenant = [], namespace = [], topic = [] }: SelectionOptions) {
    const malformed = namespace.find((name) => !/^[^/]+\/[^/]+$/.test(name));
    if (malformed !== undefined) throw cliErrors.USAGE(`--namespace ${malformed}: expected TENANT/NAMESPACE`);
    const partition = topic.find((name) => parseTopicName(name).partition !== undefined);
    if (partition !== undefined) throw cliErrors.USAGE(`--topic ${partition}: name the partitioned topic, not one partition`);
    this.#tenants = tenant;
    this.#namespaces = namespace;
    this.#topics = topic.map(wholeName);
    const scopes = [...tenant, ...namespace, ...this.#topics.map((name) => `${parseTopicName(name).namespaceName}/${name}`)];
    this.#scopes = scopes.length === 0 ? [''] : scopes.map((scope) => `${scope}/`);
  }

  get isEverything(): boolean {
    return this.#scopes.includes('');
  }

  covers(other: Selection): boolean {
    return other.#scopes.every((scope) => this.#scopes.some((own) => scope.startsWith(own)));
  }

  overlaps(other: Selection): boolean {
    return other.#scopes.some((scope) => this.#scopes.some((own) => scope.startsWith(own) || own.startsWith(scope)));
  }

  get namesTopics(): boolean {
    return this.#topics.length > 0;
  }

  /** Whether it includes any of the namespace. */
  touches(namespace: string): boolean {
    return this.overlaps(new Selection({ namespace: [namespace] }));
  }

  has(topic: string): boolean {
    return this.hasAllOf(parseTopicName(topic).namespaceName) || this.#topics.includes(wholeName(topic));
  }

  /** By tenant. The cluster's own namespaces must be named, unless `withOwn`. */
  async namespacesIn(calls: BrokerCalls, { withOwn = false } = {}): Promise<Map<string, string[]>> {
    const named = [...this.#namespaces, ...this.#topics.map((topic) => parseTopicName(topic).namespaceName)];
    const found = new Map<string, string[]>();
    for (const tenant of await calls.json<string[]>('GET', 'tenants')) {
      if (!this.hasAllOf(tenant) && !named.some((name) => name.startsWith(`${tenant}/`))) continue;
      const all = (await calls.json<string[]>('GET', `namespaces/${pathOf(tenant)}`).catch(ignoring(404))) ?? [];
      const wanted = all.filter((name) => named.includes(name) || (this.hasAllOf(name) && (withOwn || !ownNamespaces.test(name))));
      if (wanted.length > 0 || tenant !== 'pulsar') found.set(tenant, wanted);
    }
    return found;
  }

  /** Non-persistent topics exist only if they are partitioned. */
  async topicsIn(calls: BrokerCalls, namespace: string): Promise<Listing> {
    const first = await this.#list(calls, namespace);
    if (first.strays.size === 0) return first;
    // A partition also lacks its topic if that is deleted between two requests.
    const { topics, strays } = await this.#list(calls, namespace);
    return { topics, strays: new Map([...strays].filter(([name]) => first.strays.has(name))) };
  }

  async #list(calls: BrokerCalls, namespace: string): Promise<Listing> {
    const strays = new Map<string, string>();
    const isWanted = (topic: string): boolean => {
      try {
        return this.has(topic) && !isSystemTopic(partitionedTopicOf(parseTopicName(topic)));
      } catch {
        strays.set(topic, 'Daybook does not accept its name');
        return false;
      }
    };
    const list = async (path: string): Promise<string[]> =>
      (await calls.json<string[]>('GET', path).catch((error: unknown) => ignoring(404)(error) ?? [])).filter(isWanted);
    const path = pathOf(namespace);
    // In this order, every listed partition has its topic in the second list.
    const logs = await list(`namespaces/${path}/topics?mode=PERSISTENT`);
    const partitioned = [...(await list(`persistent/${path}/partitioned`)), ...(await list(`non-persistent/${path}/partitioned`))];
    const topics = new Map<string, number>();
    await forEachOf(partitioned, requestsAtOnceMax, async (topic) => {
      const found = await calls.json<{ partitions: number }>('GET', `${topicPath(topic)}/partitions`).catch(ignoring(404));
      if (found?.partitions) topics.set(topic, found.partitions);
    });
    for (const log of logs) {
      const { partition } = parseTopicName(log);
      const partitions = topics.get(wholeName(log)) ?? 0;
      if (partition !== undefined && partition >= partitions) strays.set(log, 'it is named like a partition that its topic does not have');
      else if (partition === undefined && partitions > 0) strays.set(log, 'it exists both with and without partitions');
      else if (partition === undefined) topics.set(log, 0);
    }
    // An unwanted topic is no obstacle.
    if (!this.hasAllOf(namespace)) for (const name of strays.keys()) if (!this.#topics.includes(name)) strays.delete(name);
    return { topics: new Map([...topics].sort(([a], [b]) => (a < b ? -1 : 1))), strays };
  }

  /** The names that the source does not have. */
  missingFrom(tenants: ReadonlyMap<string, readonly string[]>, topics: TopicList): string[] {
    const namespaces = [...tenants.values()].flat();
    return [
      ...this.#tenants.filter((name) => !tenants.has(name)),
      ...this.#namespaces.filter((name) => !namespaces.includes(name)),
      ...this.#topics.filter((name) => !topics.has(name)),
    ];
  }

  /** `name` is a tenant or a namespace. */
  hasAllOf(name: string): boolean {
    return this.isEverything || this.#tenants.includes(name.split('/')[0] as string) || this.#namespaces.includes(name);
  }
}

/** The topic itself or its partitions, if it stores messages. */
export function logsOf(topic: string, partitions: number): string[] {
  const name = parseTopicName(topic);
  if (name.domain !== 'persistent') return [];
  return partitions === 0 ? [topic] : Array.from({ length: partitions }, (_, index) => partitionOf(name, index).full);
}
