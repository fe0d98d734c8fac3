import type { LoadStatus } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import { cliErrors } from '../../common/errors.ts';
import { ignoring } from '../backup/broker-calls.ts';
import type { Request, Subscription } from './record.ts';
import { schemaRequests } from './schemas.ts';
import { logsOf } from './selection.ts';
import { settingRequests } from './settings.ts';
import type { Sides } from './sides.ts';
import { createdMsOf, statsOf, storedLog, subscriptionsIn } from './source-log.ts';
import type { Survey } from './survey.ts';

/* Deleting an unfinished copy leaves the target as it was before the migration. */

/** Undefined if the target does not have the topic or partition. */
export function loadStatusOf({ target }: Sides, log: string): Promise<LoadStatus | undefined> {
  return target.calls.onTopic<LoadStatus>('GET', log, 'load').catch(ignoring(404));
}

export const isUnfinishedCopy = ({ id }: Sides, status: LoadStatus | undefined): boolean => status?.id === id && status.isLoading;

/** Whether the log has messages or a load, other than an unfinished copy. */
export const isInUse = (sides: Sides, status: LoadStatus | undefined): boolean =>
  status !== undefined && !isUnfinishedCopy(sides, status) && (status.id === sides.id || status.isLoading || status.hasMessages === true);

/** Whether a topic on the target holds nothing but an unfinished copy. A run may have stopped between creating its partitions and closing them. */
export function isOnlyCopy(sides: Sides, topic: string, statuses: ReadonlyMap<string, LoadStatus | undefined>): boolean {
  const { isBegun, own } = sides.record.get('topic', topic);
  const isCreated = isBegun === true && own === undefined && statuses.size > 0 && !statuses.has(topic);
  const all = [...statuses.values()];
  return !all.some((status) => isInUse(sides, status)) && (isCreated || all.some((status) => isUnfinishedCopy(sides, status)));
}

/** Whether the target's users have deleted a topic that a cut-over had opened. Another topic of that name on the source is a new one. */
export async function wasRemovedAfterCutOver(
  sides: Sides,
  logs: readonly string[],
  statuses: ReadonlyMap<string, LoadStatus | undefined>,
): Promise<boolean> {
  const opened = logs.find((log) => sides.record.get('log', log).end !== undefined);
  // An import replaces the id of the last load.
  if (opened === undefined || [...statuses.values()].some((status) => status?.id !== undefined)) return false;
  const { createdMs } = sides.record.get('log', opened);
  return createdMs === undefined || (createdMsOf(await storedLog(sides.source.calls, opened)) ?? createdMs) === createdMs;
}

/** Lets later runs tell that users have deleted what has no log: tenants, namespaces and non-persistent topics. */
export async function recordHandOver({ record }: Sides, { tenants, namespaces, topics }: Survey): Promise<void> {
  const part = { isHandedOver: true } as const;
  for (const tenant of tenants.keys()) await record.set('tenant', tenant, part);
  for (const namespace of namespaces) await record.set('namespace', namespace, part);
  for (const [topic, partitions] of topics) if (logsOf(topic, partitions).length === 0) await record.set('topic', topic, part);
}

/** By topic or partition. */
export async function loadStatusesOf(sides: Sides, topic: string, partitions: number | undefined): Promise<Map<string, LoadStatus | undefined>> {
  const statuses = new Map<string, LoadStatus | undefined>();
  for (const log of partitions === undefined ? [] : logsOf(topic, partitions)) statuses.set(log, await loadStatusOf(sides, log));
  return statuses;
}

/** Records how to recreate an empty topic of the target, before the copy takes it over. `partitions` is undefined for a new topic. */
export async function recordTakeover({ target, record }: Sides, topic: string, partitions: number | undefined): Promise<void> {
  if (record.get('topic', topic).isBegun) return;
  const path = topicPath(topic);
  const ownState = async (count: number): Promise<{ requests: Request[]; subscriptions: Subscription[] }> => {
    const found = new Map<string, Subscription>();
    for (const log of logsOf(topic, count)) for (const one of subscriptionsIn(await statsOf(target.calls, log))) found.set(one.name, one);
    const requests: Request[] = [count === 0 ? ['PUT', path] : ['PUT', `${path}/partitions`, count]];
    for (const { name, notes, properties } of found.values()) {
      const route = `${path}/subscription/${encodeURIComponent(name)}`;
      requests.push(['PUT', `${route}?replicated=${properties.length > 0}`], ['PUT', `${route}/properties`, Object.fromEntries(notes)]);
    }
    requests.push(...(await schemaRequests(target, topic)), ...(await settingRequests(target, topic, [...found.keys()])));
    return { requests, subscriptions: [...found.values()] };
  };
  const own = partitions === undefined ? undefined : await ownState(partitions);
  await record.update('topic', topic, (part) => (part.isBegun ? part : { ...part, isBegun: true, own }));
}

/** Deletes the copy of a topic, which has so many partitions on the target. A repeated call completes an interrupted one. */
export async function discardCopy(sides: Sides, topic: string, partitions: number): Promise<void> {
  const { target, record, id } = sides;
  const statuses = await loadStatusesOf(sides, topic, partitions);
  const isDeleted = isOnlyCopy(sides, topic, statuses);
  if (!isDeleted && [...statuses.values()].some((status) => isUnfinishedCopy(sides, status)))
    throw cliErrors.NOT_DONE(`the copy of ${topic} cannot be deleted, because one of its partitions is in use on Daybook`);
  const { own } = record.get('topic', topic);
  for (const log of statuses.keys()) await record.clear('log', log);
  if (isDeleted) {
    const path = partitions > 0 ? `${topicPath(topic)}/partitions?force=true` : `backup/${topicPath(topic)}/restore/${id}`;
    await target.calls.json('DELETE', path).catch(ignoring(404));
  }
  for (const request of own?.requests ?? []) await target.calls.json(...request).catch(ignoring(409));
  await record.clear('topic', topic);
}
