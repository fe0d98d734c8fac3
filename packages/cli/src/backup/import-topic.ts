import { createHash } from 'node:crypto';
import type { LoadStatus } from '@daybook/broker/backup';
import { topicPath } from '@daybook/client';
import { javaStringHash, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { textErrors } from '@daybook/runtime/text';
import { cliErrors } from '../errors.js';
import { type BrokerCalls, ignoring, topicsAtOnceMax } from './broker-calls.js';
import { type ExportedSchema, type ExportFile, entryOf, readExport } from './export-file.js';
import { logsOf, partitionsCountOf, persistentTopic, schemasPath } from './export-topic.js';
import { LineFault, versionBytes, versionNumber } from './message-line-format.js';
import type { Progress } from './progress.js';
import { requestBytes, TopicWriter } from './topic-writer.js';

export interface ImportParts {
  readonly calls: BrokerCalls;
  readonly topic: string;
  readonly file: ExportFile;
  readonly progress: Progress;
  /** The topic may already have messages. */
  readonly append?: boolean | undefined;
}

interface Survey {
  /** A hash of the lines, by which the topic recognizes a repeated import. */
  readonly id: string;
  readonly messagesCount: number;
  /** From the header, or else enough for the partitions that the messages name. */
  readonly partitions: number;
  readonly hasHeader: boolean;
  readonly schemas: readonly ExportedSchema[];
}

const importPrefix = 'import-';
/** Earlier times, before 1973, are probably in seconds. */
const plausibleTimeMinMs = 1e11;

/** Returns the number of messages; undefined if this file was already imported. Continues an interrupted import. */
export async function importTopic(parts: ImportParts): Promise<number | undefined> {
  const { calls, progress } = parts;
  const name = persistentTopic(parts.topic);
  const existingPartitions = await partitionsCountOf(calls, name);
  const survey = await surveyFile(parts);
  const topics = logsOf(name, await prepareTopic(calls, name, existingPartitions, survey));
  if (await isImported(parts, topics, survey.id)) return undefined;
  const versions = await registerSchemas(calls, name, survey.schemas);
  const loads: [string, LoadStatus][] = [];
  try {
    for (const topic of topics) loads.push([topic, await calls.onTopic('PUT', topic, `load/${survey.id}`)]);
    await writeMessages(parts, survey, loads, versions);
    await forEachOf(topics, topicsAtOnceMax, (topic) => calls.onTopic('PUT', topic, `load/${survey.id}/end`));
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
  for (const log of logsOf(name, await partitionsCountOf(calls, name))) {
    const { isLoading, id } = await calls.onTopic<LoadStatus>('GET', log, 'load');
    if (!isLoading || !id?.startsWith(importPrefix)) continue;
    await calls.onTopic('DELETE', log, 'load');
    wasLoading = true;
  }
  return wasLoading;
}

/** Checks the whole file before anything is written. */
async function surveyFile({ file, progress }: ImportParts): Promise<Survey> {
  const hash = createHash('sha256');
  const schemas: ExportedSchema[] = [];
  const nowMs = Date.now();
  let oldestMs = nowMs;
  const versions = new Set<number | undefined>();
  let [messagesCount, partitions, hasHeader, hasEnd] = [0, 0, false, false];
  await readExport(file, ({ bytes, export: header, schema, end, message }) => {
    hash.update(bytes);
    if (hasEnd || (header !== undefined && (hasHeader || messagesCount > 0)))
      throw new LineFault('a file can hold only one export, and nothing after its end');
    if (header !== undefined) [hasHeader, partitions] = [true, header.partitions];
    if (schema !== undefined) schemas.push(schema);
    hasEnd = end !== undefined;
    if (end !== undefined && end.messages !== messagesCount)
      throw new LineFault(`expected ${end.messages} messages, found ${messagesCount}: if you edited the file, remove its first and last lines`);
    if (message === undefined) return;
    entryOf(message, { index: messagesCount++, nowMs });
    versions.add(versionNumber(message.metadata.schemaVersion));
    oldestMs = Math.min(oldestMs, message.metadata.publishTimeMs ?? nowMs);
    const needed = (message.partition ?? -1) + 1;
    if (hasHeader && needed > partitions) throw new LineFault(`the export has no partition ${message.partition}`);
    partitions = Math.max(partitions, needed);
    if (messagesCount % 1000 === 0) progress.tell(`checking: ${messagesCount} messages`);
  });
  if (hasHeader && !hasEnd) throw textErrors.UNREADABLE(file.name, 'the export is truncated. To import this part of it, remove its first line');
  if (!hasHeader && messagesCount === 0) throw textErrors.UNREADABLE(file.name, 'it has no messages');
  if (oldestMs < plausibleTimeMinMs) progress.warn(`publishTime ${oldestMs} is read as milliseconds: ${new Date(oldestMs).toISOString()}`);
  const unknown = [...versions].filter((used) => used !== undefined && !schemas.some(({ version }) => version === used));
  if (unknown.length > 0) progress.warn(`the file has no schema line for version ${unknown.join(', ')}: its messages keep that number`);
  return { id: importPrefix + hash.digest('hex'), messagesCount, partitions, hasHeader, schemas };
}

/** Creates the topic if it is missing, and returns its number of partitions. */
async function prepareTopic(calls: BrokerCalls, { full }: TopicName, existing: number, { partitions, hasHeader }: Survey): Promise<number> {
  if (existing === 0 && (await calls.onTopic<LoadStatus>('GET', full, 'load').catch(ignoring(404))) === undefined) {
    await (partitions === 0 ? calls.json('PUT', topicPath(full)) : calls.json('PUT', `${topicPath(full)}/partitions`, partitions));
    return partitions;
  }
  if (partitions > existing || (hasHeader && partitions > 0 && partitions < existing))
    throw cliErrors.NOT_DONE(`the file has ${partitions} partitions and ${full} has ${existing}: import into a new topic`);
  return existing;
}

/** Throws if a partition cannot take the import. */
async function isImported({ calls, append }: ImportParts, topics: readonly string[], importId: string): Promise<boolean> {
  let isDone = true;
  for (const topic of topics) {
    const { id, isLoading, entriesCount } = await calls.onTopic<LoadStatus>('GET', topic, 'load');
    isDone &&= id === importId && !isLoading;
    if (id === importId) continue;
    if (isLoading)
      throw cliErrors.NOT_DONE(`${topic} has an unfinished restore or import of another file: finish it, or end an import with --cancel`);
    if (entriesCount > 0 && !append) throw cliErrors.NOT_DONE(`${topic} already has messages: add --append, or import into a new topic`);
  }
  return isDone;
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
  survey: Survey,
  loads: readonly [string, LoadStatus][],
  versions: ReadonlyMap<number, Buffer>,
): Promise<void> {
  const targets = loads.map(([topic, status]) => ({ writer: new TopicWriter(calls, topic, status), nowMs: status.startedMs }));
  const hash = createHash('sha256');
  let [index, pendingBytes] = [0, 0];
  const flush = async (): Promise<void> => {
    await forEachOf(targets, topicsAtOnceMax, ({ writer }) => writer.flush());
    pendingBytes = 0;
    progress.tell(`importing: ${index} of ${survey.messagesCount} messages`);
  };
  await readExport(file, ({ bytes, message }) => {
    hash.update(bytes);
    if (message === undefined) return undefined;
    const { metadata } = message;
    const version = versions.get(versionNumber(metadata.schemaVersion) ?? -1);
    if (version !== undefined) metadata.schemaVersion = version;
    // The chunks of a message share its uuid.
    const key = metadata.partitionKey ?? metadata.uuid;
    const route = message.partition ?? (key === undefined ? index : javaStringHash(key));
    const { writer, nowMs } = targets[route % targets.length] as (typeof targets)[number];
    const entry = entryOf(message, { index: index++, nowMs });
    writer.add(entry);
    pendingBytes += entry.length + 4;
    return pendingBytes >= requestBytes ? flush() : undefined;
  });
  if (importPrefix + hash.digest('hex') !== survey.id) throw textErrors.UNREADABLE(file.name, 'it changed during the import');
  await flush();
}
