import { identityDigest, type Schema } from '@daybook/broker/internal';
import type { ClusterState, Lists, NamespaceState, TopicState } from './cluster-state.ts';
import { type Json, type Level, type PolicyValues, type Slot, slots } from './policy-slots.ts';
import { yamlText } from './yaml-format.ts';

/**
 * A file that plans no change. It has empty sections, so that `--prune` manages them, and omits default cluster lists, so that it
 * also applies to a cluster of another name.
 */
export function exportText({ tenants, clusterName }: ClusterState): string {
  return yamlText({
    tenants: byName(tenants, ({ info, quotas, issuers, namespaces }, tenant) => ({
      ...(info && { adminRoles: info.adminRoles }),
      ...(info?.allowedClusters.some((cluster) => cluster !== clusterName) && { allowedClusters: info.allowedClusters }),
      quotas: byName(quotas, (limit) => limit),
      issuers: byName(issuers, (key) => key),
      namespaces: byName(namespaces, (namespace, local) => namespaceData(`${tenant}/${local}`, namespace)),
    })),
  });
}

/** A `Map`, because a name may be a number or `__proto__`. */
function byName<T>(map: ReadonlyMap<string, T>, data: (value: T, name: string) => unknown): Map<string, unknown> {
  return new Map([...map.keys()].sort().map((name) => [name, data(map.get(name) as T, name)]));
}

const listsData = (lists: Lists = new Map()): unknown => byName(lists, (list) => list);

function namespaceData(name: string, state: NamespaceState): Json {
  return {
    ...(state.clusters.length > 1 && { clusters: state.clusters }),
    policies: policiesData('namespace', state.policies),
    grants: listsData(state.grants),
    subscriptionRoles: listsData(state.subscriptionRoles),
    topics: byName(state.topics, (topic, local) =>
      topicData(topic, state.topicGrants.get(`persistent://${name}/${local}`), state.schemas.get(local)?.at(-1)),
    ),
  };
}

function topicData({ shape, policies, subscriptions }: TopicState, grants: Lists | undefined, schema: Schema | undefined): Json {
  return {
    ...(shape.kind !== 'plain' && { [shape.kind === 'scalable' ? 'segments' : 'partitions']: shape.count }),
    policies: policiesData('topic', policies),
    grants: listsData(grants),
    ...(schema && { schema: schemaData(schema) }),
    subscriptions: byName(subscriptions, ({ filter }) => (filter === '' ? {} : { filter })),
  };
}

function policiesData(level: Level, values: PolicyValues): Json {
  const data: Record<string, unknown> = {};
  for (const [key, value] of values) {
    const { name, quotaType } = slots[level].get(key) as Slot;
    data[name] = quotaType === undefined ? value : { ...(data[name] as Json | undefined), [quotaType]: value };
  }
  return data;
}

function schemaData(schema: Schema): Json {
  const { type, data, properties } = schema;
  return { type, ...(data !== '' && { definition: definitionOf(schema) }), ...(Object.keys(properties).length > 0 && { properties }) };
}

/** Stays text unless it is the same schema as data: parsing rounds 64-bit numbers. */
function definitionOf(schema: Schema): unknown {
  try {
    const parsed: unknown = JSON.parse(schema.data);
    const isSame = identityDigest({ ...schema, data: JSON.stringify(parsed) }) === identityDigest(schema);
    return typeof parsed === 'object' && parsed !== null && isSame ? parsed : schema.data;
  } catch {
    return schema.data;
  }
}
