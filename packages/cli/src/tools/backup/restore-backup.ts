import type { CompactionStatus } from '@daybook/broker';
import { backupErrors, type LoadStatus, type TextPairs } from '@daybook/broker/backup';
import type { RestorePlan, RestoreRequest } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { parseJson, parseTopicName, partitionedTopicOf, stringifyJson } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { bytesText } from '../../terminal/output.ts';
import { type BrokerCalls, ignoring, topicsAtOnceMax } from './broker-calls.ts';
import { bytesOf, type Choice, chooseBackup, readCatalog } from './catalog.ts';
import type { Progress } from './progress.ts';
import { isDamage, type Manifest, type Repository, segmentsOf, type TopicBackup } from './repository.ts';
import { lastTrimmedOf, restoreTopic } from './restore-topic.ts';

export interface RestoreParts {
  readonly calls: BrokerCalls;
  readonly repository: Repository;
  readonly progress: Progress;
  /** Default: see {@link chooseBackup}. */
  readonly id?: string | undefined;
  readonly scope?: RestoreRequest['scope'];
  readonly withoutTtl?: boolean | undefined;
}

function isIn(scope: RestoreRequest['scope'], topic: string): boolean {
  if (scope === undefined) return true;
  const { full, namespaceName } = partitionedTopicOf(parseTopicName(topic));
  return namespaceName === scope.namespace && (scope.topic ?? full) === full;
}

function counter(progress: Progress, action: string, manifest: Manifest): (bytes: number) => void {
  const total = bytesText(bytesOf(manifest));
  let doneBytes = 0;
  return (bytes) => {
    doneBytes += bytes;
    progress.tell(`${action}: ${bytesText(doneBytes)} of ${total}`);
  };
}

/** Reads and checks every byte of a backup's topics in the scope. Returns its manifest with only these. */
export async function verifyBackup(parts: Omit<RestoreParts, 'calls'>, target?: Choice['target']): Promise<Manifest> {
  const { repository, progress, scope } = parts;
  const wanted = scope === undefined ? 'topics' : (scope.topic ?? `topics in ${scope.namespace}`);
  const id =
    parts.id ??
    chooseBackup(await readCatalog(repository), { target, wanted, isPartial: scope !== undefined, isWanted: (topic) => isIn(scope, topic) });
  try {
    const whole = await repository.manifest(id);
    const manifest = { ...whole, topics: whole.topics.filter(({ name }) => isIn(scope, name)) };
    if (scope !== undefined && manifest.topics.length === 0) throw backupErrors.NOT_FOUND(`backup ${id}`, wanted);
    for (const { name, restoreId } of manifest.topics)
      if (restoreId !== undefined) progress.warn(`${name} is incomplete in backup ${id}: it was still being restored from ${restoreId}`);
    const count = counter(progress, 'verifying', manifest);
    await forEachOf(segmentsOf(manifest), topicsAtOnceMax, async (segment) => (await repository.read(segment)).verify(undefined, count));
    return { ...manifest, definitions: { ...whole.definitions, nextLedgerId: nextLedgerIdOf(whole) } };
  } catch (cause) {
    throw isDamage(cause) ? backupErrors.DAMAGED(id, (cause as Error).message, { cause }) : cause;
  }
}

/** Backups of release 0.3.0 have only their positions to tell. */
function nextLedgerIdOf({ definitions, topics }: Manifest): number {
  const positions = topics.flatMap(({ start, segments }) => [start, ...segments.map(({ last }) => last)]);
  return positions.reduce((next, { ledgerId }) => Math.max(next, ledgerId + 1), definitions.nextLedgerId ?? 0);
}

/** Continues an interrupted restore of the same backup. */
export async function restoreBackup(parts: RestoreParts): Promise<Manifest> {
  const { calls, progress, scope } = parts;
  // A wrong URL or token shows before the long verification.
  const target = await calls.json<Choice['target']>('GET', 'backup/target');
  const manifest = await verifyBackup(parts, target);
  const { id, definitions, topics } = parts.withoutTtl ? withoutTtl(manifest) : manifest;
  const request: RestoreRequest = { ...definitions, topics: topics.map(({ name }) => name), scope };
  const { displaced, isNamespaceKept } = await calls.json<RestorePlan>('PUT', `backup/restore/${id}`, request);
  if (isNamespaceKept) progress.warn(`${scope?.namespace} keeps its current policies: check that its retention and TTL suit the restored messages`);
  try {
    await forEachOf(displaced, topicsAtOnceMax, (topic) => calls.onTopic('DELETE', topic, 'empty').catch(ignoring(404)));
    const loads = new Map<TopicBackup, LoadStatus>();
    await forEachOf(topics, topicsAtOnceMax, async (topic) => {
      const body = { properties: topic.properties, lastTrimmed: lastTrimmedOf(topic) };
      loads.set(topic, await calls.onTopic('PUT', topic.name, `restore/${id}/start`, body));
      progress.tell(`creating topics: ${loads.size} of ${topics.length}`);
    });
    const doneCount = [...loads.values()].filter(({ isLoading }) => !isLoading).length;
    if (doneCount > 0) progress.warn(`${doneCount} of ${topics.length} topics were restored from this backup before, and stay as they are`);
    const count = counter(progress, 'restoring', manifest);
    await forEachOf(loads, topicsAtOnceMax, async ([topic, status]) => {
      if (status.isLoading) await restoreTopic({ ...parts, id, topic, count });
      if (topic.isCompacted) await compact(parts, topic.name);
    });
    if (scope === undefined) await calls.json('DELETE', 'backup/restore');
  } catch (error) {
    progress.warn(`the restore is incomplete: run it again with --id ${id} to continue`);
    throw error;
  }
  return manifest;
}

async function compact({ calls, progress }: RestoreParts, topic: string): Promise<void> {
  const path = `${topicPath(topic)}/compaction`;
  await calls.json('PUT', path).catch(ignoring(409));
  for (;;) {
    const { status, lastError } = await calls.json<CompactionStatus>('GET', path);
    if (status === 'SUCCESS') return;
    if (status !== 'RUNNING') return progress.warn(`${topic} is restored but not compacted: ${lastError || 'it moved to another broker'}`);
    progress.tell(`compacting ${topic}`);
    await calls.clock.sleep(100);
  }
}

/** Removes the TTL from the policies of namespaces and topics, and from the dynamic broker settings. */
function withoutTtl({ id, definitions, topics }: Manifest): Manifest {
  const strip = ([key, json]: TextPairs[number]): TextPairs[number] => {
    const record = parseJson(json) as Record<string, Record<string, unknown> | undefined>;
    for (const field of ['message_ttl_in_seconds', 'global:message_ttl_in_seconds', 'ttlDurationDefaultInSeconds']) {
      delete record[field];
      // A scalable topic's record contains its policies.
      delete record.policies?.[field];
    }
    return [key, stringifyJson(record)];
  };
  return {
    id,
    definitions: { ...definitions, records: definitions.records.map(strip) },
    topics: topics.map((topic) => ({ ...topic, properties: topic.properties.map((pair) => (pair[0] === '#policies' ? strip(pair) : pair)) })),
  };
}
