import { randomUUID } from 'node:crypto';
import { type FileHandle, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { makeFolderPrivate, privateFileMode, privateFolderMode } from '@daybook/runtime/internal';
import { callFolder, cleanUpAfter } from './folder-calls.ts';
import { type ByteRange, type Chunks, checkKey, type ListedObject, type ObjectStore, objectErrors, type UnfinishedUpload } from './object-store.ts';

const uploadPath = /^(.*\/)?\.([^/]+)\.([0-9a-f-]{36})\.part$/s;
/** Syncing as we go keeps one large flush from stalling a journal on the same disk. */
const unsyncedBytesMax = 8 * 1024 * 1024;

/** Objects as files under a folder. An upload is a hidden file beside its target until it is renamed. */
export class FolderStore implements ObjectStore {
  readonly location: string;
  readonly isFolder = true;
  readonly #timeoutMs: number;

  /** `timeoutMs` applies to each step of an operation. */
  constructor(folder: string, timeoutMs = 60_000) {
    this.location = resolve(folder);
    this.#timeoutMs = timeoutMs;
  }

  async put(key: string, chunks: Chunks, stop?: AbortSignal): Promise<void> {
    const path = this.#path(key);
    const partial = this.#partialPath({ key, id: randomUUID() });
    const write = <T>(work: () => Promise<T>): Promise<T> => this.#call(`write ${key}`, stop, work);
    let opening: Promise<FileHandle> | undefined;
    try {
      // The location itself can be any folder of the user's.
      if (key.includes('/')) await write(() => makeFolderPrivate(join(this.location, key.slice(0, key.indexOf('/')))));
      const file = await write(() => (opening = makeFolder(dirname(path)).then(() => open(partial, 'wx', privateFileMode))));
      let unsyncedBytes = 0;
      for await (const chunk of chunks) {
        await write(() => file.writeFile(chunk));
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < unsyncedBytesMax) continue;
        await write(() => file.datasync());
        unsyncedBytes = 0;
      }
      await write(() => file.sync());
      await write(() => rename(partial, path).then(() => syncFolder(dirname(path))));
    } finally {
      if (opening !== undefined) await cleanUpAfter(opening, (file) => file.close().finally(() => rm(partial, { force: true })));
    }
  }

  async get(key: string, range?: ByteRange, stop?: AbortSignal): Promise<Buffer> {
    const path = this.#path(key);
    const found = await this.#call(`read ${key}`, stop, async () => {
      const file = await open(path, 'r').catch(unlessMissing);
      return file && (range === undefined ? file.readFile() : readRange(file, range)).finally(() => file.close());
    });
    if (found === undefined) throw objectErrors.NOT_FOUND(key);
    return found;
  }

  async *list(prefix: string, stop?: AbortSignal): AsyncGenerator<ListedObject> {
    for await (const key of this.#files('', prefix, stop)) {
      if (!key.startsWith(prefix) || basename(key).startsWith('.')) continue;
      const found = await this.#call(`list ${prefix}`, stop, () => stat(join(this.location, key)).catch(unlessMissing));
      if (found !== undefined) yield { key, bytes: found.size };
    }
  }

  async delete(key: string, stop?: AbortSignal): Promise<void> {
    const path = this.#path(key);
    await this.#call(`delete ${key}`, stop, () => removeFile(path).catch(unlessMissing));
  }

  async *unfinishedUploads(prefix: string, stop?: AbortSignal): AsyncGenerator<UnfinishedUpload> {
    for await (const path of this.#files('', prefix, stop)) {
      const [, folder = '', name, id] = uploadPath.exec(path) ?? [];
      if (id !== undefined && `${folder}${name}`.startsWith(prefix)) yield { key: `${folder}${name}`, id };
    }
  }

  async abortUpload(upload: UnfinishedUpload, stop?: AbortSignal): Promise<void> {
    const path = this.#partialPath(upload);
    await this.#call(`abort the upload of ${upload.key}`, stop, () => removeFile(path).catch(unlessMissing));
  }

  close(): void {}

  #call<T>(action: string, stop: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    return callFolder(action, { timeoutMs: this.#timeoutMs, stop }, work);
  }

  /** The files of every folder that can hold a key with this prefix. */
  async *#files(folder: string, prefix: string, stop: AbortSignal | undefined): AsyncGenerator<string> {
    const read = () => readdir(join(this.location, folder), { withFileTypes: true }).catch(unlessMissing);
    for (const child of (await this.#call(`list ${prefix}`, stop, read)) ?? []) {
      const path = `${folder}${child.name}`;
      if (!child.isDirectory()) yield path;
      // Only root may read the lost+found of a volume.
      else if (!child.name.startsWith('.') && path !== 'lost+found' && (path.startsWith(prefix) || prefix.startsWith(`${path}/`)))
        yield* this.#files(`${path}/`, prefix, stop);
    }
  }

  #path(key: string): string {
    checkKey(key);
    return join(this.location, key);
  }

  #partialPath({ key, id }: UnfinishedUpload): string {
    return join(dirname(this.#path(key)), `.${basename(key)}.${id}.part`);
  }
}

async function readRange(file: FileHandle, { offset, bytes }: ByteRange): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(bytes);
  let filled = 0;
  while (filled < bytes) {
    const { bytesRead } = await file.read(buffer, filled, bytes - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}

async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: privateFolderMode });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

async function removeFile(path: string): Promise<void> {
  await rm(path);
  await syncFolder(dirname(path));
}

async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r');
  await folder.sync().finally(() => folder.close());
}

function unlessMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}
