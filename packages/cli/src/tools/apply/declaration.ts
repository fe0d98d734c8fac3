import {
  actions,
  checkEntityName,
  checkSubscriptionName,
  isBrokersCursor,
  isIssuerName,
  isSystemTopic,
  issuerPem,
  parseFilter,
  quotaNames,
  type Schema,
  storedFilterLimits,
} from '@daybook/broker/internal';
import { stringifyJson, topicNameOf } from '@daybook/proto';
import { unquotedScalar } from '@daybook/runtime/text';
import { checkedValue, type Level, type Slot, slots } from './policy-slots.ts';
import { parseSource, suggestion, type Value } from './yaml-format.ts';

/* What a file declares, checked as far as that is possible without a broker. */

export interface Declared<T> {
  readonly line: number;
  readonly value: T;
}

/** Undefined if the file omits the key or leaves it without a value. Nothing is pruned there. */
export type Section<T> = Declared<ReadonlyMap<string, Declared<T>>> | undefined;

export interface Shape {
  readonly kind: 'plain' | 'partitioned' | 'scalable';
  /** Partitions or active segments; 1 for a plain topic. */
  readonly count: number;
}

export interface DeclaredTopic {
  readonly shape: Declared<Shape>;
  readonly policies: Section<unknown>;
  readonly grants: Section<readonly string[]>;
  readonly schema: Declared<Schema> | undefined;
  readonly subscriptions: Section<DeclaredSubscription>;
}

export interface DeclaredSubscription {
  /** At which it is created. */
  readonly position: string | undefined;
  /** In the spelling that brokers store. Empty: it has none. */
  readonly filter: Declared<string> | undefined;
}

export interface DeclaredNamespace {
  readonly clusters: Declared<readonly string[]> | undefined;
  readonly policies: Section<unknown>;
  readonly grants: Section<readonly string[]>;
  readonly subscriptionRoles: Section<readonly string[]>;
  readonly topics: Section<DeclaredTopic>;
}

export interface DeclaredTenant {
  readonly adminRoles: Declared<readonly string[]> | undefined;
  readonly allowedClusters: Declared<readonly string[]> | undefined;
  readonly quotas: Section<number>;
  /** Public keys in PEM. */
  readonly issuers: Section<string>;
  readonly namespaces: Section<DeclaredNamespace>;
}

export type Declaration = ReadonlyMap<string, Declared<DeclaredTenant>>;

export const systemTenant = 'pulsar';

/** Throws `TEXT_MALFORMED`, with the line. */
export function parseDeclaration(text: string, source: string): Declaration {
  const root = parseSource(text, source);
  const tenants = section(root.entries(['tenants']).get('tenants'), tenantOf);
  return tenants?.value ?? root.fail('the file declares nothing: expected the key "tenants" with a map of names');
}

export function entriesOf<T>(section: Section<T>): ReadonlyMap<string, Declared<T>> {
  return section?.value ?? new Map();
}

function declared<T>(given: Value | undefined, read: (given: Value) => T): Declared<T> | undefined {
  return given && { line: given.line, value: read(given) };
}

function section<T>(given: Value | undefined, read: (entry: Value, name: string) => T, known?: readonly string[]): Section<T> {
  if (given?.isNull) return undefined;
  return declared(given, (map) => new Map(Array.from(map.entries(known), ([name, entry]) => [name, { line: entry.line, value: read(entry, name) }])));
}

function names(given: Value, read: (item: Value) => string = nameOf): string[] {
  return [...new Set(given.items().map((item) => read(item)))].sort();
}

function nameOf(given: Value, name: string = given.text()): string {
  return name !== '' && name === name.trim() ? name : given.fail('a role or cluster must not be empty, or start or end with whitespace');
}

function oneOf(given: Value, known: readonly string[]): string {
  return known.includes(given.text()) ? given.text() : given.fail(`unknown value "${given.text()}". ${suggestion(given.text(), known)}`);
}

function wholeNumber(given: Value, min: number): number {
  const value = unquotedScalar(given.data());
  return Number.isSafeInteger(value) && Number(value) >= min ? Number(value) : given.fail(`expected a whole number of at least ${min}`);
}

function tenantOf(given: Value, name: string): DeclaredTenant {
  given.checked(() => checkEntityName('Tenant', name));
  if (name === systemTenant) given.fail('this tenant belongs to the brokers');
  const keys = given.entries(['adminRoles', 'allowedClusters', 'quotas', 'issuers', 'namespaces']);
  return {
    adminRoles: declared(keys.get('adminRoles'), names),
    allowedClusters: declared(keys.get('allowedClusters'), (list) =>
      list.items().length > 0 ? names(list) : list.fail('name at least one cluster'),
    ),
    quotas: section(keys.get('quotas'), (quota) => wholeNumber(quota, 0), quotaNames),
    issuers: section(keys.get('issuers'), (key, issuer) => {
      if (!isIssuerName(issuer)) key.fail("an issuer's name has 1 to 64 letters, digits, - or _");
      const text = key.text();
      return key.checked(() => issuerPem(text));
    }),
    namespaces: section(keys.get('namespaces'), (entry, namespace) => namespaceOf(entry, name, namespace)),
  };
}

function namespaceOf(given: Value, tenant: string, name: string): DeclaredNamespace {
  given.checked(() => checkEntityName('Namespace', name));
  const keys = given.entries(['clusters', 'policies', 'grants', 'subscriptionRoles', 'topics']);
  return {
    clusters: declared(keys.get('clusters'), names),
    policies: policiesOf(keys.get('policies'), 'namespace'),
    grants: section(keys.get('grants'), grantOf),
    subscriptionRoles: section(keys.get('subscriptionRoles'), (roles, subscription) => {
      roles.checked(() => checkSubscriptionName(subscription));
      return roles.items().length > 0 ? names(roles) : roles.fail('name at least one role: an empty list would lift the restriction');
    }),
    topics: section(keys.get('topics'), (entry, local) => {
      const topic = entry.checked(() => topicNameOf('persistent', tenant, name, local));
      if (isSystemTopic(topic)) entry.fail('this is a system topic');
      if (topic.partition !== undefined) entry.fail('this is a partition: declare its topic with "partitions"');
      return topicOf(entry);
    }),
  };
}

function topicOf(given: Value): DeclaredTopic {
  const keys = given.entries(['partitions', 'segments', 'policies', 'grants', 'schema', 'subscriptions']);
  const partitions = keys.get('partitions');
  const segments = keys.get('segments');
  if (partitions !== undefined) segments?.fail('a topic has either partitions or segments');
  const count = segments === undefined ? partitions && wholeNumber(partitions, 0) : wholeNumber(segments, 1);
  const shape: Shape = count ? { kind: segments === undefined ? 'partitioned' : 'scalable', count } : { kind: 'plain', count: 1 };
  return {
    shape: { line: (partitions ?? segments ?? given).line, value: shape },
    policies: policiesOf(keys.get('policies'), 'topic'),
    grants: section(keys.get('grants'), grantOf),
    schema: declared(keys.get('schema'), schemaOf),
    subscriptions: section(keys.get('subscriptions'), (entry, name) => {
      entry.checked(() => checkSubscriptionName(name));
      if (isBrokersCursor(name)) entry.fail('this name belongs to the brokers');
      const own = entry.entries(['position', 'filter']);
      const position = own.get('position');
      return { position: position && oneOf(position, ['earliest', 'latest']), filter: declared(own.get('filter'), filterOf) };
    }),
  };
}

function filterOf(given: Value): string {
  if (given.isNull) given.fail('the filter is missing: write "" to remove it');
  const text = given.text().trim();
  return text === '' ? '' : given.checked(() => parseFilter(text, { limits: storedFilterLimits }).text);
}

function grantOf(given: Value, role: string): string[] {
  nameOf(given, role);
  return names(given, (action) => oneOf(action, actions));
}

function schemaOf(given: Value): Schema {
  const keys = given.entries(['type', 'definition', 'properties']);
  const definition = keys.get('definition');
  if (!keys.has('type') && definition === undefined) given.fail('a schema needs a type or a definition');
  return {
    type: keys.get('type')?.text().toUpperCase() ?? 'AVRO',
    data: definition === undefined ? '' : definition.isScalar ? definition.text() : stringifyJson(definition.data()),
    properties: Object.fromEntries(Array.from(keys.get('properties')?.entries() ?? [], ([name, value]) => [name, value.text()])),
  };
}

function policiesOf(given: Value | undefined, level: Level): Section<unknown> {
  if (given === undefined || given.isNull) return undefined;
  const all = [...slots[level].values()];
  const values = new Map<string, Declared<unknown>>();
  for (const [name, entry] of given.entries([...new Set(all.map((slot) => slot.name))])) {
    const parts = all.filter((slot) => slot.name === name);
    const types = parts.flatMap(({ quotaType }) => quotaType ?? []);
    const byType = types.length === 0 ? undefined : entry.entries(types);
    if (byType?.size === 0) entry.fail(`expected a map with ${types.join(', ')}`);
    for (const slot of parts) {
      const part = byType === undefined ? entry : byType.get(String(slot.quotaType));
      if (part !== undefined) values.set(slot.key, { line: part.line, value: policyOf(part, slot) });
    }
  }
  return { line: given.line, value: values };
}

/** The broker ignores unknown fields and fills in missing ones, so a typing error could switch a policy off. */
function policyOf(given: Value, slot: Slot): unknown {
  const fields = slot.fields && given.entries(slot.fields);
  if (given.isNull || fields?.size === 0) given.fail(`expected ${slot.policy.kind?.text}`);
  for (const field of fields?.values() ?? []) if (field.isNull) field.fail('the value is missing');
  const limit = slot.quotaType === 'message_age' ? 'limitTime' : 'limitSize';
  if (slot.quotaType !== undefined && !fields?.has(limit)) given.fail(`${limit} is missing`);
  const data = given.data();
  return given.checked(() => checkedValue(slot, data));
}
