import { createHash } from 'node:crypto';
import type { LoadStatus } from '@daybook/broker/backup';
import { versionBytes, versionNumber } from '@daybook/broker/internal';
import { topicPath } from '@daybook/client';
import { javaStringHash, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { textErrors } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { type BrokerCalls, ignoring, topicsAtOnceMax } from './broker-calls.ts';
import { type ExportedSchema, type ExportFile, entryOf, readExport } from './export-file.ts';
import { logsOf, partitionsCountOf, persistentTopic, schemasOf, schemasPath } from './export-topic.ts';
import { importIdFor, importPrefix } from './import-attempt.ts';
import { PayloadSchemas } from './import-payloads.ts';
import { segmentNames, type TargetSegments, targetSegments } from './import-segments.ts';
import { ImportSurvey } from './import-survey.ts';
import type { Progress } from './progress.ts';
import { requestBytes, TopicWriter } from './topic-writer.ts';

export interface ImportParts {
  readonly calls: BrokerCalls;
  readonly topic: string;
  readonly file: ExportFile;
  readonly progress: Progress;
  /** The topic may already have messages. */
  readonly append?: boolean | undefined;
}

/** What the survey and the topic together determine. */
interface Plan {
  readonly survey: ImportSurvey;
  readonly payloads: PayloadSchemas;
  /** Keys go where producers will send them, whatever partition the file names. */
  readonly routesByKey: boolean;
  /** For a scalable topic. */
  readonly segments: TargetSegments | undefined;
  /** From the file's schema versions to those of the topic. */
  readonly versions: ReadonlyMap<number, Buffer>;
}

/** Returns the number of messages; undefined if this file was already imported. Continues an interrupted import. */
export async function importTopic(parts: ImportParts): Promise<number | undefined> {
  const { calls, progress } = parts;
  const name = persistentTopic(parts.topic);
  const existingPartitions = await partitionsCountOf(calls, name);
  const payloads = new PayloadSchemas();
  for (const schema of (await schemasOf(calls, name).catch(ignoring(404))) ?? []) await payloads.add(schema, true);
  const survey = await surveyFile(parts, payloads);
  const { partitions = 0, routesByKey = true } = existingPartitions === 'scalable' ? {} : await prepareTopic(parts, name, existingPartitions, survey);
  const logs = existingPartitions === 'scalable' ? await segmentNames(calls, name) : logsOf(name, partitions);
  const id = await importIdFor(calls, { topic: name.full, logs }, survey.hash);
  if (id === undefined) return undefined;
  const segments = existingPartitions === 'scalable' ? await targetSegments(calls, name, id) : undefined;
  const topics = segments?.topics ?? logs;
  await checkTargets(parts, [...topics, ...(segments?.sealed ?? [])], id);
  const versions = await registerSchemas(calls, name, survey.schemas);
  const loads: [string, LoadStatus][] = [];
  try {
    for (const topic of topics) loads.push([topic, await calls.onTopic('PUT', topic, `load/${id}`)]);
    await writeMessages(parts, { survey, payloads, routesByKey, versions, segments }, loads);
    await forEachOf(topics, topicsAtOnceMax, (topic) => calls.onTopic('PUT', topic, `load/${id}/end`));
  } catch (error) {
    if (loads.length > 0) progress.warn('the import is incomplete: run it again to continue, or with --cancel to reopen the topic as it is');
    throw error;
  }
  return survey.messagesCount;
}

/** Returns false if the topic has no unfinished import. */
export async function cancelImport(calls: BrokerCalls, topic: string): Promise<boolean> {
  const name = persistentTopic(topic);
  let wasLoading = false;
  const partitions = await partitionsCountOf(calls, name);
  for (const log of partitions === 'scalable' ? await segmentNames(calls, name) : logsOf(name, partitions)) {
    const { isLoading, id } = await calls.onTopic<LoadStatus>('GET', log, 'load');
    if (!isLoading || !id?.startsWith(importPrefix)) continue;
    await calls.onTopic('DELETE', log, 'load');
    wasLoading = true;
  }
  return wasLoading;
}

async function surveyFile({ file, progress }: ImportParts, payloads: PayloadSchemas): Promise<ImportSurvey> {
  let survey = new ImportSurvey(file, payloads);
  await survey.run(progress);
  if (survey.hasLateSchema) {
    survey = new ImportSurvey(file, payloads);
    await survey.run(progress);
  }
  for (const warning of survey.warnings()) progress.warn(warning);
  return survey;
}

/** Creates the topic if it is missing, and decides how keys are routed. */
async function prepareTopic(
  { calls, progress }: ImportParts,
  { full }: TopicName,
  existing: number,
  survey: ImportSurvey,
): Promise<{ partitions: number; routesByKey: boolean }> {
  const { hasHeader, keys } = survey;
  const isMissing = existing === 0 && (await calls.onTopic<LoadStatus>('GET', full, 'load').catch(ignoring(404))) === undefined;
  const partitions = !isMissing ? existing : hasHeader ? survey.partitions : keys.countFrom(survey.partitions);
  const isMisplaced = !hasHeader && survey.partitions > 0 && !keys.fits(partitions);
  const routesByKey = isMisplaced && survey.isExported && keys.isByDefaultHash;
  const needed = routesByKey ? survey.keylessPartitions : survey.partitions;
  if (needed > partitions || (hasHeader && needed > 0 && needed < partitions))
    throw cliErrors.NOT_DONE(`the file has ${survey.partitions} partitions and ${full} has ${partitions}: import into a new topic`);
  if (isMisplaced && !routesByKey)
    progress.warn(`the file puts keys in other partitions than their hash gives among ${partitions}: later messages of a key may go elsewhere`);
  if (isMissing) await (partitions === 0 ? calls.json('PUT', topicPath(full)) : calls.json('PUT', `${topicPath(full)}/partitions`, partitions));
  return { partitions, routesByKey };
}

/** Throws if a partition cannot take the import. */
async function checkTargets({ calls, append }: ImportParts, topics: readonly string[], importId: string): Promise<void> {
  for (const topic of topics) {
    const { id, isLoading, entriesCount, hasMessages = entriesCount > 0 } = await calls.onTopic<LoadStatus>('GET', topic, 'load');
    if (id === importId) continue;
    if (isLoading)
      throw cliErrors.NOT_DONE(`${topic} has an unfinished restore or import of another file: finish it, or end an import with --cancel`);
    if (hasMessages && !append) throw cliErrors.NOT_DONE(`${topic} already has messages: add --append, or import into a new topic`);
  }
}

/** Maps the file's schema versions to those of the topic. */
async function registerSchemas(calls: BrokerCalls, name: TopicName, schemas: readonly ExportedSchema[]): Promise<Map<number, Buffer>> {
  const versions = new Map<number, Buffer>();
  for (const { version, type, data, properties } of schemas.toSorted((a, b) => a.version - b.version)) {
    const body = { type, schema: data, properties };
    await calls.json('POST', `${schemasPath(name)}/schema`, body).catch((cause: Error) => {
      throw cliErrors.NOT_DONE(`${name.full} does not accept schema version ${version} of the file: ${cause.message}`, { cause });
    });
    versions.set(version, versionBytes((await calls.json<{ version: number }>('POST', `${schemasPath(name)}/version`, body)).version));
  }
  return versions;
}

/** Produces the same entries for the same partitions on every attempt. */
async function writeMessages(
  { calls, file, progress }: ImportParts,
  { survey, payloads, routesByKey, versions, segments }: Plan,
  loads: readonly [string, LoadStatus][],
): Promise<void> {
  const targets = loads.map(([topic, status]) => ({ writer: new TopicWriter(calls, topic, status), nowMs: status.startedMs }));
  const hash = createHash('sha256');
  let index = 0;
  let pendingBytes = 0;
  const flush = async (): Promise<void> => {
    await forEachOf(targets, topicsAtOnceMax, ({ writer }) => writer.flush());
    pendingBytes = 0;
    progress.tell(`importing: ${index} of ${survey.linesCount} messages`);
  };
  await readExport(file, ({ bytes, message: given }) => {
    hash.update(bytes);
    if (given === undefined) return undefined;
    if (survey.leftOut.has(index)) {
      index++;
      return;
    }
    const message = payloads.encoded(given, () => {});
    const { metadata } = message;
    const version = versions.get(versionNumber(metadata.schemaVersion) ?? -1);
    if (version !== undefined) metadata.schemaVersion = version;
    // The chunks of a message share its uuid.
    const key = metadata.partitionKey ?? metadata.uuid;
    const isHashed = metadata.partitionKey !== undefined && (routesByKey || message.kafkaTopic !== undefined);
    const route = segments?.indexOf(key ?? index) ?? (isHashed ? undefined : message.partition) ?? (key === undefined ? index : javaStringHash(key));
    // Its segment has had all its messages, and was pruned since.
    if (route < 0) {
      index++;
      return;
    }
    const { writer, nowMs } = targets[route % targets.length] as (typeof targets)[number];
    // The partitions of one producer repeat uuids.
    if (metadata.uuid !== undefined && message.partition !== undefined && (segments !== undefined || message.partition !== route % targets.length))
      metadata.uuid += `@${message.partition}`;
    const entry = entryOf(message, { index: index++, nowMs });
    writer.add(entry);
    pendingBytes += entry.length + 4;
    return pendingBytes >= requestBytes ? flush() : undefined;
  });
  if (hash.digest('hex') !== survey.hash) throw textErrors.UNREADABLE(file.name, 'it changed during the import');
  await flush();
}
