import { createReadStream, createWriteStream, existsSync, rmSync } from 'node:fs';
import { lstat, mkdtemp, open, readlink, realpath, rename, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { privateFileMode } from '@daybook/runtime/internal';
import { printableLines, textErrors, typedPath } from '@daybook/runtime/text';
import { cliErrors } from '../../common/errors.ts';
import { bytesText, printLine, printWarning, tableText } from '../../terminal/output.ts';
import { BrokerCalls, type CallOptions } from './broker-calls.ts';
import { byCluster, bytesOf, clusterText, readCatalog, type Summary, summaryOf } from './catalog.ts';
import { deleteBackups, expireBackups } from './expiry.ts';
import { type ExportFile, readExport } from './export-file.ts';
import { persistentTopic, TopicExport } from './export-topic.ts';
import { cancelImport, importTopic } from './import-topic.ts';
import { type Progress, withProgress } from './progress.ts';
import { isDamage, type LocationOptions, Repository } from './repository.ts';
import { type RestoreParts, restoreBackup, verifyBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';

type Options = CallOptions & { quiet?: boolean };
type BackupOptions = Options & LocationOptions & { full?: boolean; keep?: number; list?: boolean };
type RestoreOptions = Options & LocationOptions & { id?: string; check?: boolean; withoutTtl?: boolean; namespace?: string; topic?: string };
type ImportOptions = Options & { append?: boolean; cancel?: boolean };

const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`;
const contentsOf = (manifest: Pick<Summary, 'topics'>): string => `${counted(manifest.topics.length, 'topic')}, ${bytesText(bytesOf(manifest))}`;

/** Prints the result of `work`. */
async function inRepository(
  location: string,
  options: Options & LocationOptions,
  work: (parts: { calls: BrokerCalls; repository: Repository; progress: Progress }) => Promise<string>,
): Promise<void> {
  const result = await withProgress(options.quiet, async (progress) => {
    const repository = await Repository.open(location, options, (error) => progress.tell(`retrying: ${error.message}`));
    return work({ calls: new BrokerCalls(options), repository, progress }).finally(() => repository.close());
  });
  printLine(result);
}

export function backup(location: string, options: BackupOptions): Promise<void> {
  return inRepository(location, options, async (parts) => {
    if (options.list) return listing(parts.repository);
    const { manifest, copiedBytes } = await takeBackup({ ...parts, isFull: options.full });
    const done = `Backup ${manifest.id} is complete: ${contentsOf(manifest)} (${bytesText(copiedBytes)} copied).`;
    if (options.keep === undefined) return done;
    const { deletedCount, foreignCount, unreadable } = await expireBackups(parts.repository, summaryOf(manifest), options.keep).catch(
      (cause: Error) => {
        throw cliErrors.NOT_DONE(`${done} Older backups could not be deleted: ${cause.message}`, { cause });
      },
    );
    for (const { id, error } of unreadable)
      parts.progress.warn(`backup ${id} and all older data are kept: ${error.message}, or delete it with: daybook backup delete ${location} ${id}`);
    const foreign = ` Kept ${counted(foreignCount, 'backup')} of other clusters: see daybook backup list and daybook backup delete.`;
    return `${done} Deleted ${counted(deletedCount, 'older backup')}.${foreignCount > 0 ? foreign : ''}`;
  });
}

export function listBackups(location: string, options: Options & LocationOptions): Promise<void> {
  return inRepository(location, options, ({ repository }) => listing(repository));
}

async function listing(repository: Repository): Promise<string> {
  const { backups, unreadable } = await readCatalog(repository);
  const rows = [
    ...byCluster(backups).flatMap((group, index) =>
      group.map((backup) => ({ id: backup.id, contents: contentsOf(backup), cluster: `${index + 1}: ${clusterText(group[0])}` })),
    ),
    ...unreadable.map(({ id, error }) => ({ id, contents: isDamage(error) ? 'damaged' : 'of a newer release', cluster: undefined })),
  ];
  rows.sort((a, b) => (a.id < b.id ? -1 : 1));
  return tableText(rows, `${repository.location} has no complete backup.`);
}

export function deleteNamed(location: string, ids: readonly string[], options: Options & LocationOptions): Promise<void> {
  return inRepository(location, options, async ({ repository }) => {
    await deleteBackups(repository, ids);
    return `Deleted ${counted(new Set(ids).size, 'backup')}.`;
  });
}

export function restore(location: string, options: RestoreOptions): Promise<void> {
  return inRepository(location, options, async (parts) => {
    const { id, check, withoutTtl } = options;
    const manifest = await (check ? verifyBackup : restoreBackup)({ ...parts, id, withoutTtl, scope: scopeOf(options) });
    return `Backup ${manifest.id} is ${check ? 'intact' : 'restored'}: ${contentsOf(manifest)}.`;
  });
}

function scopeOf({ namespace, topic }: RestoreOptions): RestoreParts['scope'] {
  if (namespace !== undefined && !/^[^/]+\/[^/]+$/.test(namespace)) throw cliErrors.USAGE(`--namespace ${namespace}: expected TENANT/NAMESPACE`);
  if (topic === undefined) return namespace === undefined ? undefined : { namespace };
  const { full, namespaceName, partition } = persistentTopic(topic);
  if (partition !== undefined) throw cliErrors.USAGE(`--topic ${topic} is a partition: name its partitioned topic`);
  return { namespace: namespaceName, topic: full };
}

export async function exportTo(topic: string, file: string, options: Options): Promise<void> {
  const isOnTerminal = file === '/dev/tty' || (['-', '/dev/stdout'].includes(file) && process.stdout.isTTY);
  const { messagesCount, isComplete } = await withProgress(options.quiet || isOnTerminal, async (progress) => {
    const exported = new TopicExport(new BrokerCalls(options), topic, progress);
    await writeOutput(typedPath(file), isOnTerminal ? escaped(exported.chunks()) : exported.chunks()).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== 'EPIPE') throw cause.syscall === undefined ? cause : cliErrors.NOT_DONE(`cannot write ${file}: ${cause.message}`, { cause });
    });
    return exported;
  });
  if (isComplete && !options.quiet) process.stderr.write(`Exported ${counted(messagesCount, 'message')}.\n`);
}

async function* escaped(chunks: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const chunk of chunks) yield printableLines(chunk);
}

/** A regular file is replaced only by a complete export, also through a symbolic link. */
async function writeOutput(path: string, chunks: AsyncIterable<string>): Promise<void> {
  if (path === '-') return pipeline(chunks, process.stdout, { end: false });
  const file = await followLinks(path);
  const existing = await lstat(file).catch(() => undefined);
  if (existing?.isFile() === false) return pipeline(chunks, createWriteStream(file));
  const partial = `${file}.${process.pid}.part`;
  await withTemporary(partial, async () => {
    // Opened first: a stream that fails early would create the file after its removal.
    const output = await open(partial, 'w', privateFileMode);
    await pipeline(chunks, output.createWriteStream({ flush: true }));
    await rename(partial, file);
  });
}

/** Stops at a descriptor such as `/dev/stdout`, whose owner would keep a replaced file open. */
async function followLinks(path: string, linksLeft = 40): Promise<string> {
  const target = await readlink(path).catch(() => undefined);
  if (target === undefined || linksLeft === 0) return path;
  const folder = await realpath(dirname(path));
  return folder === '/dev' || folder.startsWith('/proc/') ? path : followLinks(resolve(folder, target), linksLeft - 1);
}

export async function importFrom(topic: string, path: string, options: ImportOptions): Promise<void> {
  const calls = new BrokerCalls(options);
  if (options.cancel) return printLine((await cancelImport(calls, topic)) ? 'The import is cancelled.' : 'The topic has no unfinished import.');
  if (path === '-' && /\.(jsonl?|ndjson)(\.gz)?$/.test(topic) && existsSync(topic))
    printWarning(`${topic} is taken as the topic. To import that file, run: daybook import TOPIC ${topic}`);
  const count = await withRegularFile(typedPath(path), (file) =>
    withProgress(options.quiet, (progress) => importTopic({ calls, topic, file, progress, append: options.append })),
  );
  printLine(count === undefined ? 'This file was already imported into the topic: nothing was added.' : `Imported ${counted(count, 'message')}.`);
}

/** An import reads its input twice, so a pipe is saved to a temporary file, up to its first invalid line. */
async function withRegularFile<T>(path: string, work: (file: ExportFile) => Promise<T>): Promise<T> {
  const name = path === '-' ? 'standard input' : path;
  const unreadable = (error: Error): Promise<never> => Promise.reject(textErrors.UNREADABLE(name, error.message));
  if (path === '-' && process.stdin.isTTY) throw cliErrors.USAGE('name the file to import, or pipe it to standard input');
  if (path !== '-' && (await stat(path).catch(unreadable)).isFile()) return work({ path, name });
  const folder = await mkdtemp(join(tmpdir(), 'daybook-import-'));
  return withTemporary(folder, async () => {
    const copy = join(folder, 'input');
    await readExport({ path, name }, () => undefined, { input: savedTo(copy, path === '-' ? process.stdin : createReadStream(path)) });
    return await work({ path: copy, name });
  });
}

async function* savedTo(path: string, input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const file = await open(path, 'w');
  try {
    for await (const chunk of input) {
      await file.appendFile(chunk);
      yield chunk;
    }
  } finally {
    await file.close();
  }
}

/** Removes `path` after `work`, or when the process is told to stop. */
async function withTemporary<T>(path: string, work: () => Promise<T>): Promise<T> {
  const remove = (signal?: NodeJS.Signals): void => {
    process.off('SIGINT', remove).off('SIGTERM', remove);
    rmSync(path, { recursive: true, force: true });
    if (signal !== undefined) process.kill(process.pid, signal);
  };
  process.on('SIGINT', remove).on('SIGTERM', remove);
  return work().finally(remove);
}
