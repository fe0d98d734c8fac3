import { withoutSecrets } from '../../cluster/policies/offload.ts';
import type { LogSource } from '../../common/contract/backups.ts';
import type { LogProperty } from '../../storage/stored-state.ts';
import { declarations } from '../../storage/stored-state.ts';

/* The broker's internal keys among a log's properties. Their values move and are deleted with the log. All are persisted. */

/** The topic's own policies, as JSON. */
export const policiesKey: LogProperty = '#policies';
/** For a partition: the revision of its topic's policies at which each of its own was set, as JSON. */
export const policyRevisionsKey: LogProperty = '#policyRevisions';
/** How often a producer has taken exclusive access, counted from 0. Pulsar uses the same name. */
export const epochKey: LogProperty = 'pulsar.topic.epoch';
/** The only role that has had a producer, if it began with exclusive access. Empty if no role can become that. */
export const soleRoleKey: LogProperty = '#soleRole';
/** The creation time in ms since 1970. */
export const createdKey: LogProperty = '#created';
/** Tells a plain topic from earlier and later ones with its name. Releases before 0.5.0 set none. */
export const incarnationKey: LogProperty = '#incarnation';
/** Until when old messages were unconsumed, as JSON. The default retention counts from then. */
export const waitedKey: LogProperty = '#waited';
/** The messages that nobody has received before they were released, as JSON. */
export const passedKey: LogProperty = '#passed';
/** Set on a topic that a request has created by name. Releases before 0.7.0 set none. */
export const namedKey: LogProperty = '#named';
/** Set while a restore or import writes to the topic. */
export const loadingKey: LogProperty = '#loading';
/** The id of the last finished restore or import. */
export const loadedKey: LogProperty = '#loaded';
/** The logs that a restore has continued, as JSON. */
export const sourcesKey: LogProperty = '#restoredFrom';

const internalKeys: readonly string[] = declarations.flatMap(({ logProperties = [] }) => logProperties);

/** Removes the broker's internal keys from a topic's properties. */
export function userProperties(properties: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...properties].filter(([key]) => !internalKeys.includes(key)));
}

/** Applies a user's change, and undoes its effect on internal keys. */
export function changeUserProperties(all: Map<string, string>, change: (properties: Map<string, string>) => void): void {
  const internal = internalKeys.map((key) => [key, all.get(key)] as const);
  change(all);
  for (const [key, value] of internal) {
    if (value === undefined) all.delete(key);
    else all.set(key, value);
  }
}

export function policiesIn(properties: ReadonlyMap<string, string>): Record<string, unknown> {
  const policies = JSON.parse(properties.get(policiesKey) ?? '{}') as Record<string, unknown>;
  if (policies.offload_policies !== undefined) policies.offload_policies = withoutSecrets(policies.offload_policies);
  return policies;
}

export function sourcesIn(all: ReadonlyMap<string, string>): LogSource[] {
  return JSON.parse(all.get(sourcesKey) ?? '[]') as LogSource[];
}

/** Whether the unfinished load of a topic is an import, and not a restore. */
export function isImporting(all: ReadonlyMap<string, string>): boolean {
  return JSON.parse(all.get(loadingKey) ?? '{}').isImport === true;
}

/** Whether the unfinished load of a topic is a copy by `daybook migrate`, whose ids have this prefix. */
export function isMigratingIn(all: ReadonlyMap<string, string>): boolean {
  return String(JSON.parse(all.get(loadingKey) ?? '{}').id).startsWith('migrate-');
}
